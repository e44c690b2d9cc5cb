package localroom

import (
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/room"
	"github.com/meridian-sfu/meridian/sfu/signal"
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

	list *visibleList // nil until a client has joined or resumed in a large room

	recordersDue bool // a listener has changed since the recorders were last woken
}

// visibleList contains the visible participants of a large room, for all clients that join or resume between two announcements.
type visibleList struct {
	revision   uint64
	roster     *signal.Roster
	update     *signal.Broadcast
	publishers []mesh.Participant // those that have ever published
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

// sharedList returns the list for a client that joins or resumes, or nil if the client needs one of its own.
func (r *Room) sharedList(client mesh.Identity) *visibleList {
	revision, shared := r.state.Revision(client)
	if !shared || !r.state.Large() {
		return nil
	}
	if l := r.audience.list; l == nil || l.revision != revision {
		visible := r.state.Visible("")
		l = &visibleList{revision: revision, roster: signal.NewRoster(visible), update: signal.BroadcastUpdate(visible)}
		for i := range visible {
			if !room.Listens(&visible[i]) {
				l.publishers = append(l.publishers, visible[i])
			}
		}
		r.audience.list = l
	}
	return r.audience.list
}

// listOthers puts the participants that a joining client sees into its JoinResponse.
func (r *Room) listOthers(join *signal.JoinResponse) {
	own := &join.Participant
	if list := r.sharedList(own.Identity); list != nil && !r.state.Announced(own.ID) {
		join.Roster = list.roster
		return
	}
	join.Others = r.state.Visible(own.ID)
}

// refreshInAudience applies the record of a participant that arrives from another node, if the room is large and knows it already. The room
// is then as current as its events make it, and the thousands of a failed node need not each compare all records. Any goroutine but the
// room's may call it.
func (r *Room) refreshInAudience(p mesh.Participant) (done bool) {
	r.call(func() {
		if _, known := r.state.Participant(p.ID); known && r.state.Large() {
			r.updateRemote([]mesh.Participant{p})
			done = true
		}
	})
	return done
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
