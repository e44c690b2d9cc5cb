package verdict

import (
	"cmp"
	"strings"

	"github.com/meridian-sfu/meridian/internal/session"
)

// This file reports what the mesh has done on purpose: it has refused a join, or paused video at a limit.

func (r *room) judgeRefusal(t *session.Timeline) {
	m := &member{Timeline: t}
	text := cmp.Or(strings.TrimSpace(t.Name), string(t.Identity), string(t.Session)) + " was refused"
	for _, e := range t.Events {
		if e.Kind == session.Refusal {
			text += ": " + e.Detail
			break
		}
	}
	r.report(&finding{span: span{at(t.Began), at(t.Began)}, cause: Refused, text: text, of: m, affected: []*member{m}})
}

func (r *room) judgeLimits() {
	r.judgePauses("The project reached its limit of the bit rate (limits.mbit)", func(m *member) []span { return m.limited })
	r.judgePauses("A bitrate ceiling of the project, the room or the participant had too little room", func(m *member) []span { return m.capped })
}

func (r *room) judgePauses(reason string, of func(*member) []span) {
	var paused []stretch
	for _, m := range r.members {
		for _, s := range of(m) {
			paused = append(paused, stretch{span: s, of: m})
		}
	}
	for all, seen := range clusters(paused, maxLull) {
		if all.length() >= minOutage {
			f := &finding{span: all, cause: Limit, affected: membersOf(seen)}
			f.text = reason + "; video was paused for " + r.list(f.affected, all)
			r.report(f)
		}
	}
}

// judgeExcess reports the publishers whose video was dropped at their ceiling. To a node behind a link, that looks like a link which holds it back.
func (r *room) judgeExcess() {
	for _, m := range r.members {
		for _, s := range m.switchedOn("", []session.EventKind{session.OverCeiling}, []session.EventKind{session.WithinCeiling, session.Ended, session.Moved}) {
			if s.to = min(s.to, m.lastStay().to); s.from == dawn {
				continue
			}
			r.disturbed = append(r.disturbed, m.explain(s, upStill|upReduced|badScore))
			for _, other := range r.members {
				for _, p := range during(other.points, s.wider(slack+sampleSpan)) {
					if p.Path.From == m.stayAt(s.from).region && p.Path.Unrepaired == 0 {
						p.explained |= badPath
					}
				}
			}
			if s.length() >= minOutage {
				r.report(&finding{span: s, cause: Limit, of: m, text: m.person.name + " sent more than the bitrate ceiling, so video was dropped"})
			}
		}
	}
}
