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
	var paused []stretch
	for _, m := range r.members {
		for _, s := range m.limited {
			paused = append(paused, stretch{span: s, of: m})
		}
	}
	for all, seen := range clusters(paused, maxLull) {
		if all.length() >= minOutage {
			f := &finding{span: all, cause: Limit, affected: membersOf(seen)}
			f.text = "The project reached its limit of the bit rate (limits.mbit); video was paused for " + r.list(f.affected, all)
			r.report(f)
		}
	}
}
