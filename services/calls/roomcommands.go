package calls

import (
	"context"
	"slices"

	"github.com/meridian-sfu/meridian/services/calls/call"
)

// This file carries the decisions on a call into its room.

func (sc *scope) inRoomLocked(f func(context.Context)) {
	sc.spawnLocked(func() {
		ctx, cancel := context.WithTimeout(sc.ctx, roomTimeout)
		defer cancel()
		f(ctx)
	})
}

// arrangeRoomLocked follows a change that this node has decided.
func (dc *decider) arrangeRoomLocked(e *entry, old *call.Record) {
	r := e.record
	if r.State == call.Ended {
		// To end an unknown room, all nodes have to be asked. If it opens after all, the news of its first participant ends
		// it.
		if e.room != nil || r.Epoch > 0 || dc.roomKnown == nil || dc.roomKnown(r.Room) {
			dc.inRoomLocked(func(ctx context.Context) { dc.sfu.End(ctx, r.Room) })
		}
		return
	}
	for _, i := range r.Invitations {
		was := old.Of(i.User)
		came := i.In() && was != nil && !was.In()
		if came {
			delete(e.watch().users, i.User)
		}
		if was != nil && was.Identity != i.Identity {
			delete(e.watch().users, was.Identity)
		}
		keyed := i.In() && old.AwaitsKey() && !r.AwaitsKey() && dc.clock.Now().Before(i.DecidedAt.Add(keyWait))
		if (came || keyed) && i.Identity != i.User {
			dc.admitDeviceLocked(e, &i, old.HasEarlyKey(i.User, i.PublicKey))
		}
	}
	dc.expelRemovedLocked(r, old)
	e.watch().next = dc.clock.Now().Add(tickInterval) // removes the other devices, after the one that accepted was served
}

// expelRemovedLocked puts those out of the room whom a change has removed. Their own nodes do so too, within a second.
func (dc *decider) expelRemovedLocked(r, old *call.Record) {
	for n := range r.Invitations {
		i := &r.Invitations[n]
		wasIn := func(was call.Invitation) bool { return was.User == i.User && was.In() }
		if i.Removed && slices.ContainsFunc(old.Invitations, wasIn) {
			dc.inRoomLocked(func(ctx context.Context) { dc.sfu.Remove(ctx, r.Room, i.Identity) })
		}
	}
}

// admitDeviceLocked lets in a device that has connected while it rang, and has answered. In an encrypted call it waits
// for the device's key: a keyframe that comes before the key is lost, and the first frame then takes much longer. early
// says that the device has an early key.
func (dc *decider) admitDeviceLocked(e *entry, i *call.Invitation, early bool) {
	room, identity := e.record.Room, i.Identity
	if until := i.DecidedAt.Add(keyWait); !early && e.record.AwaitsKey() && dc.clock.Now().Before(until) {
		if w := e.watch(); until.Before(w.next) {
			w.next = until
		}
		return
	}
	dc.inRoomLocked(func(ctx context.Context) { dc.sfu.Admit(ctx, room, identity) })
}
