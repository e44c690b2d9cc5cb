package verdict

import (
	"fmt"

	"github.com/meridian-sfu/meridian/internal/session"
)

// This file names the stalls of mobile networks. Samples show one as loss if the network drops packets, and not at all if it queues them.

const (
	// minStall is the length from which a stall without loss gets a verdict. It is that of an outage.
	minStall millis = 3000
	// stallReach is how much longer than its stall a loss may seem, since the samples at both ends have a part of it.
	stallReach = 2 * sampleSpan
)

// stallIn returns the stall of a direction that explains a stretch of loss: the only one in it, and nearly as long.
func (d *direction) stallIn(s stretch) (stall span, found bool) {
	for _, e := range s.of.eventsFrom(s.from - stallReach) {
		if e.from > s.to {
			break
		}
		if e.kind == session.Stall && e.detail == d.link && e.overlaps(s.wider(slack)) {
			if found {
				return stall, false
			}
			stall, found = e.span, true
		}
	}
	return stall, found && s.length() <= stall.length()+stallReach
}

// lossText says what a direction did in a stretch of loss.
func (d *direction) lossText(s stretch) string {
	if stall, found := d.stallIn(s); found {
		return fmt.Sprintf("%s's %s stalled for %s", s.of.person.name, d.cause, stall.length())
	}
	return fmt.Sprintf("%s's %s lost %s", s.of.person.name, d.cause, percent(s.typical(d.loss)))
}

// judgeStalls reports the long stalls of downloads during which nothing else was found. Those of uploads are outages.
func (r *room) judgeStalls() {
	known := map[*member][]span{} // nil has the faults of nodes and links
	for _, f := range r.findings {
		known[f.of] = append(known[f.of], f.wider(slack))
	}
	for m, spans := range known {
		known[m] = union(spans)
	}
	for _, m := range r.members {
		for _, e := range m.events {
			if e.kind == session.Stall && e.detail == down.link && e.length() >= minStall && !touches(known[m], e.span) && !touches(known[nil], e.span) {
				m.explain(e.span, down.explains())
				r.report(&finding{span: e.span, cause: Download, of: m, affected: []*member{m}, text: fmt.Sprintf(
					"%s's download stalled for %s; %[1]s received nothing", m.person.name, e.length(),
				)})
			}
		}
	}
}
