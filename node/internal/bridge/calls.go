package bridge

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

// Calls passes what happens in rooms to the calls of their projects.
type Calls struct {
	calls *calls.Service
}

// NewCalls creates the bridge.
func NewCalls(service *calls.Service) *Calls {
	return &Calls{calls: service}
}

// Observe passes on who comes and goes in the rooms that this node owns.
func (c *Calls) Observe(e directory.Event) {
	if of := c.calls.Of(e.Room.Name.Project()); of != nil && !e.Superseded &&
		(e.Type == directory.ParticipantJoined || e.Type == directory.ParticipantLeft) {
		came := e.Type == directory.ParticipantJoined
		hungUp := !came && e.Participant.DisconnectReason == reasonClientInitiated
		of.RoomChanged(e.Room.Name.Local(), string(e.Participant.Identity), came, hungUp)
	}
}

// Measured passes on what was measured of a participant who is a user.
func (c *Calls) Measured(room mesh.RoomName, p *mesh.Participant, m localroom.Measurement) {
	if of, user := c.calls.Of(room.Project()), p.Attributes[mesh.UserAttribute]; of != nil && user != "" &&
		!p.Permission.Hidden {
		of.Measured(room.Local(), user, calls.Sample{
			Loss: m.Loss, Jitter: m.Jitter, Delay: m.Delay, Froze: m.Froze, Network: m.Network, Session: p.ID,
		})
	}
}

// NoteEvent passes on an event of a participant who is a user.
func (c *Calls) NoteEvent(room mesh.RoomName, p *mesh.Participant, e session.Event) {
	if of, user := c.calls.Of(room.Project()), p.Attributes[mesh.UserAttribute]; of != nil && user != "" &&
		(!p.Permission.Hidden || e.Kind == session.Ended) {
		of.Noted(room.Local(), user, p.ID, e)
	}
}

// NoteRefusal passes on that a join has failed with a refusal. A client whose resume is refused joins anew.
func (c *Calls) NoteRefusal(ctx context.Context, req *signal.JoinRequest, err error) {
	switch refused, ok := errors.AsType[*signal.RefusedError](err); {
	case !ok || req.Reconnect:
	case refused.Status == http.StatusTooManyRequests:
		c.calls.Refused(ctx, req.Claims, call.LimitReached)
	default:
		c.calls.Refused(ctx, req.Claims, call.JoinRefused)
	}
}

// Remove is calls.Service.Remove for a room of any project.
func (c *Calls) Remove(ctx context.Context, room mesh.RoomName, id mesh.Identity) ([]mesh.Identity, error) {
	if of := c.calls.Of(room.Project()); of != nil {
		return of.Remove(ctx, room.Local(), id)
	}
	return nil, nil
}

// recorderChanged is calls.Service.RecorderChanged for a room of any project.
func (c *Calls) recorderChanged(room mesh.RoomName) {
	if of := c.calls.Of(room.Project()); of != nil {
		of.RecorderChanged(room.Local())
	}
}

// hasKeys is calls.Service.HasKeys for a room of any project.
func (c *Calls) hasKeys(ctx context.Context, room mesh.RoomName) bool {
	of := c.calls.Of(room.Project())
	return of != nil && of.HasKeys(ctx, room.Local())
}
