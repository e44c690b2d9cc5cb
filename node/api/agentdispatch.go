package api

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/livekit/protocol/livekit"

	"github.com/meridian-sfu/meridian/internal/audit"
	"github.com/meridian-sfu/meridian/internal/dispatch"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Dispatcher sends agents into rooms. It is an optional part of Rooms: without it, the methods for agents are unimplemented.
type Dispatcher interface {
	// CreateDispatch opens the room if necessary.
	CreateDispatch(ctx context.Context, room mesh.RoomName, d dispatch.Dispatch) error
	// DeleteDispatch makes the agents of a dispatch leave. It returns the dispatch as it was.
	DeleteDispatch(ctx context.Context, room mesh.RoomName, id string) (dispatch.Dispatch, error)
	ListDispatches(ctx context.Context, room mesh.RoomName) ([]dispatch.Dispatch, error)
}

// agentDispatchService holds the methods of livekit.AgentDispatchService.
var agentDispatchService = map[string]method{
	"CreateDispatch": auditedRPC(audit.AgentSend, auditRoom, isAdmin[*livekit.CreateAgentDispatchRequest], createDispatch),
	"DeleteDispatch": auditedRPC(audit.AgentWithdraw, auditRoom, isAdmin[*livekit.DeleteAgentDispatchRequest], deleteDispatch),
	"ListDispatch":   rpc(isAdmin[*livekit.ListAgentDispatchRequest], listDispatch),
}

func dispatcher(rooms Rooms, in mesh.Project, name string) (Dispatcher, mesh.RoomName, error) {
	d, ok := rooms.(Dispatcher)
	if !ok {
		return nil, "", errUnimplemented
	}
	room, err := in.ParseRoom(name)
	if err != nil {
		return nil, "", invalidArgument(err)
	}
	return d, room, nil
}

func createDispatch(ctx context.Context, rooms Rooms, in mesh.Project, m *livekit.CreateAgentDispatchRequest) (*livekit.AgentDispatch, error) {
	to, room, err := dispatcher(rooms, in, m.GetRoom())
	if err != nil {
		return nil, err
	}
	d, err := dispatch.FromProto(m, time.Now())
	if err != nil {
		return nil, invalidArgument(err)
	}
	if err = to.CreateDispatch(ctx, room, d); err != nil {
		return nil, dispatchError(err)
	}
	return d.Proto(room), nil
}

func deleteDispatch(ctx context.Context, rooms Rooms, in mesh.Project, m *livekit.DeleteAgentDispatchRequest) (*livekit.AgentDispatch, error) {
	to, room, err := dispatcher(rooms, in, m.GetRoom())
	if err != nil {
		return nil, err
	}
	if m.GetDispatchId() == "" {
		return nil, invalidArgument(errors.New("dispatch_id is missing"))
	}
	d, err := to.DeleteDispatch(ctx, room, m.GetDispatchId())
	if err != nil {
		return nil, err
	}
	out := d.Proto(room)
	out.State.DeletedAt = time.Now().UnixNano()
	return out, nil
}

func listDispatch(ctx context.Context, rooms Rooms, in mesh.Project, m *livekit.ListAgentDispatchRequest) (*livekit.ListAgentDispatchResponse, error) {
	to, room, err := dispatcher(rooms, in, m.GetRoom())
	if err != nil {
		return nil, err
	}
	all, err := to.ListDispatches(ctx, room)
	if err != nil {
		return nil, err
	}
	out := new(livekit.ListAgentDispatchResponse)
	for _, d := range all {
		if id := m.GetDispatchId(); id == "" || id == d.ID {
			out.AgentDispatches = append(out.AgentDispatches, d.Proto(room))
		}
	}
	return out, nil
}

// roomAgents returns the agents of a CreateRoom request.
func roomAgents(agents []*livekit.RoomAgentDispatch) (*dispatch.List, error) {
	l, err := dispatch.Closed(agents, time.Now())
	if err != nil {
		return nil, invalidArgument(fmt.Errorf("agents: %w", err))
	}
	if len(l.Dispatches) == 0 {
		return nil, nil //nolint:nilnil // CreateRoom.Agents is nil without agents
	}
	return &l, nil
}

func dispatchError(err error) error {
	if errors.Is(err, dispatch.ErrTooMuch) {
		return twirpError("resource_exhausted", fmt.Sprintf("a room has at most %d dispatches, with %d bytes together: delete one", dispatch.MaxDispatches, dispatch.MaxBytes))
	}
	return err
}

// DescribeRoom returns a room in the form that agents get. It has no numbers of participants.
func DescribeRoom(r mesh.Room) *livekit.Room { return roomProto(RoomInfo{Room: r}) }

// DescribeParticipant returns a participant in the form that agents get.
func DescribeParticipant(p *mesh.Participant) *livekit.ParticipantInfo { return participantProto(p) }
