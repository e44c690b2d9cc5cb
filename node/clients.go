package node

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/http"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/limits"
	"github.com/meridian-sfu/meridian/node/localroom"
	"github.com/meridian-sfu/meridian/node/signal"
)

// This file admits clients to this node. While the node drains or is full, or if it is outside their room's regions, it forwards them to another node.

var _ signal.Joiner = (*Node)(nil)

// Check runs the checks of Join without joining.
func (n *Node) Check(ctx context.Context, req signal.JoinRequest) error {
	if err := n.passGate(ctx, &req); err != nil {
		return err
	}
	if err := n.keepInside(ctx, &req); err != nil {
		return err
	}
	if err := n.allowJoin(ctx, req); err != nil {
		return err
	}
	if n.drain.active.Load() && !req.Reconnect {
		return n.redirect(ctx, req)
	}
	if err := n.passOnIfFull(ctx, req); err != nil && !req.Reconnect {
		return err
	}
	if _, err := n.configuredRecordings(&req); err != nil {
		return err
	}
	if err := n.refuseUnmade(ctx, &req); err != nil {
		return err
	}
	if !req.Reconnect {
		if err := n.quota.Check(ctx, n.placesFor(&req)...); err != nil {
			return joinRefusal(err)
		}
	}
	return n.rooms.Check(ctx, req)
}

// Join admits a participant, or finds the session of a client that resumes.
func (n *Node) Join(ctx context.Context, req signal.JoinRequest) (_ signal.Session, err error) {
	defer func() { n.noteRefusalInCall(ctx, &req, err) }()
	if err := n.passGate(ctx, &req); err != nil {
		return nil, n.noteRefusal(&req, err)
	}
	if err := n.keepInside(ctx, &req); err != nil {
		return nil, n.noteRefusal(&req, err)
	}
	if err := n.allowJoin(ctx, req); err != nil {
		return nil, err
	}
	forwarded := ctx.Value(forwardedKey{}) != nil
	if forwarded && req.Claims.Edge != "" && req.Claims.Edge != n.cfg.ID { // The node that forwards it has tried that edge in vain.
		req.Claims = req.Claims.Clone()
		req.Claims.Edge = ""
	}
	if req.Reconnect {
		if s := n.rooms.Resume(req); s != nil {
			return s, nil
		}
		if err := n.passOnIfMoved(ctx, req); err != nil {
			return nil, err
		}
	}
	if n.drain.active.Load() { // a resume too: the session may be on the node this client was forwarded to
		return nil, n.noteRefusal(&req, n.redirect(ctx, req))
	}
	if err := n.passOnIfFull(ctx, req); err != nil {
		return nil, n.noteRefusal(&req, err)
	}
	if s, err := n.rooms.TakeOver(ctx, req); err != nil {
		if dismissed, ok := errors.AsType[*localroom.DismissedError](err); ok {
			return signal.ResumeAndDisconnect(dismissed.Reason), nil
		}
		return nil, err
	} else if s != nil {
		return s, nil
	}
	if req.Reconnect && forwarded && req.Claims.Moves && req.Claims.Edge == n.cfg.ID { // Its former node still has the session, and goes on with it.
		return nil, &signal.RefusedError{Status: http.StatusServiceUnavailable, Text: "this node does not find the participant that was moved to it"}
	}
	if req.Reconnect {
		return signal.RefuseWithLeave(signal.LeaveStateMismatch, signal.ActionReconnect), nil
	}
	var s *localroom.Session
	err = n.admit(ctx, &req, func() (err error) {
		s, err = n.rooms.Join(ctx, req)
		return err
	})
	if err != nil {
		return nil, err // not s: a nil *Session in the interface would not be nil
	}
	return s, nil
}

// passOnIfFull returns the error by which a client is forwarded to a node with room, or refused. It returns nil if this node takes the client.
func (n *Node) passOnIfFull(ctx context.Context, req signal.JoinRequest) error {
	if n.cfg.Limits.Participants == 0 || !n.cfg.Limits.Full(n.rooms.Attached()) {
		return nil
	}
	var others []mesh.NodeInfo
	for _, e := range n.targetsFor(req) {
		if m, ok := n.gossip.Lookup(e.Node); ok {
			others = append(others, m)
		}
	}
	if id, ok := limits.Spread(others, rand.Float64()); ok && ctx.Value(forwardedKey{}) == nil { // #nosec G404 -- spreads load
		return &signal.HandoffError{Handler: n.handoff.proxyTo(id)}
	}
	return n.refuseIfFull(req)
}

// refuseIfFull keeps the last places of a full node for running calls.
func (n *Node) refuseIfFull(req signal.JoinRequest) error {
	if here := n.rooms.Attached(); n.cfg.Limits.Full(here) && !n.directory.Knows(req.Room) || n.cfg.Limits.Overfull(here) {
		return &signal.RefusedError{Status: http.StatusServiceUnavailable, Text: "this node is full (limits.participants): try again later"}
	}
	return nil
}
