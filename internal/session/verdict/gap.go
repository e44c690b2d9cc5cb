package verdict

import (
	"fmt"
	"slices"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
)

// gap is a time in which a person had no media.
type gap struct {
	span
	of     *member
	node   *node   // where the person was before
	back   *member // the session that had media afterwards; nil if the person did not come back
	is     gapKind
	proven millis // last stored sign of life, if the gap is guessed
}

type gapKind uint8

const (
	newNetwork  gapKind = 1 << iota
	noMedia             // The session never connected.
	nodeGone            // The gap is evidence that its node failed or stopped.
	nodeStopped         // on request
	guessed             // Its leg has no end. It is no gap unless the node has failed.
	claimed             // The verdict on its node covers it.
)

// findGaps gives each person and each node its gaps, and each node the moments at which others lost it.
func (r *room) findGaps() {
	for _, m := range r.members {
		for _, g := range r.gapsOf(m) {
			m.person.gaps, g.node.gaps = append(m.person.gaps, g), append(g.node.gaps, g)
		}
		for _, e := range m.events {
			if e.kind == session.NodeLost && e.detail != "" {
				n := r.node(mesh.NodeID(e.detail))
				n.missed = append(n.missed, stretch{span: e.start(), of: m})
			}
		}
	}
}

func (r *room) gapsOf(m *member) []*gap {
	var gaps []*gap
	var silent []span
	for _, e := range m.events {
		if e.kind != session.Outage {
			continue
		}
		g := &gap{span: e.span, of: m, node: m.stayAt(e.from).node, back: m}
		switch {
		case e.detail == string(session.NodeLost):
			g.is = nodeGone
			if lost, ok := m.firstEvent(session.NodeLost, e.start()); ok { // The outage may be noted in a new session.
				g.node = r.node(mesh.NodeID(lost.detail))
			}
		case e.detail == string(session.NeverConnected):
			g.is = noMedia
		case e.detail == string(session.NetworkChanged) || touches(m.changes, e.wider(slack)):
			g.is = newNetwork
		}
		gaps, silent = append(gaps, g), append(silent, e.span)
	}
	silent = union(silent)
	for i, s := range m.stays[:len(m.stays)-1] {
		if next := m.stays[i+1]; s.reason == "" && !touches(silent, span{next.from - slack, next.from + slack}) {
			gaps = append(gaps, unended(s, next))
		}
	}
	return r.withLastGap(m, gaps)
}

// unended returns the gap after a stay without a reason. next is where the person went on, or nil.
func unended(s, next *stay) *gap {
	g := &gap{span: span{s.to + unstored, s.to + unstored}, of: s.of, node: s.node, is: guessed, proven: s.to}
	if next != nil && next.from >= s.to-slack {
		g.back, g.to = next.of, max(s.to, next.of.connected(next))
		g.from = max(s.to, min(g.from, next.from-minOutage)) // SDKs mostly notice at once that their node is gone.
		if s.nodeFailed || next.length() >= 2*unstored {     // A node that works would have stored the end by now.
			g.is |= nodeGone
		}
	} else if s.nodeFailed { // Nothing proves that its media flowed any longer.
		g.span, g.is = span{s.to, s.to}, g.is|nodeGone
	}
	return g
}

// withLastGap adds the gap with which a session ended, or extends its last outage to the person's return.
func (r *room) withLastGap(m *member, gaps []*gap) []*gap {
	s := m.lastStay()
	var next *stay
	if m.next != nil {
		next = m.next.stays[0]
	}
	if s.reason == "" {
		return append(gaps, unended(s, next))
	}
	g := &gap{span: span{s.to, s.to}, of: m, node: s.node}
	open := slices.IndexFunc(gaps, func(g *gap) bool { return g.is&guessed == 0 && g.to >= s.to-slack/4 })
	if open >= 0 {
		g = gaps[open]
		gaps = slices.Delete(gaps, open, open+1)
	}
	switch {
	case s.reason == session.NeverConnected:
		g.from, g.is = min(g.from, s.from), g.is|noMedia
	case s.reason == session.NodeStopped && (next != nil || r.hadCompany(m, s.to)):
		g.is |= nodeGone | nodeStopped
	case open >= 0:
	case s.reason == session.ConnectionLost || s.reason == session.Failed && next != nil:
		if e, ok := m.firstEvent(session.Disconnected, span{s.lastSample - sampleSpan, s.to}); ok {
			g.from = e.from
		} else if len(m.points) > 0 && s.to-s.lastSample < maxSpan { // Otherwise the last blocks were not read.
			g.from = min(s.lastSample+sampleSpan/2, s.to)
		}
	case next != nil && (s.reason == session.Left || s.reason == session.Replaced) && m.otherNetworkThan(m.next) && next.from <= s.to+sampleSpan:
	default:
		return gaps
	}
	if g.back = m.next; next != nil {
		g.to = max(g.from, m.next.connected(next))
		if m.otherNetworkThan(m.next) {
			g.is |= newNetwork
		}
	}
	return append(gaps, g)
}

func (m *member) otherNetworkThan(o *member) bool {
	return m.Client.Network != "" && o.Client.Network != "" && m.Client.Network != o.Client.Network
}

// absences joins the gaps of a person that follow each other, and lets them explain the symptoms around them. It leaves out those of a node.
func (r *room) absences(p *person) []*gap {
	gaps := slices.DeleteFunc(p.gaps, func(g *gap) bool { return g.is&(claimed|guessed) != 0 })
	var silent []span
	for _, g := range gaps {
		silent = append(silent, g.span)
	}
	silent = union(silent)
	for _, m := range p.sessions {
		for _, change := range m.changes {
			harmed := slices.ContainsFunc(during(m.points, change.wider(slack)), func(p *point) bool {
				return p.shows&^p.explained&(upLoss|downLoss|downPaused|badScore) != 0
			})
			// A client may send from its new address for seconds before it receives there.
			before := span{change.from - sampleSpan, change.to}
			if harmed || touches(silent, before) {
				gaps = append(gaps, &gap{span: span{change.from - m.missed(before), change.to}, of: m, back: m, is: newNetwork})
			} else {
				m.explain(change, lingering)
			}
		}
	}
	var joined []*gap
	for all, some := range clusters(gaps, sampleSpan) {
		whole := &gap{span: all, of: some[0].of, is: some[0].is & noMedia}
		for _, g := range some {
			if whole.is |= g.is & newNetwork; g.to == all.to {
				whole.back = g.back
			}
			r.explainGap(g)
		}
		joined = append(joined, whole)
	}
	return joined
}

// missed estimates from its loss for how long a session has received nothing within a span.
func (m *member) missed(s span) (sum millis) {
	for _, p := range during(m.points, span{s.from, s.to + slack}) {
		sum += millis(loss(&p.Down) * float64(p.length()))
	}
	return min(sum, s.length())
}

func (r *room) explainGap(g *gap) {
	r.disturbed = append(r.disturbed, g.of.explain(g.span, anySymptom))
	if g.back != nil && g.back != g.of {
		r.disturbed = append(r.disturbed, g.back.explain(g.span, anySymptom))
	}
}

// judgeAbsence reports a result of absences, unless it did no harm.
func (r *room) judgeAbsence(g *gap) {
	m, name := g.of, g.of.person.name
	f := &finding{span: g.span, cause: Connection, of: m, affected: []*member{m}}
	rejoined := g.back != nil && g.back != m
	switch {
	case g.is&noMedia != 0:
		if f.text = name + "'s media never connected"; rejoined {
			f.text = fmt.Sprintf("%s's media did not connect; it worked after %s, in a new session", name, g.length())
		}
		r.reportPersonal(f)
		return
	case g.back == nil:
		if m.lastStay().reason != session.ConnectionLost && g.length() < minOutage {
			return
		}
		f.text = name + "'s connection was lost"
	case g.is&newNetwork != 0 && g.length() < minOutage/2:
		f.cause, f.text = NetworkChange, name+"'s network changed; media was lost for a moment"
	case g.is&newNetwork != 0:
		f.cause, f.text = NetworkChange, fmt.Sprintf("%s's network changed; media was back after %s", name, g.length())
	case g.length() < minOutage:
		return
	case rejoined:
		f.text = fmt.Sprintf("%s's connection dropped; %[1]s joined again after %s", name, g.length())
	default:
		f.text = fmt.Sprintf("%s's connection dropped; media was back after %s", name, g.length())
	}
	if rejoined {
		f.affected = append(f.affected, g.back)
	}
	if before := during(m.points, span{g.from - 2*sampleSpan, g.from}); len(before) > 0 && before[0].Up.Kbps >= minKbps {
		f.affected = append(f.affected, r.audienceOf(m, g.start(), receiving).some...)
	}
	r.reportPersonal(f)
}
