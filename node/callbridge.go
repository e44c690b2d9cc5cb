package node

import (
	"context"
	"errors"
	"net/http"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/services/calls"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/sfu/directory"
	"github.com/meridian-sfu/meridian/sfu/localroom"
	"github.com/meridian-sfu/meridian/sfu/signal"
)

// reasonClientInitiated is LiveKit's DisconnectReason of a client that said it leaves.
const reasonClientInitiated = 1

// callBridge passes events and commands between rooms and the calls of their projects.
type callBridge struct {
	directory *directory.Directory
	calls     *calls.Service
}

func (cb *callBridge) ownedRoomNames() (names []mesh.RoomName) {
	for _, r := range cb.directory.Rooms() {
		if r.Role != directory.RoleEdge {
			names = append(names, r.Room.Name)
		}
	}
	return append(names, cb.directory.Orphans()...)
}

// observe passes on who comes and goes in the rooms that this node owns.
func (cb *callBridge) observe(e directory.Event) {
	if of := cb.calls.Of(e.Room.Name.Project()); of != nil && !e.Superseded && (e.Type == directory.ParticipantJoined || e.Type == directory.ParticipantLeft) {
		came := e.Type == directory.ParticipantJoined
		of.RoomChanged(e.Room.Name.Local(), string(e.Participant.Identity), came, !came && e.Participant.DisconnectReason == reasonClientInitiated)
	}
}

// measured passes on what was measured of a participant who is a user.
func (cb *callBridge) measured(room mesh.RoomName, p *mesh.Participant, m localroom.Measurement) {
	if of, user := cb.calls.Of(room.Project()), p.Attributes[mesh.UserAttribute]; of != nil && user != "" && !p.Permission.Hidden {
		of.Measured(room.Local(), user, calls.Sample{Loss: m.Loss, Jitter: m.Jitter, Delay: m.Delay, Froze: m.Froze, Network: m.Network, Session: p.ID})
	}
}

// noteEvent passes on an event of a participant who is a user.
func (cb *callBridge) noteEvent(room mesh.RoomName, p *mesh.Participant, e session.Event) {
	if of, user := cb.calls.Of(room.Project()), p.Attributes[mesh.UserAttribute]; of != nil && user != "" && (!p.Permission.Hidden || e.Kind == session.Ended) {
		of.Noted(room.Local(), user, p.ID, e)
	}
}

// noteRefusal passes on that a join has failed with a refusal. A client whose resume is refused joins anew.
func (cb *callBridge) noteRefusal(ctx context.Context, req *signal.JoinRequest, err error) {
	switch refused, ok := errors.AsType[*signal.RefusedError](err); {
	case !ok || req.Reconnect:
	case refused.Status == http.StatusTooManyRequests:
		cb.calls.Refused(ctx, req.Claims, call.LimitReached)
	default:
		cb.calls.Refused(ctx, req.Claims, call.JoinRefused)
	}
}

// remove is calls.Service.Remove for a room of any project.
func (cb *callBridge) remove(ctx context.Context, room mesh.RoomName, id mesh.Identity) ([]mesh.Identity, error) {
	if of := cb.calls.Of(room.Project()); of != nil {
		return of.Remove(ctx, room.Local(), id)
	}
	return nil, nil
}

// recorderChanged is calls.Service.RecorderChanged for a room of any project.
func (cb *callBridge) recorderChanged(room mesh.RoomName) {
	if of := cb.calls.Of(room.Project()); of != nil {
		of.RecorderChanged(room.Local())
	}
}

// hasKeys is calls.Service.HasKeys for a room of any project.
func (cb *callBridge) hasKeys(ctx context.Context, room mesh.RoomName) bool {
	of := cb.calls.Of(room.Project())
	return of != nil && of.HasKeys(ctx, room.Local())
}
