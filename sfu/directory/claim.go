package directory

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/trace"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// claim contains the room's entry in the ownership table, as known to this node, and the state of its calls to the table.
type claim struct {
	room        *room
	owner       Ownership
	known       bool      // owner is valid
	ownedBefore bool      // this node owned the room before a restart, and lost its record
	released    Ownership // the latest entry that was deleted; frames of its owner may still arrive
	deleting    uint64    // epoch of an entry that this node was deleting when the room opened anew; it is not followed. Constant
	tookPart    bool      // this node has owned the room, or got its owner's snapshot
	tombstones  uint64    // latest number of Arbiter.Tombstones while the entry was there
	early       []early   // see fencing.go

	calling    bool      // a call is in progress
	nextCallAt time.Time // earliest time of the next call
	backoff    wait.Backoff
	proposed   mesh.RoomID // ID for the room if this node becomes the owner
	checkAt    time.Time
	missing    bool // the latest check did not find the entry
}

func (r *room) tickProvisional(now time.Time) {
	if r.wantsOwner() {
		r.claim.try(now)
		r.searchNodes(now)
		return
	}
	r.mu.Lock()
	lingered := now.Sub(r.usage.lastClose) >= r.d.cfg.Linger
	r.mu.Unlock()
	if lingered && !r.claim.calling {
		r.finish(false)
	}
}

// try requests the ownership of the room for this node, in the background.
func (c *claim) try(now time.Time) {
	id, created, settings := c.proposed, c.room.meta.CreatedAt, c.room.claimedSettings()
	c.ask(now, func(ctx context.Context) (Ownership, error) {
		return c.room.d.settingsStore.ClaimWith(ctx, c.room.name, id, created, settings)
	})
}

// ask calls the ownership table, one call at a time, and applies the returned entry.
func (c *claim) ask(now time.Time, call func(context.Context) (Ownership, error)) {
	if c.calling || now.Before(c.nextCallAt) {
		return
	}
	opening := c.room.openTrace.span
	c.calling = c.room.d.spawn(func(ctx context.Context) {
		bounded, cancel := context.WithTimeout(trace.NewContext(ctx, opening), c.room.d.cfg.CallTimeout)
		defer cancel()
		o, err := call(bounded)
		c.room.post(ctx, func() {
			c.calling = false
			if err != nil {
				c.nextCallAt = time.Now().Add(c.backoff.Next())
				if o, ok := c.room.d.deps.Owners.Lookup(c.room.name); ok { // the entry may have changed meanwhile
					c.room.follow(o)
				}
				c.room.d.log.Debug("call to the ownership table failed", "room", c.room.name, "err", err)
				return
			}
			c.backoff.Reset()
			c.nextCallAt = time.Now().Add(jitter(c.room.d.cfg.Retry)) // reset by follow if the entry is new
			c.room.follow(o)
		})
	})
}

// notifyOwner is called by the ownership table when the room's entry changes. Only the last two changes are kept: the last one is
// valid, and a deletion before it must not be missed.
func (r *room) notifyOwner(o Ownership, ok bool) {
	r.mu.Lock()
	if n := len(r.ownerEvents); n > 1 {
		r.ownerEvents = r.ownerEvents[n-1:]
	}
	r.ownerEvents = append(r.ownerEvents, ownerEvent{o, ok})
	r.mu.Unlock()
	r.wakeUp()
}

// follow applies an entry of the ownership table, unless a newer one is known.
func (r *room) follow(o Ownership) {
	if r.finished || r.sequencer.releasing || o.Epoch == r.claim.deleting || (r.claim.known && o.Epoch <= r.claim.owner.Epoch) ||
		(o.Epoch == r.claim.released.Epoch && o.ID == r.claim.released.ID) {
		return
	}
	if r.claim.known && o.ID != r.claim.owner.ID && !r.over() { // this node has missed the end of its room
		if r.endIfDeleted() {
			r.d.adopt(r.name)
			return
		}
		r.leaveEntry()
	}
	if !r.over() && r.misplaced(o) {
		r.leaveMisplaced(pinOf(o))
	}
	adopted, won := !r.claim.known && !r.wantsOwner(), r.claim.won(o)
	was, meta := r.currentRole(), r.mergeEntry(o)
	r.claim.owner, r.claim.known, r.claim.missing = o, true, false
	r.claim.tombstones, _ = r.d.arbiter.Tombstones(o.ID)
	r.claim.backoff.Reset()
	r.claim.nextCallAt = time.Time{}
	r.search = search{}
	role := RoleEdge
	if o.Node == r.d.self {
		role, r.claim.tookPart = RoleOwner, true
	}
	r.setMeta(meta)
	r.setComplete(false)
	r.setRole(role)
	if r.over() { // the room ended while this node was claiming it
		if role == RoleOwner {
			r.releaseEnded()
		} else {
			r.finish(true)
		}
		return
	}
	r.attachment, r.sequencer = attachment{room: r}, sequencer{room: r}
	if role == RoleOwner {
		if was == RoleEdge {
			r.d.metrics.takeovers.Inc()
		}
		r.sequencer.behind = !won
		r.sequencer.begin()
		if adopted && r.d.arbiter.Deleted(o.ID) { // a claim was repeated after the deletion, or the owner failed in the middle of that
			r.dissolve()
		}
	} else {
		r.attachment.begin()
	}
}

// mergeEntry returns the room's record updated from a new entry. The entry's settings apply unless this node has later ones.
func (r *room) mergeEntry(o Ownership) mesh.Room {
	kept, ok := decodeSettings(o.Settings)
	r.saved.kept, r.saved.visited = settingsOf(kept), wasVisited(o)
	r.carryWrites(o)
	state := revisionOf(kept)
	if !ok || (r.claim.known && !state.after(r.ownerRevision) && (kept.Regions == r.meta.Regions || o.ID == r.meta.ID)) {
		return withOwnership(r.meta, o)
	}
	r.ownerRevision = state
	if r.claim.won(o) { // this record is the source of the entry, and may have changed since
		return withOwnership(r.meta, o)
	}
	return withEntry(r.meta, o)
}

// won reports whether an entry, which is about to be followed, is the result of this node's claim.
func (c *claim) won(o Ownership) bool {
	return !c.known && o.Node == c.room.d.self && o.ID == c.proposed
}

// recheck is called when the ownership table reports that the entry was deleted.
func (c *claim) recheck() {
	if o, ok := c.room.d.deps.Owners.Lookup(c.room.name); ok {
		c.room.follow(o)
		return
	}
	switch {
	case !c.known:
		c.nextCallAt = time.Time{} // the name has become free
	case c.room.sequencer.releasing, c.room.endIfDeleted():
	case c.room.confirm() && !c.room.over(): // it had ended before, and a new claim would open it again
		c.room.end(ReasonRoomDeleted)
	default:
		c.room.entryLost()
	}
}

// entryLost continues without an entry. If the room is still needed on this node, the node claims it again.
func (r *room) entryLost() {
	if r.leaveEntry(); r.wantsOwner() {
		r.claim.try(time.Now())
	} else {
		r.finish(false)
	}
}

// leaveEntry turns a room whose entry is gone into a new, provisional one. That inherits no settings from a deleted room.
func (r *room) leaveEntry() {
	r.repeatWrites()
	r.claim.tookPart, r.opened = false, time.Now()
	r.announcer.leaveRoom()
	r.claim.released, r.claim.owner, r.claim.known, r.claim.nextCallAt = r.claim.owner, Ownership{}, false, time.Time{}
	r.keepRecords()
	r.attachment, r.sequencer = attachment{room: r}, sequencer{room: r}
	r.setRole(RoleProvisional)
	meta := r.meta
	if r.d.arbiter.Deleted(meta.ID) {
		meta.Agents = ""
		meta = withSettings(meta, r.asked)
	}
	meta.ID, meta.Owner, meta.Epoch, meta.CreatedAt = "", "", 0, time.Now()
	r.claim.proposed = mesh.RoomID(mesh.NewID("RM_"))
	r.setMeta(meta)
}

// verify reads the ownership table in case a change was missed. If two checks in a row do not find the entry, it counts as deleted.
func (c *claim) verify() {
	tombstones, _ := c.room.d.arbiter.Tombstones(c.owner.ID) // before the entry, which outlasts its own tombstone
	o, ok := c.room.d.deps.Owners.Lookup(c.room.name)
	if ok && o.ID == c.owner.ID {
		c.tombstones = tombstones
	}
	switch {
	case ok:
		c.missing = false
		c.room.confirm()
		c.room.follow(o)
		c.room.compareSaved(o)
	case c.known && c.missing:
		c.missing = false
		c.recheck()
	default:
		c.missing = c.known
	}
}

// wantsOwner reports whether the room is needed on this node, and therefore needs an owner.
func (r *room) wantsOwner() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return !r.ended && (r.usage.handles > 0 || r.usage.creating > 0 || len(r.roster.Records[r.d.self]) > 0 || len(r.announcer.visits) > 0)
}

// jitter returns a random duration from 50 to 100 % of d.
func jitter(d time.Duration) time.Duration { return d/2 + rand.N(d/2+1) }
