package node

import (
	"context"
	"errors"
	"net/http"

	"github.com/meridian-sfu/meridian/sfu/localroom"
	"github.com/meridian-sfu/meridian/sfu/signal"
)

// This file takes WebRTC clients through the sequence of admission. One that has a session already leaves the sequence early.

var _ signal.Joiner = (*Node)(nil)

// Check runs the checks of Join without joining.
func (n *Node) Check(ctx context.Context, req signal.JoinRequest) error {
	return n.admitter.validateClient(ctx, req)
}

// Join admits a participant, or finds the session of a client that resumes.
func (n *Node) Join(ctx context.Context, req signal.JoinRequest) (signal.Session, error) {
	return n.admitter.joinClient(ctx, req)
}

func (a *admitter) validateClient(ctx context.Context, req signal.JoinRequest) error {
	j := &joinAttempt{admitter: a, kind: joinValidation, req: req}
	if err := j.advance(ctx, lastStep); err != nil {
		return err
	}
	return a.rooms.Check(ctx, j.req)
}

func (a *admitter) joinClient(ctx context.Context, req signal.JoinRequest) (s signal.Session, err error) {
	j := &joinAttempt{admitter: a, kind: joinSignalling, req: req}
	defer func() { a.callBridge.noteRefusal(ctx, &j.req, err) }()
	if err := j.advance(ctx, stepToken); err != nil {
		return nil, err
	}
	if s, err := a.resumeSession(ctx, &j.req); s != nil || err != nil {
		return s, err
	}
	if err := j.advance(ctx, stepCapacity); err != nil {
		return nil, err
	}
	if s, err := a.takeOverSession(ctx, j.req); s != nil || err != nil {
		return s, err
	}
	err = j.enter(ctx, func(req signal.JoinRequest) (err error) {
		s, err = a.rooms.Join(ctx, req)
		return err
	})
	if err != nil {
		return nil, err // not s, which may hold a nil *Session
	}
	return s, nil
}

// resumeSession returns the client's session on this node, or forwards the client to the edge that it has moved to. Otherwise it returns nil.
func (a *admitter) resumeSession(ctx context.Context, req *signal.JoinRequest) (signal.Session, error) {
	if ctx.Value(forwardedKey{}) != nil && req.Claims.Edge != "" && req.Claims.Edge != a.cfg.ID { // The node that forwards it has tried that edge in vain.
		req.Claims = req.Claims.Clone()
		req.Claims.Edge = ""
	}
	if !req.Reconnect {
		return nil, nil
	}
	if s := a.rooms.Resume(*req); s != nil {
		return s, nil
	}
	return nil, a.redirector.passOnIfMoved(ctx, *req)
}

// takeOverSession continues the client's session from another node. It returns nil for a new participant.
func (a *admitter) takeOverSession(ctx context.Context, req signal.JoinRequest) (signal.Session, error) {
	s, err := a.rooms.TakeOver(ctx, req)
	switch dismissed, ok := errors.AsType[*localroom.DismissedError](err); {
	case ok:
		return signal.ResumeAndDisconnect(dismissed.Reason), nil
	case err != nil:
		return nil, err
	case s != nil:
		return s, nil
	case !req.Reconnect:
		return nil, nil
	case ctx.Value(forwardedKey{}) != nil && req.Claims.Moves && req.Claims.Edge == a.cfg.ID: // Its former node still has the session, and goes on with it.
		return nil, &signal.RefusedError{Status: http.StatusServiceUnavailable, Text: "this node does not find the participant that was moved to it"}
	}
	return signal.RefuseWithLeave(signal.LeaveStateMismatch, signal.ActionReconnect), nil
}
