package directory

import (
	"context"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// This file lets the room's owner keep the list of agents in the room's record.

// Owned returns a room that this node owns, and its participants, earliest join first. It returns false for other rooms.
func (d *Directory) Owned(name mesh.RoomName) (mesh.Room, []mesh.Participant, bool) {
	r := d.find(name)
	if r == nil {
		return mesh.Room{}, nil, false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ended || r.role != RoleOwner {
		return mesh.Room{}, nil, false
	}
	return r.meta, r.roster.Except(""), true
}

// SetAgents changes Room.Agents of a room that this node owns under the given epoch. For other rooms it has no effect.
func (d *Directory) SetAgents(ctx context.Context, name mesh.RoomName, epoch uint64, text string) {
	r := d.find(name)
	if r == nil {
		return
	}
	r.post(ctx, func() {
		if r.currentRole() != RoleOwner || r.claim.owner.Epoch != epoch || r.sequencer.releasing || r.over() {
			return
		}
		meta := r.meta
		meta.Agents = text
		if meta != r.meta {
			meta.Version++
			r.setMeta(meta)
		}
	})
}
