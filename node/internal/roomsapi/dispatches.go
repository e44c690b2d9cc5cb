package roomsapi

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/dispatch"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/node/internal/admission"
	"github.com/meridian-sfu/meridian/services/agents"
)

var _ api.Dispatcher = (*Rooms)(nil)

// CreateDispatch implements api.Dispatcher.
func (ra *Rooms) CreateDispatch(ctx context.Context, room mesh.RoomName, d dispatch.Dispatch) error {
	if _, ok := ra.deps.Raft.Lookup(room); !ok {
		if ra.cfg.NoAutoCreate { // the grant roomAdmin does not create rooms
			if _, open := admission.OpenRoom(ctx, ra.deps.Directory, room); !open {
				return api.ErrNoRoom
			}
		}
		pin, err := ra.deps.Pins.WithProjectPin(room, "")
		if err == nil {
			_, err = ra.deps.Quotas.CreateRoom(ctx, mesh.Room{Name: room, CreatedAt: time.Now(), Regions: pin})
		}
		if err != nil {
			return apiError(err)
		}
	}
	return agentsError(ra.deps.Agents.Dispatch(ctx, room, d))
}

// DeleteDispatch implements api.Dispatcher.
func (ra *Rooms) DeleteDispatch(ctx context.Context, room mesh.RoomName, id string) (dispatch.Dispatch, error) {
	if _, ok := ra.deps.Raft.Lookup(room); !ok {
		return dispatch.Dispatch{}, api.ErrNotFound
	}
	d, err := ra.deps.Agents.Withdraw(ctx, room, id)
	return d, agentsError(err)
}

// ListDispatches implements api.Dispatcher. A room that is not open has none.
func (ra *Rooms) ListDispatches(ctx context.Context, room mesh.RoomName) ([]dispatch.Dispatch, error) {
	if _, ok := ra.deps.Raft.Lookup(room); !ok {
		return nil, nil
	}
	all, err := ra.deps.Agents.Dispatches(ctx, room)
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
func (ra *Rooms) sendAgents(ctx context.Context, room mesh.Room, asked []dispatch.Dispatch) error {
	has := dispatch.Parse(room.Agents).Dispatches
	for _, d := range asked {
		same := func(o dispatch.Dispatch) bool {
			return o.Agent == d.Agent && o.Metadata == d.Metadata && o.Deployment == d.Deployment
		}
		if slices.ContainsFunc(has, same) {
			continue
		}
		if err := ra.deps.Agents.Dispatch(ctx, room.Name, d); err != nil {
			return agentsError(err)
		}
	}
	return nil
}
