package calls

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/services/calls/internal/denylist"
	"github.com/meridian-sfu/meridian/services/calls/store"
	"github.com/meridian-sfu/meridian/services/calls/user"
	"github.com/meridian-sfu/meridian/tenant/account"
)

const (
	maxInboxes   = 32   // of one user on one node
	maxMessages  = 2048 // waiting in an inbox, or waiting for their acknowledgement
	maxReplayed  = 100  // ended calls that a device is told of when it returns
	catchUpRetry = 2 * time.Second

	// lateEvents allows for events that are on their way, and for the clocks of other nodes: a device has read all events that are this much older
	// than its latest sign of life, unless it has not acknowledged one.
	lateEvents = 5 * time.Second
	// visitInterval is how often the database learns that a device without events is still connected; with events it is a minute.
	visitInterval = day
)

// Reasons why an inbox is closed.
var (
	ErrStopping  = errors.New("the node stops: connect to another one")
	ErrBehind    = errors.New("the device reads too slowly: connect again")
	ErrErased    = errors.New("the user was erased")
	ErrSignedOut = errors.New("the device was signed out")
	ErrSuspended = errors.New("the project is suspended or deleted")
	errClosed    = errors.New("closed")
)

// delivery opens and fills the inboxes of devices, and keeps their receipts.
type delivery struct {
	*scope
	deliveryDeps

	reviewed uint64 // guarded by mu; revoked when the inboxes were last compared with the revocations
}

type deliveryDeps struct {
	db        projectDatabase
	board     *board
	policy    *policy
	messenger *messenger
	replicas  *replicator
	users     *userTable
	resolver  *resolver

	revocations account.Revocations // may be nil
	revoked     *atomic.Uint64      // counts their changes
}

func newDelivery(sc *scope, deps deliveryDeps) *delivery {
	return &delivery{scope: sc, deliveryDeps: deps}
}

// Message is an event of a call, a presence, or the settings of the device's own user.
type Message struct {
	Event    call.Event
	Call     *call.Call
	Presence *user.Presence
	Settings *user.User
}

// Inbox has the messages for one connection of a device.
type Inbox struct {
	dv *delivery
	inboxState
}

// Connect opens an inbox. It begins with the events that the device has not acknowledged. The error may be ErrSignedOut.
func (s *Service) Connect(ctx context.Context, who Who, device string) (*Inbox, error) {
	in, err := s.delivery.connect(ctx, who, device)
	if err == nil && s.db.status().Problem != "" { // Only its session then shows that the user can be rung.
		ctx, cancel := context.WithTimeout(ctx, urgentTimeout)
		defer cancel()
		s.messenger.notices.Sync(ctx, []mesh.NodeID{s.primaryOf(who.User)}, 1)
	}
	return in, err
}

func (dv *delivery) connect(ctx context.Context, who Who, device string) (*Inbox, error) {
	guest := call.IsGuest(who.User)
	up := who.visit()
	up.Device = device
	catchUp := &store.Request{Update: up, Calls: &store.Query{User: who.User, UnreadBy: device, Limit: maxReplayed}}
	found := new(store.Response)
	var err error
	var own *userState
	together(func() {
		if !guest { // The database knows no guests.
			found, err = dv.db.try(ctx, catchUp)
		}
	}, func() {
		own = dv.resolver.lookUpOne(ctx, who.User, query{Live: true, Ended: maxReplayed, Device: device, urgent: true, fresh: true})
	})
	if err != nil {
		dv.resolver.load(ctx, own) // for the user's blocks, if the database only refuses to write
	}

	dv.mu.Lock()
	defer dv.mu.Unlock()
	p := dv.users.admitLocked(dv.self, who.User)
	if dv.users.takeUserLocked(dv.self, own.User); err == nil && len(found.Users) > 0 {
		dv.users.takeUserLocked(dv.self, &found.Users[0])
	}
	for _, v := range own.Calls {
		dv.replicas.takeLocked(dv.primaryOf(p.id), v)
	}
	for _, r := range own.Receipts {
		dv.takeReceiptLocked(r)
	}
	switch {
	case p.keepsOut(who, device) || dv.isRevoked(who):
		return nil, ErrSignedOut
	case err != nil && own.User == nil && !own.absent && !who.Backend && who.SignIn == "" && !dv.db.deny.allowsDevice(p.key, device):
		return nil, errNoDatabase // The device may have been signed out.
	case dv.ctx.Err() != nil || dv.suspended:
		return nil, errUndecided
	case len(p.inboxes) >= maxInboxes:
		return nil, errManyInboxes
	}
	now := dv.clock.Now()
	in := &Inbox{dv, inboxState{
		who: who, device: device, person: p,
		openedAt: now, heardAt: now, visitAt: now.Add(visitInterval),
	}}
	dv.users.addInboxLocked(&in.inboxState)
	var readUntil time.Time
	if err == nil {
		readUntil = in.catchUpLocked(found)
	} else {
		dv.spawnLocked(func() { in.awaitDatabase(catchUp) })
	}
	for _, e := range slices.Backward(append(newest(dv.board.liveOf[p.id], "", maxReplayed), newest(dv.board.endedOf[p.id], "", maxReplayed)...)) {
		in.replayLocked(&e.record.Call, e, readUntil)
	}
	dv.users.announceSessionLocked(p, true)
	return in, nil
}

// catchUpLocked queues the unread events of calls that only the database has, and returns the time up to which the device has read.
func (in *Inbox) catchUpLocked(found *store.Response) (readUntil time.Time) {
	for i := range found.Users {
		in.dv.users.takeUserLocked(in.dv.self, &found.Users[i])
		if d := found.Users[i].Device(in.device); d != nil {
			readUntil = d.ReadUntil
		}
	}
	for i := range slices.Backward(found.Calls) {
		if r := &found.Calls[i]; in.dv.board.calls[r.ID] == nil && r.State == call.Ended {
			in.replayLocked(&r.Call, new(entry), readUntil)
		}
	}
	in.caughtUp = true
	return readUntil
}

// awaitDatabase catches up when the database is back.
func (in *Inbox) awaitDatabase(catchUp *store.Request) {
	dv := in.dv
	for done := false; !done && wait.For(dv.ctx, catchUpRetry); {
		if in.Err() != nil {
			return
		}
		if found, err := dv.db.try(dv.ctx, catchUp); err == nil {
			dv.mu.Lock()
			if done = true; in.err == nil {
				in.catchUpLocked(found)
				dv.users.announceSessionLocked(in.person, true)
			}
			dv.mu.Unlock()
		}
	}
}

func (in *Inbox) replayLocked(c *call.Call, e *entry, readUntil time.Time) {
	for _, event := range in.dv.events(in.person, c) {
		if (event.Type == call.Ring || event.At.After(readUntil)) && !in.person.acknowledged(e, event.ID, in.device) {
			in.addLocked(Message{Event: event, Call: c})
		}
	}
}

// events returns the events of a call for the user's devices. A call of somebody the user has blocked neither rings nor is missed; it can start at
// a node that is cut off. Its end is told, because it may have rung before the block.
func (dv *delivery) events(p *person, c *call.Call) []call.Event {
	events := c.Events(p.id)
	if i := c.Of(p.id); i != nil && i.By != "" && dv.policy.blocks(p.id, p.user, i.By) == denylist.Denied {
		return slices.DeleteFunc(events, func(e call.Event) bool { return e.Type == call.Ring || e.Type == call.Miss })
	}
	return events
}

// deliverLocked gives the inboxes of a user the events that a call has and its old record, which may be nil, has not.
func (dv *delivery) deliverLocked(p *person, e *entry, old *call.Record) {
	r := e.record
	if len(p.inboxes) == 0 {
		return
	}
	var before []call.Event
	if old != nil {
		before = old.Events(p.id)
	}
	// An old call may come from a node that was cut off. The time alone does not tell, because a clock that has jumped is corrected only later.
	stale := old == nil && !dv.replicas.records.Fresh(e.version) && dv.clock.Now().Sub(r.ChangedAt) > keepEnded
	for _, event := range dv.events(p, &r.Call) {
		if stale && (event.Type != call.Ring || r.Due(dv.clock.Now())) || slices.ContainsFunc(before, func(b call.Event) bool { return b.ID == event.ID }) {
			continue
		}
		for _, in := range p.inboxes {
			if old != nil || !p.acknowledged(e, event.ID, in.device) {
				in.tell(Message{Event: event, Call: &r.Call})
			}
		}
	}
}

// Notify has f called now, and whenever Take may have something new. f must neither block nor use the service.
func (in *Inbox) Notify(f func()) {
	in.dv.mu.Lock()
	defer in.dv.mu.Unlock()
	in.notify = f
	f()
}

// Take returns the waiting messages, or why the inbox has to be closed.
func (in *Inbox) Take() (messages []Message, err error) {
	in.dv.mu.Lock()
	defer in.dv.mu.Unlock()
	messages, in.queue = in.queue, nil
	return messages, in.err
}

// Err returns why the inbox is closed, or nil.
func (in *Inbox) Err() error {
	in.dv.mu.Lock()
	defer in.dv.mu.Unlock()
	return in.err
}

// Heard notes a sign of life of the device.
func (in *Inbox) Heard() {
	in.dv.mu.Lock()
	defer in.dv.mu.Unlock()
	if in.heardAt = in.dv.clock.Now(); in.heardAt.After(in.visitAt) && in.err == nil {
		in.dv.users.visitLocked(&in.inboxState)
	}
}

// Acknowledge notes that the device has handled an event. It is then neither pushed nor repeated. It reports whether that was awaited.
func (in *Inbox) Acknowledge(id string) bool {
	dv := in.dv
	dv.mu.Lock()
	defer dv.mu.Unlock()
	if _, sent := in.unacked[id]; !sent {
		return false
	}
	delete(in.unacked, id)
	if in.heardAt = dv.clock.Now(); in.visitAt.Sub(in.heardAt) > time.Minute {
		in.visitAt = in.heardAt.Add(time.Minute)
	}
	dv.shareReceiptLocked(receipt{Event: id, User: in.person.id, Device: in.device})
	return true
}

// SetAway says whether the device's user has turned away from it.
func (in *Inbox) SetAway(away bool) {
	in.dv.mu.Lock()
	defer in.dv.mu.Unlock()
	if in.away != away && in.err == nil {
		in.away = away
		in.dv.users.announceSessionLocked(in.person, false)
	}
}

// Close closes the inbox. It may be called again.
func (in *Inbox) Close() {
	in.dv.mu.Lock()
	defer in.dv.mu.Unlock()
	in.dv.users.closeInboxLocked(&in.inboxState, errClosed)
}
