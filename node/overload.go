package node

import (
	"context"
	"errors"
	"net/http"

	"github.com/meridian-sfu/meridian/internal/overload"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/services/calls"
	"github.com/meridian-sfu/meridian/sfu/limits"
	"github.com/meridian-sfu/meridian/sfu/signal"
)

// This file decides when a join may start. A newcomer is shed before the node does anything for it. Whoever has got further is served.

// joinThrottle applies load shedding and rate limits to joins.
type joinThrottle struct {
	cfg   *Config
	gate  *overload.Gate
	joins *limits.Joins
	calls *calls.Service

	emulatedProbe func() // replaces the probe of admission control on an emulated host, whose work takes no time
}

// run runs admission control until ctx ends.
func (jt *joinThrottle) run(ctx context.Context) error {
	if jt.cfg.Host != nil {
		jt.gate.Run(ctx, jt.emulatedProbe)
		return nil
	}
	poller, err := overload.NewPoller()
	if err != nil {
		return err
	}
	defer poller.Close()
	jt.gate.Run(ctx, func() { poller.Probe(); jt.calls.Probe() }) // With many cores, rings queue at a mutex.
	return nil
}

// inRunningCall reports whether a join has a token from a call that was accepted, or from an earlier session.
func inRunningCall(req *signal.JoinRequest) bool {
	return req.Claims.User != "" || req.Claims.Participant != ""
}

// passGate waits until the node has time for a join, or refuses it. A resume does not wait.
func (jt *joinThrottle) passGate(ctx context.Context, req *signal.JoinRequest) error {
	switch {
	case req.Reconnect:
		return nil
	case inRunningCall(req):
		return gateRefusal(jt.gate.Continue(ctx, req.Room.Project()))
	}
	return gateRefusal(jt.gate.Admit(ctx, req.Room.Project(), overload.Join))
}

func gateRefusal(err error) error {
	if err != nil {
		return &signal.RefusedError{Status: http.StatusServiceUnavailable, Text: "this node is overloaded: try again in a moment"}
	}
	return nil
}

// awaitTurn waits until a client may join by the limits on the rate of joins.
func (jt *joinThrottle) awaitTurn(ctx context.Context, req signal.JoinRequest) error {
	delay, err := jt.joins.Reserve(limits.Who{Address: req.RemoteAddr, Key: req.Claims.APIKey, Room: req.Room, Identity: req.Identity, Running: inRunningCall(&req)})
	if exceeded, ok := errors.AsType[*limits.ExceededError](err); ok {
		return &signal.RefusedError{Status: http.StatusTooManyRequests, Text: exceeded.Error()}
	}
	if delay <= 0 {
		return err
	}
	if err := wait.Sleep(ctx, delay); err != nil {
		return err
	}
	return gateRefusal(jt.gate.Continue(ctx, req.Room.Project())) // The limits may allow more than the node can do.
}
