package verdict

import (
	"cmp"
	"slices"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
)

// Judge returns a verdict for each bad stretch in the timelines of one room, in the order of time. The timelines need their samples and events, and
// may come in any order. It does not change them.
func Judge(timelines []session.Timeline) []Verdict {
	r := newRoom(timelines)
	r.findGaps()
	r.judgeExcess()
	for _, n := range r.nodes {
		r.judgeFailures(n)
		r.judgeLoad(n)
	}
	r.judgeLinks()
	for _, p := range r.people {
		r.judgePerson(p)
	}
	for _, n := range r.nodes {
		r.judgeCrowds(n)
	}
	r.judgeStalls()
	r.judgeLimits()
	r.judgeRest()

	slices.SortStableFunc(r.findings, func(a, b *finding) int { return cmp.Compare(a.from, b.from) })
	verdicts := make([]Verdict, 0, len(r.findings))
	for _, f := range r.findings {
		if !f.merged {
			verdicts = append(verdicts, f.verdict())
		}
	}
	return verdicts
}

// room is the state of one call of Judge. The order of its slices does not depend on that of the timelines.
type room struct {
	members  []*member
	people   []*person
	nodes    []*node
	nodeByID map[mesh.NodeID]*node
	rolls    map[millis]*roll // by multiples of sampleSpan

	findings  []*finding
	disturbed []span                 // when a known cause spoiled media that others may have received
	nodeFault map[mesh.Region][]span // when a node of the region was busy or failed
}

// person is the sessions of one identity.
type person struct {
	name     string // No other person of the room has it.
	sessions []*member
	gaps     []*gap
}

// finding is a verdict in the making.
type finding struct {
	span
	cause    Cause
	text     string
	of       *member // nil unless the cause lies with a person
	node     mesh.NodeID
	regions  []mesh.Region
	affected []*member
	merged   bool // A finding for a crowd has replaced it.
}

func newRoom(timelines []session.Timeline) *room {
	r := &room{nodeByID: map[mesh.NodeID]*node{}, rolls: map[millis]*roll{}, nodeFault: map[mesh.Region][]span{}}
	sorted := make([]*session.Timeline, len(timelines))
	for i := range timelines {
		sorted[i] = &timelines[i]
	}
	slices.SortFunc(sorted, func(a, b *session.Timeline) int {
		return cmp.Or(a.Began.Compare(b.Began), cmp.Compare(a.Session, b.Session))
	})
	people := map[mesh.Identity]*person{}
	for _, t := range sorted {
		if t.Reason == session.Refused { // It has never been in the room.
			r.judgeRefusal(t)
			continue
		}
		m := r.newMember(t)
		if m.person = people[t.Identity]; m.person == nil || t.Identity == "" {
			m.person = &person{}
			people[t.Identity], r.people = m.person, append(r.people, m.person)
		}
		m.person.add(m)
		r.members = append(r.members, m)
		r.enrol(m)
	}
	r.nameEverybody()
	return r
}

// add appends the person's next session.
func (p *person) add(m *member) {
	if n := len(p.sessions); n > 0 {
		if before := p.sessions[n-1]; m.stays[0].from <= before.lastStay().to+rejoinWithin {
			before.next = m
		}
	}
	p.sessions = append(p.sessions, m)
}

func (r *room) node(id mesh.NodeID) *node {
	n := r.nodeByID[id]
	if n == nil {
		n = &node{id: id}
		r.nodeByID[id], r.nodes = n, append(r.nodes, n)
	}
	return n
}

func (r *room) report(f *finding) { r.findings = append(r.findings, f) }

// judgeRest reports the bad opinion scores that nothing explains. Those of the same time are one verdict.
func (r *room) judgeRest() {
	disturbed := union(r.disturbed)
	score := gauge{symptoms: badScore, level: func(p *point) float64 {
		if p.MOS > 0 && !touches(disturbed, p.wider(slack)) {
			return max(goodMOS-p.MOS, 0) / (goodMOS - session.BadBelow)
		}
		return 0
	}}
	var bad []stretch
	for _, m := range r.members {
		bad = append(bad, score.stretches(m)...)
	}
	for all, seen := range clusters(bad, 0) {
		f := &finding{span: agreed(all, seen), cause: Unknown, affected: membersOf(seen)}
		f.text = "The call was bad for " + r.list(f.affected, f.span) + "; the measurements do not show why"
		r.report(f)
	}
}

func membersOf(seen []stretch) []*member {
	members := make([]*member, len(seen))
	for i, s := range seen {
		members[i] = s.of
	}
	return distinct(members)
}

// distinct removes all but the first of equal items.
func distinct[T comparable](items []T) []T {
	seen := make(map[T]bool, len(items))
	return slices.DeleteFunc(items, func(item T) bool {
		again := seen[item]
		seen[item] = true
		return again
	})
}

func (f *finding) verdict() Verdict {
	v := Verdict{
		From: f.from.time(), To: max(f.from, f.to).time(), Cause: f.cause, Text: f.text, Node: f.node, Regions: f.regions,
		Affected: make([]mesh.ParticipantID, len(f.affected)),
	}
	if f.of != nil {
		v.Session, v.Identity = f.of.Session, f.of.Identity
	}
	for i, m := range f.affected {
		v.Affected[i] = m.Session
	}
	return v
}
