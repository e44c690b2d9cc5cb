package node

import (
	"context"
	"errors"
	"net/http"

	"github.com/meridian-sfu/meridian/internal/overload"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/node/limits"
	"github.com/meridian-sfu/meridian/node/signal"
)

// This file decides when a join may start. A newcomer is shed before the node does anything for it. Whoever has got further is served.

// runGate runs admission control until ctx ends.
func (n *Node) runGate(ctx context.Context) error {
	if n.cfg.Host != nil {
		n.gate.Run(ctx, n.emulatedProbe)
		return nil
	}
	poller, err := overload.NewPoller()
	if err != nil {
		return err
	}
	defer poller.Close()
	n.gate.Run(ctx, func() { poller.Probe(); n.calls.Probe() }) // With many cores, rings queue at a mutex.
	return nil
}

// inRunningCall reports whether a join has a token from a call that was accepted, or from an earlier session.
func inRunningCall(req *signal.JoinRequest) bool {
	return req.Claims.User != "" || req.Claims.Participant != ""
}

// passGate waits until the node has time for a join, or refuses it. A resume does not wait.
func (n *Node) passGate(ctx context.Context, req *signal.JoinRequest) error {
	switch {
	case req.Reconnect:
		return nil
	case inRunningCall(req):
		return gateRefusal(n.gate.Continue(ctx, req.Room.Project()))
	}
	return gateRefusal(n.gate.Admit(ctx, req.Room.Project(), overload.Join))
}

func gateRefusal(err error) error {
	if err != nil {
		return &signal.RefusedError{Status: http.StatusServiceUnavailable, Text: "this node is overloaded: try again in a moment"}
	}
	return nil
}

// awaitTurn waits until a client may join by the limits on the rate of joins.
func (n *Node) awaitTurn(ctx context.Context, req signal.JoinRequest) error {
	delay, err := n.joins.Reserve(limits.Who{Address: req.RemoteAddr, Key: req.Claims.APIKey, Room: req.Room, Identity: req.Identity, Running: inRunningCall(&req)})
	if exceeded, ok := errors.AsType[*limits.ExceededError](err); ok {
		return &signal.RefusedError{Status: http.StatusTooManyRequests, Text: exceeded.Error()}
	}
	if delay <= 0 {
		return err
	}
	if err := wait.Sleep(ctx, delay); err != nil {
		return err
	}
	return gateRefusal(n.gate.Continue(ctx, req.Room.Project())) // The limits may allow more than the node can do.
}
