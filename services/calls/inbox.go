package calls

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/services/calls/internal/denylist"
	"github.com/meridian-sfu/meridian/services/calls/store"
	"github.com/meridian-sfu/meridian/services/calls/user"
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

// delivery fills the inboxes of devices, and keeps their receipts.
type delivery struct {
	*tenant
	board    *board
	follower *follower
	journal  *journal
	peers    *messenger
	policy   *policy
	presence *presenceHub
	replicas *replicator
	resolver *resolver
	users    *userTable

	signedIn map[*Inbox]struct{} // guarded by mu; the inboxes of sign-ins with a passkey
	reviewed uint64              // guarded by mu; shared.revoked when they were last compared with the revocations
}

// Message is an event of a call, a presence, or the settings of the device's own user.
type Message struct {
	Event    call.Event
	Call     *call.Call
	Presence *user.Presence
	Settings *user.User
}

// Inbox has the messages for one connection of a device. All its fields but the first four are guarded by tenant.mu.
type Inbox struct {
	dv     *delivery
	who    Who
	device string
	wake   chan struct{}

	person    *person
	notify    func() // may be nil
	queue     []Message
	unacked   map[string]time.Time // time of each event, by its ID
	forgotten time.Time            // of the oldest event that did not fit into unacked; zero if none
	caughtUp  bool                 // the events from the database are queued
	version   int64                // of the user when the inbox was opened, or as last queued; 0 if unknown
	away      bool
	openedAt  time.Time
	heardAt   time.Time
	visitAt   time.Time // when the database is told of the device next
	err       error     // why it is closed
}

// Connect opens an inbox. It begins with the events that the device has not acknowledged. The error may be ErrSignedOut.
func (s *Service) Connect(ctx context.Context, who Who, device string) (*Inbox, error) {
	in, err := s.delivery.connect(ctx, who, device)
	if err == nil && s.db.status().Problem != "" { // Only its session then shows that the user can be rung.
		ctx, cancel := context.WithTimeout(ctx, urgentTimeout)
		defer cancel()
		s.peers.notices.Sync(ctx, []mesh.NodeID{s.home(who.User)}, 1)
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
		dv.replicas.takeLocked(dv.home(p.id), v)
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
	in := &Inbox{dv: dv, who: who, device: device, wake: make(chan struct{}, 1), person: p, openedAt: dv.clock.Now(), heardAt: dv.clock.Now(), visitAt: dv.clock.Now().Add(visitInterval)}
	if p.inboxes = append(p.inboxes, in); p.user != nil {
		in.version = p.user.Version
	}
	if who.SignIn != "" {
		dv.signedIn[in] = struct{}{}
	}
	dv.metrics.inboxes.Inc()
	var readUntil time.Time
	if err == nil {
		readUntil = in.catchUpLocked(found)
	} else {
		dv.spawnLocked(func() { in.awaitDatabase(catchUp) })
	}
	for _, e := range slices.Backward(append(newest(dv.board.liveOf[p.id], "", maxReplayed), newest(dv.board.endedOf[p.id], "", maxReplayed)...)) {
		in.replayLocked(&e.record.Call, e, readUntil)
	}
	dv.announceSessionLocked(p, true)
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
				dv.announceSessionLocked(in.person, true)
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

// tell queues a message in all inboxes of a user on this node.
func (p *person) tell(m Message) {
	for _, in := range p.inboxes {
		in.tell(m)
	}
}

// showSettingsLocked queues the user's settings for the devices that have another version, in place of any that wait.
func (p *person) showSettingsLocked() {
	for _, in := range p.inboxes {
		if in.version != p.user.Version {
			in.version = p.user.Version
			in.queue = slices.DeleteFunc(in.queue, func(m Message) bool { return m.Settings != nil })
			in.tell(Message{Settings: p.user})
		}
	}
}

// tell queues a message. An inbox that is full gets no more, and its reader closes it.
func (in *Inbox) tell(m Message) {
	if len(in.queue) >= maxMessages && in.err == nil {
		in.err = ErrBehind
	}
	in.addLocked(m)
}

func (in *Inbox) addLocked(m Message) {
	if in.err == nil {
		in.queue = append(in.queue, m)
	}
	switch {
	case m.Call == nil:
	case len(in.unacked) < maxMessages:
		if in.unacked == nil {
			in.unacked = map[string]time.Time{}
		}
		in.unacked[m.Event.ID] = m.Event.At
	case in.forgotten.IsZero():
		in.forgotten = m.Event.At
	}
	in.signal()
}

func (in *Inbox) signal() {
	if in.notify != nil {
		in.notify()
		return
	}
	select {
	case in.wake <- struct{}{}:
	default:
	}
}

// Ready has a value when Take may have something new.
func (in *Inbox) Ready() <-chan struct{} { return in.wake }

// Notify has f called now, and whenever Take may have something new, in place of Ready. f must neither block nor use the service.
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
		in.visitLocked()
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
		in.dv.announceSessionLocked(in.person, false)
	}
}

// Close closes the inbox. It may be called again.
func (in *Inbox) Close() {
	in.dv.mu.Lock()
	defer in.dv.mu.Unlock()
	in.closeLocked(errClosed)
}

func (in *Inbox) closeLocked(why error) {
	p := in.person
	i := slices.Index(p.inboxes, in)
	if i < 0 {
		return
	}
	p.inboxes, in.err, in.queue = slices.Delete(p.inboxes, i, i+1), why, nil
	in.signal()
	in.visitLocked()
	delete(in.dv.signedIn, in)
	in.dv.metrics.inboxes.Dec()
	in.dv.announceSessionLocked(p, false)
}

func (dv *delivery) closeInboxesLocked(p *person, why error) {
	for len(p.inboxes) > 0 {
		p.inboxes[0].closeLocked(why)
	}
}

func (p *person) keepsOut(who Who, device string) bool {
	return !who.Backend && p.user != nil && p.user.KeepsOut(device, who.Issued)
}

// closeLostLocked closes the inboxes of the devices that were signed out.
func (p *person) closeLostLocked() {
	for _, in := range slices.Clone(p.inboxes) {
		if p.keepsOut(in.who, in.device) {
			in.closeLocked(ErrSignedOut)
		}
	}
}

// visitLocked queues for the database when the device was seen, and how far it has read.
func (in *Inbox) visitLocked() {
	v := store.Visit{User: in.person.id, Device: in.device, Seen: in.dv.clock.Now()}
	if in.caughtUp {
		v.ReadUntil = in.heardAt.Add(-lateEvents)
		unread := func(at time.Time) {
			if !at.IsZero() && !at.After(v.ReadUntil) {
				v.ReadUntil = at.Add(-time.Millisecond)
			}
		}
		unread(in.forgotten)
		for _, at := range in.unacked {
			unread(at)
		}
	}
	in.visitAt = v.Seen.Add(visitInterval)
	if !call.IsGuest(v.User) {
		in.dv.journal.visit(v)
	}
}

// announceSessionLocked tells the homes of a user which devices are connected here, and with withSettings what the user has chosen.
func (dv *delivery) announceSessionLocked(p *person, withSettings bool) {
	dv.users.setSessionLocked(p, p.ownSession(dv.self))
	dv.presence.watchContactsLocked(p)
	dv.follower.declareLocked(p, withSettings)
}
