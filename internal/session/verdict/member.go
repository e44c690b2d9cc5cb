package verdict

import (
	"cmp"
	"math"
	"slices"
	"sort"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
)

// member is a session, prepared for judging. Its slices are in the order of time.
type member struct {
	*session.Timeline
	person *person
	next   *member // the session with which the person came back; nil if there is none
	stays  []*stay // at least one
	events []event
	points []*point // non-overlapping

	microphone, camera, screen source
	paused, changes            []span // when video was paused for it, and the moments at which its network changed
	limited                    []span // when its project's limit of the bit rate paused video for it
	capped                     []span // when its bitrate ceiling did
}

// stay is a leg of a member.
type stay struct {
	span
	of         *member
	node       *node
	region     mesh.Region
	reason     session.Reason
	lastSample millis // the end of its last sample, or else its beginning
	nodeFailed bool
}

type event struct {
	span
	kind   session.EventKind
	detail string
}

// source says when a session sent one type of source.
type source struct {
	on    []span
	known bool // false if the events that would tell are missing
}

func (s source) mayBeOnFor(all span) bool {
	on := during(s.on, all)
	return !s.known || len(on) == 1 && on[0].from <= all.from && all.to <= on[0].to
}

// The ends of a span that is open on one side. They leave room for arithmetic.
const dawn, doom millis = math.MinInt64 / 4, math.MaxInt64 / 4

func (r *room) newMember(t *session.Timeline) *member {
	m := &member{Timeline: t}
	stays := t.Stays
	if len(stays) == 0 {
		stays = []session.Stay{{Began: t.Began, Until: t.Until, Reason: t.Reason}}
	}
	for _, s := range stays {
		n, from := r.node(s.Node), at(s.Began)
		st := &stay{span{from, max(from, at(s.Until))}, m, n, s.Region, s.Reason, from, s.NodeFailed}
		m.stays, n.stays, n.region = append(m.stays, st), append(n.stays, st), s.Region
	}
	slices.SortStableFunc(m.stays, func(a, b *stay) int { return cmp.Compare(a.from, b.from) })
	m.readEvents()
	m.readSamples()
	return m
}

func (m *member) readEvents() {
	m.events = make([]event, len(m.Events))
	for i, e := range m.Events {
		m.events[i] = event{span{at(e.At), at(e.At) + millis(min(max(e.LastedMs, 0), math.MaxInt32))}, e.Kind, e.Detail}
	}
	slices.SortStableFunc(m.events, func(a, b event) int { return cmp.Compare(a.from, b.from) })
	joined, untyped := false, false
	for _, e := range m.events {
		joined = joined || e.kind == session.Joined
		untyped = untyped || e.kind == session.Published && e.detail == "unknown"
		if e.kind == session.NetworkChanged {
			m.changes = append(m.changes, e.start())
		}
	}
	for name, s := range map[string]*source{"microphone": &m.microphone, "camera": &m.camera, "screen_share": &m.screen} {
		s.on = m.switchedOn(name, []session.EventKind{session.Published, session.Unmuted}, []session.EventKind{session.Unpublished, session.Muted})
		s.known = len(s.on) > 0 || joined && !untyped
	}
	m.paused = m.switchedOn("", []session.EventKind{session.Paused}, []session.EventKind{session.Resumed, session.Ended, session.Moved})
	if len(m.paused) > 0 && m.paused[0].from == dawn { // An end or a move does not prove a pause before it.
		m.paused = m.paused[1:]
	}
	m.paused = slices.DeleteFunc(m.paused, func(s span) bool {
		for cause, list := range map[string]*[]span{session.ProjectLimit: &m.limited, session.Ceiling: &m.capped} {
			if slices.ContainsFunc(m.events, func(e event) bool { return e.from == s.from && e.detail == cause }) {
				*list = append(*list, span{s.from, max(s.from, min(s.to, m.lastStay().to))})
				return true
			}
		}
		return false
	})
}

// switchedOn returns the times from an event of the kinds on to one of the kinds off. A detail that is not empty has to match.
func (m *member) switchedOn(detail string, on, off []session.EventKind) []span {
	var spans []span
	for _, e := range m.events {
		open := len(spans) > 0 && spans[len(spans)-1].to == doom
		switch {
		case detail != "" && e.detail != detail:
		case slices.Contains(on, e.kind) && !open:
			spans = append(spans, span{e.from, doom})
		case slices.Contains(off, e.kind) && open:
			spans[len(spans)-1].to = e.from
		case slices.Contains(off, e.kind) && len(spans) == 0:
			spans = append(spans, span{dawn, e.from})
		}
	}
	return spans
}

func (m *member) readSamples() {
	points := make([]point, len(m.Samples))
	m.points = make([]*point, 0, len(points))
	for i := range m.Samples {
		s := &m.Samples[i]
		points[i] = point{span: span{at(s.At) - min(max(millis(s.SpanMs), 0), maxSpan), at(s.At)}, Sample: s}
		m.points = append(m.points, &points[i])
	}
	slices.SortStableFunc(m.points, func(a, b *point) int { return cmp.Compare(a.to, b.to) })
	var last *point
	usualFPS := 2 * fewFPS
	kept := m.points[:0]
	for _, p := range m.points {
		if last != nil {
			p.from = max(p.from, last.to)
		}
		if p.length() <= 0 {
			continue
		}
		if p.before = last; last != nil {
			last.after = p
		}
		p.stay = m.stayAt(p.to - min(millis(p.SpanMs), maxSpan) + min(p.length()/2, rounding)) // A stalled node goes on with a leg beside the next.
		p.stay.lastSample = p.to
		last, kept, usualFPS = p, append(kept, p), max(usualFPS, min(p.Up.FPS, fullFPS))
	}
	m.points = kept
	m.findUsualRTT()
	for _, p := range m.points {
		m.diagnose(p, usualFPS)
	}
	m.excuseRampUp()
}

func (m *member) findUsualRTT() {
	for rest := m.points; len(rest) > 0; {
		least, n := doom, 0
		for ; n < len(rest) && (n == 0 || rest[n].stay == rest[0].stay && !touches(m.changes, rest[n].span)); n++ {
			if p := rest[n]; p.RTTMs > 0 && !touches(m.changes, p.span) {
				least = min(least, millis(p.RTTMs))
			}
		}
		for _, p := range rest[:n] {
			p.usualRTT = min(least, millis(max(p.RTTMs, 0)))
		}
		rest = rest[n:]
	}
}

func (m *member) excuseRampUp() {
	excuse := func(from millis, what symptom) {
		for _, p := range during(m.points, span{from, from + rampUp - slack}) {
			p.excused |= what
		}
	}
	for _, s := range m.stays {
		excuse(m.connected(s), lingering)
	}
	for _, s := range m.camera.on {
		excuse(s.from, upReduced|upStill|badScore)
	}
}

// stayAt returns the latest stay that had begun at a moment, or else the first.
func (m *member) stayAt(t millis) *stay {
	return m.stays[max(sort.Search(len(m.stays), func(i int) bool { return m.stays[i].from > t })-1, 0)]
}

func (m *member) eventsFrom(t millis) []event {
	return m.events[sort.Search(len(m.events), func(i int) bool { return m.events[i].from >= t }):]
}

// firstEvent returns the first event of a kind that begins within a span.
func (m *member) firstEvent(kind session.EventKind, within span) (event, bool) {
	for _, e := range m.eventsFrom(within.from) {
		if e.from > within.to {
			break
		}
		if e.kind == kind {
			return e, true
		}
	}
	return event{}, false
}

// connected returns the moment at which the media of a stay was up.
func (m *member) connected(s *stay) millis {
	if e, ok := m.firstEvent(session.Connected, span{s.from, min(s.to, s.from+rejoinWithin)}); ok {
		return e.from
	}
	return s.from
}

func (m *member) lastStay() *stay { return m.stays[len(m.stays)-1] }
