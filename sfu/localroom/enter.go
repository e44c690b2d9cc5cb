package localroom

import (
	"context"
	"net/http"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/participant"
	"github.com/meridian-sfu/meridian/sfu/signal"
)

// A deferredEntry is a kind that has more to do between getting its seat and appearing in the room, such as a WebSocket upgrade.
type deferredEntry interface {
	// reserved passes the seat. Unless it fails, the kind later calls seat.enter or seat.release.
	reserved(context.Context, *seat) error
}

// Enter gives a new participant of any kind its seat, which is a participant.Member. The errors are those of signal.Joiner.
func (g *Registry) Enter(ctx context.Context, req signal.JoinRequest, who participant.Participant) (participant.Seat, error) {
	r, err := g.admit(ctx, req)
	if err != nil {
		return nil, refusal(err)
	}
	s := newSeat(r, req, who)
	if err := g.deps.Directory.CheckRecord(s.record); err != nil {
		s.release()
		return nil, &signal.RefusedError{Status: http.StatusBadRequest, Text: err.Error()}
	}
	m := &member{seat: s}
	switch who := who.(type) {
	case deferredEntry:
		if err := who.reserved(ctx, s); err != nil {
			s.release()
			return nil, err
		}
		return m, nil
	case *participant.Recorder:
		s.records, s.fixed = who.Policy, "the participant is a recorder: use the egress API"
	default:
		s.takePlace()
		s.meter(m)
	}
	r.call(func() { // the queue is open for as long as the room is acquired
		r.inProcess[s.record.ID] = s
		s.enter(func(own mesh.Participant) {
			if w, ok := who.(participant.RosterWatcher); ok {
				w.RosterChanged(r.state.Visible(own.ID))
			}
		})
	})
	return m, nil
}

// Draining tells the participants that this node drains until the deadline.
func (g *Registry) Draining(deadline time.Time) {
	for _, r := range g.All() {
		r.post(func() {
			for _, s := range r.seats {
				s.who.Draining(deadline)
			}
		})
	}
}
