package admission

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

// This file decides when a join may start. A newcomer is shed before the node does anything for it. Whoever has got
// further is served.

// ThrottleDeps has what NewThrottle builds on.
type ThrottleDeps struct {
	Calls *calls.Service
	Gate  *overload.Gate
	Joins *limits.Joins
}

// Throttle applies load shedding and rate limits to joins.
type Throttle struct {
	cfg  Config
	deps ThrottleDeps
}

// NewThrottle creates the throttle.
func NewThrottle(cfg Config, deps ThrottleDeps) *Throttle {
	return &Throttle{cfg: cfg, deps: deps}
}

// Run runs admission control until ctx ends.
func (t *Throttle) Run(ctx context.Context) error {
	if t.cfg.Emulated {
		t.deps.Gate.Run(ctx, func() {})
		return nil
	}
	poller, err := overload.NewPoller()
	if err != nil {
		return err
	}
	defer poller.Close()
	t.deps.Gate.Run(ctx, func() { poller.Probe(); t.deps.Calls.Probe() }) // With many cores, rings queue at a mutex.
	return nil
}

// inRunningCall reports whether a join has a token from a call that was accepted, or from an earlier session.
func inRunningCall(req *signal.JoinRequest) bool {
	return req.Claims.User != "" || req.Claims.Participant != ""
}

// passGate waits until the node has time for a join, or refuses it. A resume does not wait.
func (t *Throttle) passGate(ctx context.Context, req *signal.JoinRequest) error {
	switch {
	case req.Reconnect:
		return nil
	case inRunningCall(req):
		return gateRefusal(t.deps.Gate.Continue(ctx, req.Room.Project()))
	}
	return gateRefusal(t.deps.Gate.Admit(ctx, req.Room.Project(), overload.Join))
}

func gateRefusal(err error) error {
	if err != nil {
		return &signal.RefusedError{
			Status: http.StatusServiceUnavailable, Text: "this node is overloaded: try again in a moment",
		}
	}
	return nil
}

// awaitTurn waits until a client may join by the limits on the rate of joins.
func (t *Throttle) awaitTurn(ctx context.Context, req signal.JoinRequest) error {
	delay, err := t.deps.Joins.Reserve(limits.Who{
		Address: req.RemoteAddr, Key: req.Claims.APIKey, Room: req.Room, Identity: req.Identity, Running: inRunningCall(&req),
	})
	if exceeded, ok := errors.AsType[*limits.ExceededError](err); ok {
		return &signal.RefusedError{Status: http.StatusTooManyRequests, Text: exceeded.Error()}
	}
	if delay <= 0 {
		return err
	}
	if err := wait.Sleep(ctx, delay); err != nil {
		return err
	}
	return gateRefusal(t.deps.Gate.Continue(ctx, req.Room.Project())) // The limits may allow more than the node can do.
}
