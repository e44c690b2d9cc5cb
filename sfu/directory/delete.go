package directory

import (
	"context"
	"errors"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/directorypb"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// This file deletes rooms. The owner ends the room at once. Then a tombstone is committed, and the entry is released. The owner goes on with that
// until it succeeds, and the node of the request does the same, so that its answer does not depend on the owner's survival.
//
// The tombstone is for a node that was cut off, and finds the entry gone. Without one the room has timed out, and the node's participants go on in a
// new room. If the list has dropped tombstones that the node has never seen, the room counts as deleted.

// tableLag is how far the table of a node that is in touch may be behind.
const tableLag = 2 * time.Second

// EndRoom ends the room for everyone at once; Handler.Ended gets ReasonRoomDeleted. It returns nil when the end is committed. Errors: as Moderate.
func (d *Directory) EndRoom(ctx context.Context, room mesh.RoomName) error {
	ctx, cancel := context.WithTimeout(ctx, d.cfg.CallTimeout)
	defer cancel()
	for ended := false; ; ended = true {
		a, err := d.write(ctx, room, &pb.Request{Ask: &pb.Request_EndRoom{EndRoom: &pb.EndRoom{}}})
		switch {
		case ended && errors.Is(err, ErrNoRoom):
			return nil
		case err != nil:
			return err
		case a.room.ID != "" && d.commitEnd(ctx, a.room, true) == nil:
			return nil
		}
		// The room was provisional where it has ended, or that node has been replaced as its owner.
		switch o, open, err := d.arbiter.Current(ctx, room); {
		case err != nil:
			return errNotCommitted
		case !open, a.room.ID != "" && o.ID != a.room.ID:
			return nil
		}
	}
}

func (d *Directory) commitEnd(ctx context.Context, m mesh.Room, tombstone bool) error {
	ctx, cancel := context.WithTimeout(ctx, d.cfg.CallTimeout)
	defer cancel()
	if tombstone {
		if err := d.arbiter.MarkDeleted(ctx, m.ID); err != nil {
			return err
		}
	}
	return d.deps.Owners.Release(ctx, m.Name, m.Epoch)
}

// dissolve ends the room immediately for all participants, as requested through the server API.
func (r *room) dissolve() {
	r.flush()
	r.announcer.dismiss(ReasonRoomDeleted)
	for node, e := range r.edges {
		if e.attached {
			r.send(node, &pb.Frame{Body: &pb.Frame_Ended{Ended: &pb.Ended{Reason: ReasonRoomDeleted}}})
		}
	}
	r.mu.Lock()
	r.ended = true
	r.mu.Unlock()
	r.d.deps.Handler.Ended(r.name, ReasonRoomDeleted)
	switch {
	case r.claim.known:
		r.releaseEnded()
	case !r.claim.calling: // otherwise follow releases the entry, which would open the room again
		r.finish(true)
	}
}

// releaseEnded commits the end of a room that has ended on its owner, in the background. It gives up only if the room has a new owner.
func (r *room) releaseEnded() {
	d, m, deleted := r.d, r.meta, !r.turnedAway
	r.sequencer.releasing = d.spawn(func(ctx context.Context) {
		goesOn := false
		for d.commitEnd(ctx, m, deleted) != nil && ctx.Err() == nil {
			if o, _ := d.deps.Owners.Lookup(m.Name); o.Epoch != m.Epoch {
				goesOn = o.ID == m.ID
				break
			}
			wait.For(ctx, jitter(d.cfg.Retry))
		}
		r.post(ctx, func() {
			if !goesOn && ctx.Err() == nil {
				r.announcer.conclude()
			}
			r.finish(true)
		})
	})
}

// deletingEpoch returns the epoch of the entry that an ended room is about to release, or 0. r may be nil.
func (r *room) deletingEpoch() uint64 {
	if r == nil {
		return 0
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ended && r.role == RoleOwner {
		return r.meta.Epoch
	}
	return r.claim.deleting
}

// endIfDeleted ends a room whose entry is gone if it has a tombstone, and reports whether it has done so. A join that has just found the outdated
// entry, and never reached its owner, counts as the first of a new room.
func (r *room) endIfDeleted() bool {
	if !r.claim.tookPart && time.Since(r.opened) < tableLag {
		return false
	}
	id := r.claim.owner.ID
	if _, dropped := r.d.arbiter.Tombstones(id); dropped <= r.claim.tombstones && !r.d.arbiter.Deleted(id) {
		return false
	}
	if r.currentRole() == RoleOwner {
		r.announcer.finish(ReasonRoomDeleted)
	}
	r.end(ReasonRoomDeleted)
	return true
}

// ownersWithoutTombstones turns an Owners into an Arbiter that goes by what this node knows.
type ownersWithoutTombstones struct{ Owners }

func (t ownersWithoutTombstones) Current(ctx context.Context, room mesh.RoomName) (Ownership, bool, error) {
	o, ok := t.Lookup(room)
	return o, ok, ctx.Err()
}

func (ownersWithoutTombstones) CaughtUp() bool                                 { return true }
func (ownersWithoutTombstones) MarkDeleted(context.Context, mesh.RoomID) error { return nil }
func (ownersWithoutTombstones) Deleted(mesh.RoomID) bool                       { return false }
func (ownersWithoutTombstones) Tombstones(mesh.RoomID) (added, dropped uint64) { return 0, 0 }
