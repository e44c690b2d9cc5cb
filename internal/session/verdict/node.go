package verdict

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// node is what the timelines say about one node.
type node struct {
	id     mesh.NodeID
	region mesh.Region // empty if no stay on it is known
	stays  []*stay
	gaps   []*gap
	missed []stretch // the moments at which sessions on other nodes lost it
	cutOff []stretch // those of them at which it went on working

	personal []*finding // on the connections of its clients
}

// judgeFailures reports each time that a node failed or stopped under its clients.
func (r *room) judgeFailures(n *node) {
	slices.SortStableFunc(n.gaps, func(a, b *gap) int { return cmp.Compare(a.from, b.from) })
	signs := slices.Clone(n.missed)
	for _, g := range n.gaps {
		switch g.is & (nodeGone | guessed) {
		case nodeGone:
			signs = append(signs, stretch{span: g.start()})
		case nodeGone | guessed:
			signs = append(signs, stretch{span: span{g.from, g.from + sampleSpan}})
		}
	}
	for all, some := range clusters(signs, ghostTime) {
		observers := slices.DeleteFunc(some, func(s stretch) bool { return s.of == nil })
		if slices.ContainsFunc(n.stays, func(s *stay) bool { return s.from < all.from && s.lastSample > all.to+slack }) {
			n.cutOff = append(n.cutOff, observers...)
		} else {
			r.judgeFailure(n, all, observers)
		}
	}
}

// judgeFailure reports one failure, of which the signs fell into a span.
func (r *room) judgeFailure(n *node, signs span, observers []stretch) {
	var (
		exact           []millis // estimates of the moment
		proven, to      = dawn, dawn
		own, back, gone []*member
		kinds           gapKind
	)
	for _, s := range observers {
		exact = append(exact, s.from)
	}
	for _, g := range n.gapsFrom(signs.wider(unstored + slack)) {
		if g.is&(nodeGone|guessed) == 0 && g.to < signs.from { // It was over before.
			continue
		}
		g.is, kinds, own = g.is|claimed, kinds|g.is, append(own, g.of)
		r.explainGap(g)
		if g.is&guessed != 0 {
			proven = max(proven, g.proven)
		} else if g.is&nodeGone != 0 {
			exact = append(exact, g.from)
		}
		if g.back == nil {
			gone = append(gone, g.of)
		} else {
			own, back, to = append(own, g.back), append(back, g.back), max(to, g.to)
		}
	}
	from := signs.to
	if len(exact) > 0 {
		from = median(exact)
	} else if proven != dawn { // Without a witness, all time after the node's last write counts as bad.
		from = min(from, proven)
	}
	f := &finding{span: span{from, max(from, to)}, cause: FailedNode, node: n.id, text: n.title() + " failed"}
	r.explainNode(n, span{f.from, f.to + ghostTime})
	if kinds&nodeStopped != 0 {
		f.text = n.title() + " stopped"
	}
	if len(gone) == 0 && f.length() < minOutage && (kinds&nodeStopped != 0 || len(own) == 0 && len(n.stays) > 0) {
		return // Its clients had left, or went without a gap.
	}
	around := f.wider(unstored + sampleSpan) // The node's last samples are missing.
	if len(back) > 0 {
		f.text += fmt.Sprintf("; %s had no media for %s%s", r.list(back, around), upTo(len(exact) == 0 || len(peopleOf(back)) > 1), f.length())
	}
	if len(gone) > 0 {
		f.text += "; " + r.list(gone, around) + " did not come back"
	}
	f.affected = distinct(append(own, membersOf(observers)...))
	r.report(f)
}

func upTo(bound bool) string {
	if bound {
		return "up to "
	}
	return ""
}

// gapsFrom returns the gaps that began within a span and have no verdict yet.
func (n *node) gapsFrom(s span) []*gap {
	var some []*gap
	first, _ := slices.BinarySearchFunc(n.gaps, s.from, func(g *gap, t millis) int { return cmp.Compare(g.from, t) })
	for _, g := range n.gaps[first:] {
		if g.from > s.to {
			break
		}
		if g.is&claimed == 0 {
			some = append(some, g)
		}
	}
	return some
}

// explainNode notes that a node's fault accounts for what the other nodes saw of it.
func (r *room) explainNode(n *node, s span) {
	r.nodeFault[n.region], r.disturbed = append(r.nodeFault[n.region], s.wider(slack)), append(r.disturbed, s)
}

// judgeLoad reports each time that a node was too busy.
func (r *room) judgeLoad(n *node) {
	stalls := gauge{severe: severeStall / badStall, level: func(p *point) float64 {
		return level(p.stay.node == n) * p.shareOf(p.Node.StallMs) / badStall
	}}
	// A node at full load may be in good order. It is to blame if most of its clients lose packets.
	drops := gauge{level: func(p *point) float64 {
		return level(p.stay.node == n && p.Node.CPU >= fullCPU) * max(loss(&p.Up), loss(&p.Down)) / badLoss
	}}
	var busy, lossy []stretch
	for _, m := range n.members(span{dawn, doom}) {
		busy, lossy = append(busy, stalls.stretches(m)...), append(lossy, drops.stretches(m)...)
	}
	for all, seen := range clusters(lossy, 0) {
		if hit := len(membersOf(seen)); hit > 1 && 2*hit > len(n.members(all)) {
			busy = append(busy, seen...)
		}
	}
	for all, seen := range clusters(busy, maxLull) {
		f := &finding{span: agreed(all, seen), cause: BusyNode, node: n.id}
		own := distinct(append(membersOf(seen), n.members(f.span)...))
		for _, m := range own {
			r.disturbed = append(r.disturbed, m.explain(all, anySymptom))
		}
		for _, g := range n.gapsFrom(all.wider(slack)) {
			if g.is&(guessed|newNetwork) == 0 {
				g.is |= claimed
				r.explainGap(g)
			}
		}
		r.explainNode(n, span{all.from, all.to + sampleSpan})
		longest := slices.MaxFunc(seen, func(a, b stretch) int { return cmp.Compare(a.length(), b.length()) })
		how := "used " + percent(longest.typical(func(p *point) float64 { return share(p.Node.CPU) })) + " of its CPU and lost packets"
		if stalled := longest.typical(func(p *point) float64 { return p.shareOf(p.Node.StallMs) }); stalled >= badStall {
			how = "stalled for " + percent(stalled) + " of the time"
		}
		f.text = fmt.Sprintf("%s was too busy: it %s; that disturbed the media of %s", n.title(), how, r.list(own, f.span))
		f.affected = distinct(append(own, r.viewers(f.span)...))
		r.report(f)
	}
}

// members returns the sessions that were on a node during a span.
func (n *node) members(s span) []*member {
	var all []*member
	for _, st := range n.stays {
		if st.overlaps(s) {
			all = append(all, st.of)
		}
	}
	return distinct(all)
}

// judgeCrowds replaces the verdicts on single clients of a node by one, where most of them got into trouble at once.
func (r *room) judgeCrowds(n *node) {
	rest := n.personal
	slices.SortStableFunc(rest, func(a, b *finding) int { return cmp.Compare(a.from, b.from) })
	var begins, ends []millis
	for _, s := range n.stays {
		begins, ends = append(begins, s.from), append(ends, s.to)
	}
	slices.Sort(begins)
	slices.Sort(ends)
	for len(rest) >= minCrowd {
		size, _ := slices.BinarySearchFunc(rest, rest[0].from+crowdWithin, func(f *finding, t millis) int { return cmp.Compare(f.from, t) })
		come, _ := slices.BinarySearch(begins, rest[0].from+1)
		left, _ := slices.BinarySearch(ends, rest[0].from)
		if enough := max(minCrowd, (come-left+1)/2); size >= enough {
			r.judgeCrowd(n, rest[:size], enough)
			rest = rest[size:]
		} else {
			rest = rest[1:]
		}
	}
}

// judgeCrowd merges those of some findings that also end together, if they are of enough sessions.
func (r *room) judgeCrowd(n *node, some []*finding, enough int) {
	var tos []millis
	for _, f := range some {
		tos = append(tos, f.to)
	}
	f := &finding{span: span{some[len(some)/2].from, median(tos)}, cause: Connection, node: n.id}
	some = slices.DeleteFunc(slices.Clone(some), func(o *finding) bool { return o.to > f.to+crowdWithin })
	for _, o := range some {
		f.affected = append(f.affected, o.of)
	}
	if f.affected = distinct(f.affected); len(f.affected) < enough {
		return
	}
	for _, o := range some {
		o.merged = true
	}
	f.text = fmt.Sprintf("%d clients of %s had a bad connection at once; the cause is probably a network that they share", len(f.affected), n)
	r.report(f)
}
