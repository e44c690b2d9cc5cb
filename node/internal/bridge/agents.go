package bridge

import (
	"context"

	"github.com/meridian-sfu/meridian/cluster/raft"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/agents"
	"github.com/meridian-sfu/meridian/sfu/directory"
)

// AgentRooms adapts the directory to package agents.
type AgentRooms struct {
	group     *raft.Ownership
	directory *directory.Directory
}

// NewAgentRooms creates the bridge.
func NewAgentRooms(group *raft.Ownership, dir *directory.Directory) AgentRooms {
	return AgentRooms{group: group, directory: dir}
}

var _ agents.Rooms = AgentRooms{}

// Owner implements agents.Rooms.
func (r AgentRooms) Owner(room mesh.RoomName) (mesh.NodeID, bool) {
	e, ok := r.group.Lookup(room)
	return e.Owner, ok
}

// Owned implements agents.Rooms.
func (r AgentRooms) Owned() (rooms []mesh.Room) {
	for _, s := range r.directory.Rooms() {
		if s.Role == directory.RoleOwner {
			rooms = append(rooms, s.Room)
		}
	}
	return rooms
}

// View implements agents.Rooms.
func (r AgentRooms) View(room mesh.RoomName) (mesh.Room, []mesh.Participant, bool) {
	return r.directory.Owned(room)
}

// SetAgents implements agents.Rooms.
func (r AgentRooms) SetAgents(ctx context.Context, room mesh.RoomName, epoch uint64, text string) {
	r.directory.SetAgents(ctx, room, epoch, text)
}

// Remove implements agents.Rooms.
func (r AgentRooms) Remove(ctx context.Context, room mesh.RoomName, who mesh.Identity) {
	// it may have left meanwhile
	_ = r.directory.Moderate(ctx, room, who, directory.Evict{Reason: directory.ReasonRemoved})
}

// ObserveAgents passes on what happens in the rooms that this node owns.
func ObserveAgents(a *agents.Agents, e directory.Event) {
	if (e.Type == directory.ParticipantLeft || e.Type == directory.ConnectionAborted) && !e.Superseded {
		a.Left(e.Room.Name, e.Participant.Identity, e.Participant.DisconnectReason)
	} else {
		a.Changed(e.Room.Name)
	}
}
