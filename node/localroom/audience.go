package localroom

import (
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/room"
	"github.com/meridian-sfu/meridian/node/signal"
)

// This file paces what a large room tells its clients about the audience. One change is sent at once. Those that follow it within
// gatherInterval are sent together at its end. The interval grows with the clients on this node, so the messages a second do not.

const (
	largeAbove      = 100              // participants in the whole room
	patientAbove    = 1000             // participants in the whole room; see patient
	gatherPerClient = time.Millisecond // of gatherInterval
	maxGather       = 3 * time.Second  // as long as LiveKit's server gathers listeners in every room
)

// audience is the state of a large room's announcements.
type audience struct {
	flushedAt time.Time
	flush     *time.Timer // nil unless gathered changes wait

	roster   *signal.Roster // for clients that join at revision
	revision uint64

	ratedLarge   bool // the room was large when the qualities were last sent
	recordersDue bool // a listener has changed since the recorders were last woken
}

func (r *Room) gatherInterval() time.Duration {
	return min(time.Duration(len(r.sessions))*gatherPerClient, maxGather)
}

// scheduleFlush arranges for the gathered changes to be sent, if there are any.
func (r *Room) scheduleFlush() {
	a := &r.audience
	if a.flush != nil || !r.state.Gathered() {
		return
	}
	a.flush = time.AfterFunc(time.Until(a.flushedAt.Add(r.gatherInterval())), func() {
		r.post(func() {
			a.flush, a.flushedAt = nil, time.Now()
			r.apply(r.state.Flush())
		})
	})
}

// listOthers puts the participants that a joining client sees into its JoinResponse. In a large room all who join between two announcements
// share one list.
func (r *Room) listOthers(join *signal.JoinResponse) {
	own, a := &join.Participant, &r.audience
	revision, shared := r.state.Revision(own.Identity)
	if !shared || !r.state.Large() {
		join.Others = r.state.Visible(own.ID)
		return
	}
	if a.roster == nil || a.revision != revision {
		a.roster, a.revision = signal.NewRoster(r.state.Visible(own.ID)), revision
	}
	join.Roster = a.roster
}

// patient reports whether a joining client may take longer to notice a dead connection. The pongs that let it notice early are most of
// what a listener costs while nothing happens, and when a busy node answers late, thousands of listeners must not resume at once.
func (r *Room) patient(p *mesh.Participant) bool {
	return !p.Permission.CanPublish && room.Listens(p) && r.state.Len() > patientAbove
}

// onlyListeners reports whether there are records, and all are those of listeners.
func onlyListeners(ps []mesh.Participant) bool {
	return len(ps) > 0 && !slices.ContainsFunc(ps, func(p mesh.Participant) bool { return !room.Listens(&p) })
}

// wakeRecordersFor tells the recorders of changed records. In a large room they learn of listeners once a second, because they look at all
// participants each time. A refusal of consent does not wait.
func (r *Room) wakeRecordersFor(changed []mesh.Participant) {
	refuses := func(p mesh.Participant) bool { return p.Attributes[mesh.ConsentAttribute] == mesh.ConsentNo }
	if r.state.Large() && onlyListeners(changed) && !slices.ContainsFunc(changed, refuses) {
		r.audience.recordersDue = true
		return
	}
	r.wakeRecorders()
}

// broadcast sends a message to some clients, each as soon as its endpoint exists.
func (r *Room) broadcast(to []mesh.ParticipantID, b *signal.Broadcast) {
	send := func(s *Session) {
		if s.conn != nil {
			s.conn.Send(b)
		}
	}
	for _, id := range to {
		r.whenReady(id, send)
	}
}
