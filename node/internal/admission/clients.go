package admission

import (
	"context"
	"errors"
	"net/http"

	"github.com/meridian-sfu/meridian/node/internal/drain"
	"github.com/meridian-sfu/meridian/sfu/localroom"
	"github.com/meridian-sfu/meridian/sfu/signal"
)

// This file takes WebRTC clients through the sequence of admission. One that has a session already leaves the sequence
// early.

var _ signal.Joiner = (*Admitter)(nil)

// Check runs the checks of Join without joining.
func (a *Admitter) Check(ctx context.Context, req signal.JoinRequest) error {
	j := &joinAttempt{admitter: a, kind: joinValidation, req: req}
	if err := j.advance(ctx, lastStep); err != nil {
		return err
	}
	return a.deps.Rooms.Check(ctx, j.req)
}

// Join admits a participant, or finds the session of a client that resumes.
func (a *Admitter) Join(ctx context.Context, req signal.JoinRequest) (s signal.Session, err error) {
	j := &joinAttempt{admitter: a, kind: joinSignalling, req: req}
	defer func() { a.deps.Calls.NoteRefusal(ctx, &j.req, err) }()
	if err := j.advance(ctx, stepToken); err != nil {
		return nil, err
	}
	if s, err := a.resumeSession(ctx, &j.req); s != nil || err != nil {
		return s, err
	}
	if err := a.deps.Redirector.passOnToEdge(ctx, &j.req); err != nil {
		return nil, err
	}
	defer j.unreserve()
	if err := j.advance(ctx, stepCapacity); err != nil {
		return nil, err
	}
	if s, err := a.takeOverSession(ctx, j.req); s != nil || err != nil {
		return s, err
	}
	err = j.enter(ctx, func(req signal.JoinRequest) (err error) {
		s, err = a.deps.Rooms.Join(ctx, req)
		return err
	})
	if err != nil {
		return nil, err // not s, which may hold a nil *Session
	}
	return s, nil
}

// resumeSession returns the client's session on this node, or forwards the client to the edge that it has moved to.
// Otherwise it returns nil.
func (a *Admitter) resumeSession(ctx context.Context, req *signal.JoinRequest) (signal.Session, error) {
	// The node that forwards it has tried that edge in vain.
	if drain.Forwarded(ctx) && req.Claims.Edge != "" && req.Claims.Edge != a.cfg.Node {
		req.Claims = req.Claims.Clone()
		req.Claims.Edge = ""
	}
	if !req.Reconnect {
		return nil, nil
	}
	if s := a.deps.Rooms.Resume(*req); s != nil {
		return s, nil
	}
	return nil, a.deps.Redirector.passOnIfMoved(ctx, *req)
}

// takeOverSession continues the client's session from another node. It returns nil for a new participant.
func (a *Admitter) takeOverSession(ctx context.Context, req signal.JoinRequest) (signal.Session, error) {
	s, err := a.deps.Rooms.TakeOver(ctx, req)
	switch dismissed, ok := errors.AsType[*localroom.DismissedError](err); {
	case ok:
		return signal.ResumeAndDisconnect(dismissed.Reason), nil
	case err != nil:
		return nil, err
	case s != nil:
		return s, nil
	case !req.Reconnect:
		return nil, nil
	// Its former node still has the session, and goes on with it.
	case drain.Forwarded(ctx) && req.Claims.Moves && req.Claims.Edge == a.cfg.Node:
		return nil, &signal.RefusedError{
			Status: http.StatusServiceUnavailable, Text: "this node does not find the participant that was moved to it",
		}
	}
	return signal.RefuseWithLeave(signal.LeaveStateMismatch, signal.ActionReconnect), nil
}
