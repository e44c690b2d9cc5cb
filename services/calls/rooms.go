package calls

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/services/calls/store"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// This file keeps a call and its room in line: who accepted is let in, who may not be there is removed, and who has vanished leaves the call.

const (
	lookInterval  = 20 * time.Second // besides the looks that events of the room cause
	lookAgain     = 2 * time.Second  // while somebody is missing, or has no media
	maxLooks      = 64               // in progress
	closeInterval = 5 * time.Second  // at which the owner of a room checks that its call goes on
	roomTimeout   = 5 * time.Second

	joinWithin   = time.Minute      // from accepting to being in the room
	returnWithin = 15 * time.Second // after a lost connection
	rejoinWithin = 10 * time.Second // after the client has said that it leaves, as it also does before it connects anew, or reloads its page
)

// roomReconciler looks into the rooms of the calls that this node decides, and keeps both in line.
type roomReconciler struct {
	*scope
	roomDeps

	looks int // guarded by mu; into rooms, in progress
}

type roomDeps struct {
	sfu       Rooms
	db        projectDatabase
	board     *board
	messenger *messenger
	replicas  *replicator
	decider   *decider
}

func newRoomReconciler(sc *scope, deps roomDeps) *roomReconciler {
	return &roomReconciler{scope: sc, roomDeps: deps}
}

// roomWatch is what the node of a call has seen in its room.
type roomWatch struct {
	next    time.Time
	looking bool
	guests  int
	// unsureUntil is when the room's owner is sure to know of the latest early news. The room is looked into at each tick until then.
	unsureUntil time.Time
	users       map[string]attendance // by the identity of the participant

	used     bool     // somebody has joined, if only by signalling
	hadMedia []string // the users whose media has been up
	hadGuest bool     // the same of anybody without an invitation
}

type attendance struct {
	came, hungUp bool
	missingSince time.Time  // zero while it is in the room
	up           bool       // in the room, with media connected
	downSince    time.Time  // first look that found it without media; zero while up
	refused      call.Cause // why its latest join was refused, until one succeeds
}

// roomNews tells the node of a call that somebody came into its room, left it, or was refused.
type roomNews struct {
	Call     string `json:"call"`
	Identity string `json:"identity"`
	Came     bool   `json:"came,omitempty"`
	HungUp   bool   `json:"hung_up,omitempty"`
	Early    bool   `json:"early,omitempty"` // not from the room's owner, who may not know of it yet
	Hops     int    `json:"hops,omitempty"`

	Refused call.Cause `json:"refused,omitempty"`
}

func (e *entry) watch() *roomWatch {
	if e.room == nil {
		e.room = &roomWatch{users: map[string]attendance{}}
	}
	return e.room
}

func (e *entry) guests() int {
	if e.room == nil {
		return 0
	}
	return e.room.guests
}

func (w *roomWatch) noteMedia(user string) {
	w.used, w.hadMedia = true, withAll(w.hadMedia, []string{user})
}

// holder returns the invitation of the user who is in the call under an identity, or nil.
func (e *entry) holder(identity string) *call.Invitation {
	if i := e.record.UserOf(identity); i != nil && i.In() && i.Identity == identity {
		return i
	}
	return nil
}

// noteRefusal keeps why a join was refused. That of a device that rings counts only if the user answers under its identity.
func (e *entry) noteRefusal(identity string, why call.Cause) {
	i := e.record.UserOf(identity)
	rings := i != nil && i.State == call.Ringing && len(e.watch().users) < 4*call.MaxUsers
	if !rings && e.holder(identity) == nil {
		return
	}
	if a := e.watch().users[identity]; !a.up {
		a.refused = why
		e.room.users[identity] = a
	}
}

// lost reports whether the node of a call misses a participant in its room that has not hung up.
func (e *entry) lost(identity string) bool {
	return e.room != nil && !e.room.users[identity].missingSince.IsZero() && !e.room.users[identity].hungUp
}

// RoomChanged takes the news that a participant's media is up, or that it left; hungUp if by its own will. It does not block.
func (s *Service) RoomChanged(room, identity string, came, hungUp bool) {
	if id, ok := callOf(room); ok {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.rooms.passRoomNewsLocked(&roomNews{Call: id, Identity: identity, Came: came, HungUp: hungUp})
	}
}

// passRoomNewsLocked takes news of a room, or passes it towards the node of its call. The owner of a room may not know
// the call, but its primary does.
func (rr *roomReconciler) passRoomNewsLocked(n *roomNews) {
	pass := func(to mesh.NodeID) {
		if next := *n; n.Hops < 2 {
			next.Hops++
			rr.messenger.sendLocked(to, &notice{Room: &next})
		}
	}
	switch e := rr.board.calls[n.Call]; {
	case e == nil:
		pass(rr.cluster.Homes(n.Call, 1)[0])
	case e.record.State == call.Ended:
		if room := e.record.Room; n.Came {
			rr.inRoomLocked(func(ctx context.Context) { rr.sfu.End(ctx, room) })
		}
	case e.node() != rr.self:
		pass(e.node())
	case n.Refused != "":
		e.noteRefusal(n.Identity, n.Refused)
	default:
		w := e.watch()
		if a := w.users[n.Identity]; len(w.users) < 4*call.MaxUsers {
			if a.hungUp, a.up = n.HungUp, n.Came; n.Came {
				a = attendance{came: true, up: true}
			}
			w.users[n.Identity] = a
		}
		if i := e.holder(n.Identity); i != nil && n.Came {
			w.noteMedia(i.User)
		}
		if n.Early {
			w.unsureUntil = rr.clock.Now().Add(reportTakes)
		}
		w.next = time.Time{}
		rr.lookIfDueLocked(e, rr.clock.Now())
	}
}

// lookIfDueLocked looks into the room of a call that this node decides. A call that rings is looked into only after news of its room.
func (rr *roomReconciler) lookIfDueLocked(e *entry, now time.Time) {
	if e.room == nil && e.record.State == call.Ringing {
		return
	}
	w, asked := e.watch(), e.record
	if w.looking || now.Before(w.next) || rr.looks >= maxLooks {
		return
	}
	w.looking, w.next = true, now.Add(lookInterval)
	rr.looks++
	rr.inRoomLocked(func(ctx context.Context) {
		present, err := rr.sfu.Participants(ctx, asked.Room)
		rr.mu.Lock()
		defer rr.mu.Unlock()
		w.looking = false
		rr.looks--
		if err == nil && e.node() == rr.self && e.record.State != call.Ended {
			rr.enforceLocked(e, present)
			rr.noteMissingLocked(e, present)
			rr.noteOutsidersLocked(e, present)
		}
	})
}

// enforceLocked lets in the devices that have accepted, and removes those whose ring or call is over.
func (rr *roomReconciler) enforceLocked(e *entry, present []Participant) {
	r, guests := e.record, 0
	for _, p := range present {
		switch i := r.Of(p.User); {
		case p.User == "":
			if own := r.Of(p.Identity); !p.Helper && (own == nil || !own.In()) {
				guests++
				e.room.hadGuest = e.room.hadGuest || !p.Connecting
			}
		case r.Allows(call.Bearer{Identity: p.Identity, User: p.User, Waiting: p.Waiting}, token.Join) != nil:
			rr.inRoomLocked(func(ctx context.Context) { rr.sfu.Remove(ctx, r.Room, p.Identity) })
		case p.Waiting && i.In():
			rr.decider.admitDeviceLocked(e, i, false)
		}
	}
	e.room.guests = guests
}

// noteMissingLocked takes users out of the call who have been missing in its room for too long. Without a quorum this node may be the one that is cut off.
func (rr *roomReconciler) noteMissingLocked(e *entry, present []Participant) {
	w, now, there := e.room, rr.clock.Now(), map[string]Participant{}
	for _, p := range present {
		there[p.Identity], w.used = p, true
	}
	for _, i := range e.record.Invitations {
		a := w.users[i.Identity]
		switch p, found := there[i.Identity]; {
		case !i.In():
			continue
		case found && p.Connecting:
			a = attendance{came: true, downSince: cmp.Or(a.downSince, now)}
		case found:
			a = attendance{came: true, up: true}
			w.noteMedia(i.User)
		case e.record.State == call.Ringing && !a.came && !a.hungUp: // The caller need not join before the answer.
			continue
		case a.missingSince.IsZero() || !rr.cluster.Quorum():
			a.missingSince, a.up, a.downSince = now, false, cmp.Or(a.downSince, now)
		}
		if w.users[i.Identity] = a; a.up {
			continue
		}
		if soon := now.Add(lookAgain); soon.Before(w.next) {
			w.next = soon
		}
		if a.missingSince.IsZero() {
			continue
		}
		if patience, cause := a.gracePeriod(); now.Sub(a.missingSince) >= patienceFor(&e.record.Call, i.User, patience) {
			rr.decider.changeLocked(e, func(c *changing) { c.refused = c.Drop(i.User, cause, w.guests, now) != nil })
		}
	}
}

// gracePeriod returns how long a user may be missing, and why the call has failed if it ends by that.
func (a attendance) gracePeriod() (time.Duration, call.Cause) {
	switch {
	case a.hungUp:
		return rejoinWithin, ""
	case a.came:
		return returnWithin, call.ConnectionLost
	}
	return joinWithin, call.NotConnected
}

// closeRooms ends the rooms of this node whose calls are over, until the service stops. The node of a call does that at once, but only once, and it
// or the room's owner may fail just then.
func (ps *projectSet) closeRooms() {
	for ps.deps.OwnedRooms != nil && wait.For(ps.root.ctx, closeInterval) {
		var checks []func()
		for _, room := range ps.deps.OwnedRooms() {
			if id, ok := callOf(room.Local()); ok {
				checks = append(checks, func() {
					ctx, cancel := context.WithTimeout(ps.root.ctx, findTimeout+roomTimeout)
					defer cancel()
					if of := ps.root.Of(room.Project()); of != nil && of.rooms.outlivesCall(ctx, room.Local(), id) {
						of.deps.Rooms.End(ctx, room.Local())
					}
				})
			}
		}
		for some := range slices.Chunk(checks, maxLooks) {
			together(some...)
		}
	}
}

// outlivesCall reports whether a room is that of a call which is over. A room with such a name and no trace of a call is the application's.
func (rr *roomReconciler) outlivesCall(ctx context.Context, room, id string) bool {
	sure := rr.replicas.find(ctx, id, true)
	rr.mu.Lock()
	known, live, left := rr.board.calls[id] != nil, rr.board.live[id] != nil, rr.replicas.leftovers[id].version
	rr.mu.Unlock()
	if known {
		return !live
	}
	var last *call.Record
	if left != nil {
		last = &left.Record
	} else if !rr.db.Unplaced() {
		if found, err := rr.db.try(ctx, &store.Request{Calls: &store.Query{ID: id}}); err == nil && len(found.Calls) > 0 {
			last = &found.Calls[0]
		}
	}
	if last == nil || last.State == call.Ended {
		return last != nil
	}
	present, err := rr.sfu.Participants(ctx, room)
	return err == nil && len(present) == 0 && sure && rr.cluster.Quorum()
}

// noteOutsidersLocked tells the devices of a call what is in its room without an invitation.
func (rr *roomReconciler) noteOutsidersLocked(e *entry, present []Participant) {
	var kinds []call.Outsider
	for _, p := range present {
		own := e.record.Of(p.Identity)
		if p.Outsider == call.OutsideRecording || p.Outsider != "" && p.User == "" && (own == nil || !own.In()) {
			kinds = append(kinds, p.Outsider)
		}
	}
	rr.decider.changeLocked(e, func(c *changing) { c.SetOutsiders(kinds, rr.clock.Now()) })
	if rr.clock.Now().Before(e.room.unsureUntil) {
		e.room.next = time.Time{}
	}
}
