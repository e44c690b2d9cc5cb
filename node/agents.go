package node

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/cluster/raft"
	"github.com/meridian-sfu/meridian/internal/dispatch"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/services/agents"
	"github.com/meridian-sfu/meridian/sfu/directory"
)

func (n *Node) buildAgents(reg prometheus.Registerer) {
	n.agents = agents.New(agents.Deps{
		Cluster: n.cluster, Rooms: agentRooms{n.ownership, n.directory}, Keys: n.keys.current, Projects: n.projects,
		Revoked: n.keyUses.noting(n.access.tokenRevoked), ClientAddr: n.cfg.clientAddr,
		Accepts:  func() bool { return !n.drain.active.Load() },
		RoomInfo: api.DescribeRoom, ParticipantInfo: api.DescribeParticipant, Server: n.signal.Info(),
	}, n.log, reg)
	n.observers.Add(func(e directory.Event) { observeAgents(n.agents, e) })
}

// agentRooms adapts the directory to package agents.
type agentRooms struct {
	ownership *raft.Ownership
	directory *directory.Directory
}

var _ agents.Rooms = agentRooms{}

// Owner implements agents.Rooms.
func (r agentRooms) Owner(room mesh.RoomName) (mesh.NodeID, bool) {
	e, ok := r.ownership.Lookup(room)
	return e.Owner, ok
}

// Owned implements agents.Rooms.
func (r agentRooms) Owned() (rooms []mesh.Room) {
	for _, s := range r.directory.Rooms() {
		if s.Role == directory.RoleOwner {
			rooms = append(rooms, s.Room)
		}
	}
	return rooms
}

// View implements agents.Rooms.
func (r agentRooms) View(room mesh.RoomName) (mesh.Room, []mesh.Participant, bool) {
	return r.directory.Owned(room)
}

// SetAgents implements agents.Rooms.
func (r agentRooms) SetAgents(ctx context.Context, room mesh.RoomName, epoch uint64, text string) {
	r.directory.SetAgents(ctx, room, epoch, text)
}

// Remove implements agents.Rooms.
func (r agentRooms) Remove(ctx context.Context, room mesh.RoomName, who mesh.Identity) {
	_ = r.directory.Moderate(ctx, room, who, directory.Evict{Reason: directory.ReasonRemoved}) // it may have left meanwhile
}

var _ api.Dispatcher = (*roomsAPI)(nil)

// CreateDispatch implements api.Dispatcher.
func (ra *roomsAPI) CreateDispatch(ctx context.Context, room mesh.RoomName, d dispatch.Dispatch) error {
	if _, ok := ra.ownership.Lookup(room); !ok {
		if ra.cfg.Rooms.NoAutoCreate { // the grant roomAdmin does not create rooms
			if _, open := openRoom(ctx, ra.directory, room); !open {
				return api.ErrNoRoom
			}
		}
		pin, err := ra.pins.withProjectPin(room, "")
		if err == nil {
			_, err = ra.quotas.createRoom(ctx, mesh.Room{Name: room, CreatedAt: time.Now(), Regions: pin})
		}
		if err != nil {
			return apiError(err)
		}
	}
	return agentsError(ra.agents.Dispatch(ctx, room, d))
}

// DeleteDispatch implements api.Dispatcher.
func (ra *roomsAPI) DeleteDispatch(ctx context.Context, room mesh.RoomName, id string) (dispatch.Dispatch, error) {
	if _, ok := ra.ownership.Lookup(room); !ok {
		return dispatch.Dispatch{}, api.ErrNotFound
	}
	d, err := ra.agents.Withdraw(ctx, room, id)
	return d, agentsError(err)
}

// ListDispatches implements api.Dispatcher. A room that is not open has none.
func (ra *roomsAPI) ListDispatches(ctx context.Context, room mesh.RoomName) ([]dispatch.Dispatch, error) {
	if _, ok := ra.ownership.Lookup(room); !ok {
		return nil, nil
	}
	all, err := ra.agents.Dispatches(ctx, room)
	if errors.Is(err, agents.ErrNotFound) {
		return nil, nil
	}
	return all, agentsError(err)
}

func agentsError(err error) error {
	switch {
	case errors.Is(err, agents.ErrNotFound):
		return errors.Join(api.ErrNotFound, err)
	case errors.Is(err, agents.ErrUnavailable):
		return errors.Join(api.ErrUnavailable, err)
	}
	return err
}

// sendAgents sends the agents of a CreateRoom request into a room that was open already, except those that it has.
func (ra *roomsAPI) sendAgents(ctx context.Context, room mesh.Room, asked []dispatch.Dispatch) error {
	has := dispatch.Parse(room.Agents).Dispatches
	for _, d := range asked {
		same := func(o dispatch.Dispatch) bool {
			return o.Agent == d.Agent && o.Metadata == d.Metadata && o.Deployment == d.Deployment
		}
		if slices.ContainsFunc(has, same) {
			continue
		}
		if err := ra.agents.Dispatch(ctx, room.Name, d); err != nil {
			return agentsError(err)
		}
	}
	return nil
}

// observeAgents passes on what happens in the rooms that this node owns.
func observeAgents(a *agents.Agents, e directory.Event) {
	if (e.Type == directory.ParticipantLeft || e.Type == directory.ConnectionAborted) && !e.Superseded {
		a.Left(e.Room.Name, e.Participant.Identity, e.Participant.DisconnectReason)
	} else {
		a.Changed(e.Room.Name)
	}
}
