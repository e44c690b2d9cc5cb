package verdict

import (
	"fmt"
	"maps"
	"slices"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
)

// link is the regions at the two ends of a link, in the order of their names. Its two directions share a verdict.
type link [2]mesh.Region

func between(a, b mesh.Region) link { return link{min(a, b), max(a, b)} }

// maxLinks bounds the work for one session. It is more than the regions of any mesh.
const maxLinks = 64

// judgeLinks reports each time that a link between two nodes did harm while both worked.
func (r *room) judgeLinks() {
	for region, spans := range r.nodeFault {
		r.nodeFault[region] = union(spans)
	}
	bad := map[link][]stretch{}
	for _, m := range r.members {
		for _, l := range r.suspectLinks(m) {
			harm := gauge{symptoms: badPath, severe: severeStall / badStall, level: func(p *point) float64 {
				return level(p.Path.From != "" && between(p.Path.From, p.stay.region) == l) * p.pathLevel()
			}}
			bad[l] = append(bad[l], harm.stretches(m)...)
		}
	}
	for _, n := range r.nodes {
		for _, s := range n.cutOff {
			if here := s.of.stayAt(s.from).region; !touches(r.nodeFault[n.region], s.span) && !touches(r.nodeFault[here], s.span) {
				s.to = s.of.reached(n, s.from)
				bad[between(n.region, here)] = append(bad[between(n.region, here)], s)
			}
		}
	}
	for _, l := range slices.SortedFunc(maps.Keys(bad), func(a, b link) int { return slices.Compare(a[:], b[:]) }) {
		for all, seen := range clusters(bad[l], maxLull) {
			f := &finding{span: agreed(all, seen), cause: Link, regions: []mesh.Region{l[0], l[1]}, affected: membersOf(seen)}
			for _, m := range f.affected {
				r.disturbed = append(r.disturbed, m.explain(all, downReduced|badScore))
			}
			f.text = r.linkText(l, f, seen)
			r.report(f)
		}
	}
}

// reached returns when a session heard a node again that it had lost at a moment. Without the event it guesses the least.
func (m *member) reached(n *node, lost millis) millis {
	for _, e := range m.eventsFrom(lost) {
		if e.from > lost {
			break
		}
		if e.kind == session.NodeUnreachable && e.detail == string(n.id) {
			return e.to
		}
	}
	return lost + sampleSpan
}

// suspectLinks returns the links over which a session got something bad that no node explains. It marks the session's detours.
func (r *room) suspectLinks(m *member) []link {
	var links []link
	direct := map[link]int{} // the least round trips without a relay
	for _, p := range m.points {
		if p.Path.From == "" {
			continue
		}
		l := between(p.Path.From, p.stay.region)
		goesOn := p.before != nil && p.before.detour && p.before.Path.From == p.Path.From && p.Path.Via != ""
		if rtt, known := direct[l]; p.Path.Via != "" {
			slower := p.Path.RTTMs-rtt >= detourDelay
			p.detour = known && slower || !known && (goesOn || p.Path.FrozenMs > 0)
		} else if p.Path.RTTMs > 0 && (!known || p.Path.RTTMs < rtt) {
			direct[l] = p.Path.RTTMs
		}
		// A route returns only some time after the fault that it has avoided.
		// Media may pass a node of the session's own region too, which pulls it for all of them.
		faulty := func(region mesh.Region) bool { return region != "" && touches(r.nodeFault[region], p.span) }
		if goesOn && p.before.explained&badPath != 0 || faulty(p.Path.From) || faulty(p.Path.Via) || faulty(p.stay.region) {
			p.explained |= badPath
		}
		if p.explained&badPath == 0 && p.pathLevel() >= 1 && len(links) < maxLinks && !slices.Contains(links, l) {
			links = append(links, l)
		}
	}
	return links
}

// pathLevel is the level of the worst that a link did. It is scaled so that severeUnrepaired is as severe as severeStall.
func (p *point) pathLevel() float64 {
	lost := share(p.Path.Unrepaired) / badUnrepaired
	if lost > 1 {
		lost = 1 + (lost-1)*(severeStall/badStall-1)/(severeUnrepaired/badUnrepaired-1)
	}
	late := min(share(p.Path.Loss)/badLinkLoss, 2) // It is never severe.
	return max(lost, late, p.shareOf(p.Path.FrozenMs)/badStall, level(p.detour))
}

func (r *room) linkText(l link, f *finding, seen []stretch) string {
	var (
		before, after float64
		frozen        millis
		via           mesh.Region
	)
	for _, s := range seen {
		var sum millis
		for _, p := range s.points {
			if sum += millis(p.shareOf(p.Path.FrozenMs) * float64(p.length())); p.detour {
				via = p.Path.Via
			}
		}
		frozen = max(frozen, sum)
		before = max(before, s.typical(func(p *point) float64 { return share(p.Path.Loss) }))
		after = max(after, s.typical(func(p *point) float64 { return share(p.Path.Unrepaired) }))
	}
	var did []string
	if after >= badUnrepaired {
		did = append(did, fmt.Sprintf("lost %s (%s after repair)", percent(max(before, after)), percent(after)))
	} else if before >= badLinkLoss {
		did = append(did, "lost "+percent(before))
	}
	if frozen >= minOutage/2 {
		did = append(did, "held media back for "+frozen.String())
	}
	name := fmt.Sprintf("The link between %s and %s ", l[0], l[1])
	if l[0] == l[1] {
		name = fmt.Sprintf("A link between two nodes in %s ", l[0])
	}
	who := r.list(f.affected, f.span)
	switch {
	case via != "" && len(did) == 0:
		return fmt.Sprintf("%swas bad; media for %s took a detour through %s", name, who, via)
	case via != "":
		return fmt.Sprintf("%s%s; media for %s took a detour through %s", name, and(did), who, via)
	case before >= badLinkLoss && after < badUnrepaired && frozen < minOutage/2:
		return fmt.Sprintf("%s%s; that was repaired, but delayed the media for %s", name, and(did), who)
	case len(did) == 0:
		did = append(did, "was interrupted")
	}
	return fmt.Sprintf("%s%s; %s received the other side badly", name, and(did), who)
}
