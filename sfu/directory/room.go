package directory

import (
	"context"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/sfu/directory/roster"
)

// Role is the role of this node in a room.
type Role string

// The roles.
const (
	RoleProvisional Role = "provisional" // no owner is known
	RoleOwner       Role = "owner"
	RoleEdge        Role = "edge"
)

const (
	inboxEvents       = 256
	detachTimeout     = 10 * time.Second // until an edge detaches although the owner is unreachable
	recheckInterval   = 2 * time.Second  // between two reads of the ownership table, in case a change was missed
	idleCheckInterval = time.Minute      // the same for an empty room
)

// room is this node's state of one room. The goroutine of run owns it, except for the fields guarded by mu, which it shares with callers of the
// Handle. The types sequencer and attachment contain the state that only an owner or only an edge needs.
type room struct {
	d    *Directory
	name mesh.RoomName
	loop

	mu           sync.Mutex
	roster       roster.Roster // guarded by mu; its records are written by run only
	usage        usage         // guarded by mu
	meta         mesh.Room     // guarded by mu; written by run only
	role         Role          // guarded by mu; written by run only
	ended        bool          // guarded by mu; the handles have no effect any more
	turnedAway   bool          // guarded by mu; it has ended on this node alone, because of its pin
	complete     bool          // guarded by mu; this node has all records of the owner
	pastProfiles pastProfiles  // guarded by mu; see profiles.go
	ownerEvents  []ownerEvent  // guarded by mu; the latest changes of the room's entry in the ownership table, for run to handle

	messages messages

	toHandler   []mesh.Participant // The next flush passes these changed records to the Handler.
	metaChanged bool               // The next flush passes meta on.

	announcer     announcer
	edges         map[mesh.NodeID]*edge
	snapshots     map[mesh.NodeID]*sentSnapshot
	ownerRevision revision  // of the latest record from an owner
	screened      mesh.Pin  // edges has no node outside this pin
	finished      bool      // run returns
	asked         mesh.Room // the record with which the room was opened here
	opened        time.Time

	openTrace  openTrace
	claim      claim
	search     search
	listing    listing
	saved      savedSettings
	sequencer  sequencer  // used if this node is the owner
	attachment attachment // used if this node is an edge
}

// loop contains the channels to the room's goroutine.
type loop struct {
	inbox chan func()
	wake  chan struct{}
	done  chan struct{} // closed when the goroutine ends
}

// edge is another node with participants in the room, as seen by any node. Some fields are used by the owner only.
type edge struct {
	attached  bool                        // it reported in this epoch and receives updates
	reported  bool                        // all its records of this epoch are known
	sequence  uint64                      // of the latest update sent to it
	heard     uint64                      // number of its latest report, whose changes were announced (observe.go)
	told      uint64                      // the same as in the latest update sent to it
	checkAt   time.Time                   // when the owner asks for a snapshot, unless the edge reports before
	deadSince time.Time                   // since when it has not been alive; zero while it is
	keepUntil time.Time                   // until when unconfirmed records of an earlier epoch are kept; zero if there are none
	seen      map[mesh.ParticipantID]bool // participants named so far by a snapshot of the edge itself
	named     map[mesh.ParticipantID]bool // participants of the edge named so far by a snapshot of the owner
	confirmed map[mesh.ParticipantID]bool // participants confirmed since keepUntil was set
}

// usage contains the reasons why the room is open on this node.
type usage struct {
	handles   int
	lastClose time.Time // of a handle
	creating  int       // calls of Create in progress
	// unconfirmed: only joins that may not create the room have entered it, by an entry of the ownership table that may be outdated.
	unconfirmed bool
	joining     map[mesh.Identity]time.Time // people who are joining, and until when they are expected
	sweptAt     time.Time                   // of joining
}

type ownerEvent struct {
	o  Ownership
	ok bool
}

func newRoom(d *Directory, name mesh.RoomName, meta mesh.Room) *room {
	meta.Name, meta.ID, meta.Owner, meta.Epoch, meta.Version = name, "", "", 0, 0
	if meta.CreatedAt.IsZero() {
		meta.CreatedAt = time.Now()
	}
	if meta.EmptyTimeout <= 0 {
		meta.EmptyTimeout = d.cfg.EmptyTimeout
	}
	if meta.DepartureTimeout <= 0 {
		meta.DepartureTimeout = d.cfg.DepartureTimeout
	}
	if meta.MaxParticipants == 0 {
		meta.MaxParticipants = d.cfg.Seats
	}
	if meta.MinPlayoutDelay == 0 && meta.MaxPlayoutDelay == 0 {
		meta.MinPlayoutDelay, meta.MaxPlayoutDelay = d.cfg.MinPlayoutDelay, d.cfg.MaxPlayoutDelay
	}
	meta.SyncStreams = meta.SyncStreams || d.cfg.SyncStreams
	meta.AskedMetadata = hashOf(meta.Metadata)
	r := &room{
		d: d, name: name, meta: meta, asked: meta, opened: time.Now(), role: RoleProvisional, roster: roster.New(d.self),
		loop:         loop{inbox: make(chan func(), inboxEvents), wake: make(chan struct{}, 1), done: make(chan struct{})},
		pastProfiles: make(pastProfiles),
		edges:        make(map[mesh.NodeID]*edge),
	}
	r.messages = messages{
		room: r, received: make(map[mesh.NodeID]uint64), backlogs: make(map[backlogKey]backlogReport),
		number: uint64(time.Since(d.began)) + 1, // higher than the numbers of an earlier room of this name in the same process
	}
	r.claim.room, r.sequencer.room, r.attachment.room = r, r, r
	r.claim.backoff = wait.Backoff{Min: 100 * time.Millisecond, Max: d.cfg.Retry, Jitter: true}
	r.announcer = newAnnouncer(r)
	return r
}

func withOwnership(m mesh.Room, o Ownership) mesh.Room {
	m.ID, m.CreatedAt, m.Owner, m.Epoch = o.ID, o.Created, o.Node, o.Epoch
	return m
}

// run is the room's goroutine.
func (r *room) run(ctx context.Context) {
	defer close(r.done)
	defer r.unlist()
	defer func() { r.announcer.takeVisits(len(r.announcer.visits)) }()
	gauge := r.d.metrics.rooms
	role := RoleProvisional
	gauge.WithLabelValues(string(role)).Inc()
	defer func() { gauge.WithLabelValues(string(role)).Dec() }()
	r.claim.proposed = mesh.RoomID(mesh.NewID("RM_"))
	if o, ok := r.d.deps.Owners.Lookup(r.name); ok {
		r.claim.ownedBefore = o.Node == r.d.self
		r.follow(o)
		r.claim.ownedBefore = false
	}
	clock, asleep := time.NewTimer(r.d.cfg.Tick), false
	defer clock.Stop()
	var wakeAt time.Time // while it is asleep
	r.tick(time.Now())
	for {
		r.step()
		if now := r.currentRole(); now != role {
			gauge.WithLabelValues(string(role)).Dec()
			gauge.WithLabelValues(string(now)).Inc()
			role = now
		}
		if r.finished {
			return
		}
		if asleep { // The tick only comes earlier, so that frequent requests cannot put it off for ever.
			now := time.Now()
			if pause := r.pause(now); now.Add(pause).Before(wakeAt) {
				wakeAt = now.Add(pause)
				clock.Reset(pause)
			}
		}
		select {
		case <-ctx.Done():
			return
		case f := <-r.inbox:
			r.takeOwn() // a request sees every record that was put before it
			f()
		case <-r.wake:
		case now := <-clock.C:
			r.tick(now)
			pause := r.pause(now)
			asleep, wakeAt = pause > r.d.cfg.Tick, now.Add(pause)
			clock.Reset(pause)
		}
	}
}

// pause returns the time until the next tick. An empty room is only checked when it may have to end, or every idleCheckInterval in case a change of the
// ownership table was missed. So open rooms without participants take almost no CPU.
func (r *room) pause(now time.Time) time.Duration {
	tick := r.d.cfg.Tick
	r.mu.Lock()
	needed := r.role != RoleOwner || len(r.roster.Records) > 0 || r.usage.handles > 0 || r.roster.Pending() > 0
	r.mu.Unlock()
	if needed || r.sequencer.behind || r.saveIsUrgent() || len(r.edges) > 0 || len(r.saved.writes) > 0 || len(r.claim.early) > 0 || r.sequencer.proposal != nil || r.sequencer.releasing || r.claim.calling || r.openTrace.span != nil {
		return tick
	}
	if !r.d.reportedAsOwn(r.name) { // The table reports no deletion of an entry that only the answer to a claim had.
		return tick
	}
	until := min(r.sequencer.emptySince.Add(r.sequencer.timeout()).Sub(now), idleCheckInterval)
	if r.saved.kept != settingsOf(r.meta) {
		until = min(until, r.saved.saveAt.Sub(now))
	}
	return max(tick, until)
}

// post runs f in the room's goroutine. It blocks while the inbox is full, so a Handler must not call it. It reports false when the room has
// ended.
func (l *loop) post(ctx context.Context, f func()) bool {
	select {
	case <-l.done:
		return false
	default:
	}
	select {
	case l.inbox <- f:
		return true
	case <-l.done:
	case <-ctx.Done():
	}
	return false
}

// call runs f in the room's goroutine, and sends its changes. It reports whether that was done before ctx or the room ended; otherwise f may still run.
// r may be nil.
func (r *room) call(ctx context.Context, f func()) bool {
	ran := make(chan struct{})
	if r == nil || !r.post(ctx, func() {
		f()
		r.flush()
		close(ran)
	}) {
		return false
	}
	select {
	case <-ran:
	case <-r.done:
	case <-ctx.Done():
	}
	select {
	case <-ran: // f itself may have ended the room.
		return true
	default:
		return false
	}
}

func (l *loop) wakeUp() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// step handles the changes made by callers, then sends all changes.
func (r *room) step() {
	r.mu.Lock()
	events := r.ownerEvents
	r.ownerEvents = nil
	r.mu.Unlock()
	for _, e := range events {
		if e.ok {
			r.follow(e.o)
		} else {
			r.claim.recheck()
		}
	}
	r.dropOutsiders()
	r.claim.settleEarly(time.Now())
	r.takeOwn()
	r.catchUp()
	r.applyWrites()
	r.saveSettings(time.Now())
	r.flush()
}

// flush sends changes to the Handler and, on the owner, to the edges.
func (r *room) flush() {
	metaChanged, toHandler, toEdges := r.metaChanged, r.toHandler, r.sequencer.toEdges
	r.metaChanged, r.toHandler, r.sequencer.toEdges = false, nil, nil
	if r.currentRole() == RoleOwner && (metaChanged || len(toEdges) > 0) {
		r.sequencer.broadcast(toEdges, metaChanged)
	}
	h := r.d.deps.Handler
	if metaChanged {
		h.RoomChanged(r.meta)
	}
	if len(toHandler) > 0 {
		h.Participants(r.name, toHandler)
	}
}

// takeOwn applies the changes of this node's own participants.
func (r *room) takeOwn() {
	r.mu.Lock()
	changed := r.roster.TakeChanged()
	r.mu.Unlock()
	if len(changed) == 0 {
		return
	}
	for _, p := range changed {
		r.upsert(r.d.self, p)
	}
	r.reportOwn(changed)
	r.announceArrivals()
}

// tick checks all deadlines.
func (r *room) tick(now time.Time) {
	if now.After(r.claim.checkAt) {
		if !r.claim.checkAt.IsZero() {
			r.claim.verify()
		}
		r.claim.checkAt = now.Add(recheckInterval)
	}
	r.expire(now)
	r.announcer.expireVisits(now)
	if now.After(r.listing.until) {
		r.unlist()
	}
	r.messages.sendAwaiting()
	if r.openTrace.span != nil && now.Sub(r.openTrace.since) > openTraceLimit {
		r.endOpenTrace(errStillProvisional)
	}
	switch {
	case !r.claim.known:
		r.tickProvisional(now)
	case r.claim.owner.Node == r.d.self:
		r.sequencer.tick(now)
	default:
		r.attachment.tick(now)
	}
}

// finish ends the room on this node. If the room was entered meanwhile, it stays, unless must is set.
func (r *room) finish(must bool) {
	r.finished = r.d.forget(r, must)
}

// occupied reports whether the room is needed on this node.
func (r *room) occupied() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return !r.ended && (r.usage.handles > 0 || r.usage.creating > 0 || r.roster.Pending() > 0)
}

// over reports whether the room has ended. A later join opens a new room.
func (r *room) over() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.ended
}

// purpose is the reason for entering a room.
type purpose int

const (
	toInspect      purpose = iota // to answer a request or to follow a change
	toJoin                        // a participant joins
	toJoinExisting                // a participant joins who may not create the room
	toCreate                      // to open the room without participants
)

// enter registers the purpose and returns the room's record.
func (r *room) enter(why purpose) mesh.Room {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch why {
	case toJoin:
		r.usage.handles++
		r.usage.unconfirmed = false
	case toJoinExisting:
		r.usage.handles++
	case toCreate:
		r.usage.creating++
		r.usage.unconfirmed = false
	}
	return r.meta
}

func (r *room) currentRole() Role { return r.role } // without mu: only run writes it and calls this

func (r *room) setRole(role Role) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.role = role
}

func (r *room) setComplete(complete bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.complete = complete
	r.claim.tookPart = r.claim.tookPart || complete
}

// confirm notes that the room was open when this node entered it. It reports whether that was in doubt.
func (r *room) confirm() (doubted bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	doubted, r.usage.unconfirmed = r.usage.unconfirmed, false
	return doubted
}

func (r *room) setMeta(m mesh.Room) {
	if m == r.meta {
		return
	}
	r.mu.Lock()
	r.meta = m
	if r.role == RoleOwner {
		r.ownerRevision = revisionOf(m)
	}
	r.mu.Unlock()
	r.metaChanged = true
}
