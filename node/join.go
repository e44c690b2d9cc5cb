package node

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/http"
	"sync/atomic"

	"github.com/meridian-sfu/meridian/gossip"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/agents"
	"github.com/meridian-sfu/meridian/services/recording"
	"github.com/meridian-sfu/meridian/sfu/directory"
	"github.com/meridian-sfu/meridian/sfu/limits"
	"github.com/meridian-sfu/meridian/sfu/localroom"
	"github.com/meridian-sfu/meridian/sfu/signal"
	"github.com/meridian-sfu/meridian/tenant/quota"
)

// This file has the sequence of admission, for participants of every kind.

// joinStep is a check of a join. The steps run in this order.
type joinStep int

const (
	stepOverload joinStep = iota // first, so that a shed join costs nothing
	stepPin
	stepToken
	stepDrain
	stepCapacity
	stepQuota // before the rate, so that a refused join takes no turn from another project
	stepRate
	stepRoomExists
	stepRecordings
	lastStep = stepRecordings
)

// joinKind says how a participant reaches this node.
type joinKind int

const (
	joinSignalling  joinKind = iota // a WebRTC client
	joinValidation                  // the same as a dry run, which takes nothing
	joinWHIP                        // the offer of a WHIP or WHEP client
	joinWHIPSession                 // its later requests, which end after stepToken
	joinInProcess                   // a caller of participant.Rooms
	joinRecorder                    // this node's recorder
)

// admitter takes participants through the steps of a join. It implements participant.Rooms.
type admitter struct {
	cfg             *Config
	quota           *quota.Quota
	gossip          *gossip.Gossip
	directory       *directory.Directory
	rooms           *localroom.Registry
	agents          *agents.Agents
	handoff         *handoff
	draining        *atomic.Bool
	redirector      *redirector
	access          *accessPolicy
	throttle        *joinThrottle
	quotas          *projectQuotas
	callBridge      *callBridge
	recordingBridge *recordingBridge
	timelines       *timelineStore
}

// joinAttempt is a participant on its way into a room. A protocol may pause between two steps, to resume a session or to read an offer, but cannot
// leave one out. An error is final; it is one of signal.Joiner, or a *signal.HandoffError.
type joinAttempt struct {
	admitter *admitter
	kind     joinKind
	req      signal.JoinRequest

	next         joinStep            // first step not passed yet
	releaseQuota func()              // nil unless stepQuota holds places
	recordings   []recording.Request // started if the join opens the room
}

// enter runs the remaining steps, calls seat to enter the room, and starts the recordings and agents that the token asks for.
func (j *joinAttempt) enter(ctx context.Context, seat func(signal.JoinRequest) error) error {
	a, req := j.admitter, &j.req
	err := j.advance(ctx, lastStep)
	if j.releaseQuota != nil {
		defer j.releaseQuota() // By then the seat holds the places.
	}
	if err != nil {
		return err
	}
	startsRecordings := len(j.recordings) > 0 && !a.directory.Knows(req.Room)
	if err := seat(*req); err != nil {
		return j.refused(err)
	}
	if startsRecordings {
		a.recordingBridge.startConfigured(ctx, req, j.recordings)
	}
	if req.RoomConfig.Agents != "" && req.Claims.Participant == "" { // An SDK that joins again by itself asks for nothing new.
		a.agents.Summon(req.Room, req.RoomConfig.Agents)
	}
	return nil
}

// advance runs the steps that have not passed yet, up to and including last.
func (j *joinAttempt) advance(ctx context.Context, last joinStep) error {
	for ; j.next <= last; j.next++ {
		if j.exempt(j.next) {
			continue
		}
		if err := j.check(ctx, j.next); err != nil {
			return j.refused(err)
		}
	}
	return nil
}

func (j *joinAttempt) exempt(step joinStep) bool {
	switch j.kind {
	case joinRecorder: // Package recording has chosen the node, and applied the pin and the project's limits.
		return true
	case joinWHIPSession:
		return step == stepOverload
	case joinValidation: // A client that resumes has its places.
		return step == stepRate || j.req.Reconnect && (step == stepDrain || step == stepCapacity || step == stepQuota)
	}
	return false
}

func (j *joinAttempt) check(ctx context.Context, step joinStep) (err error) {
	a, req := j.admitter, &j.req
	switch step {
	case stepOverload:
		return a.throttle.passGate(ctx, req)
	case stepPin:
		return a.redirector.keepInside(ctx, req)
	case stepToken:
		return a.access.allowJoin(ctx, req)
	case stepDrain:
		return j.checkDrain(ctx)
	case stepCapacity:
		return j.checkCapacity(ctx)
	case stepQuota:
		return joinRefusal(j.takeQuota(ctx))
	case stepRate:
		return a.throttle.awaitTurn(ctx, *req)
	case stepRoomExists:
		return a.access.refuseUnmade(ctx, req)
	case stepRecordings:
		j.recordings, err = a.recordingBridge.configured(req)
	}
	return err
}

// checkDrain forwards a resume too: its session may be on the node that the client was forwarded to before.
func (j *joinAttempt) checkDrain(ctx context.Context) error {
	if !j.admitter.draining.Load() {
		return nil
	}
	err := j.admitter.redirector.redirect(ctx, j.req)
	if j.kind == joinWHIP && handoffOf(err) == nil {
		return nil // No other node is left: this one serves the client until it stops.
	}
	return err
}

// checkCapacity forwards a client from a full node to one with room. Otherwise it keeps the last places for running calls.
func (j *joinAttempt) checkCapacity(ctx context.Context) error {
	a := j.admitter
	if a.cfg.Limits.Participants == 0 {
		return nil
	}
	here := a.rooms.Attached()
	if !a.cfg.Limits.Full(here) {
		return nil
	}
	if j.kind != joinWHIP && ctx.Value(forwardedKey{}) == nil { // The body of a WHIP request has been read by now.
		var others []mesh.NodeInfo
		for _, e := range a.redirector.targetsFor(j.req) {
			if m, ok := a.gossip.Lookup(e.Node); ok {
				others = append(others, m)
			}
		}
		if id, ok := limits.Spread(others, rand.Float64()); ok { // #nosec G404 -- spreads load
			return &signal.HandoffError{Handler: a.handoff.proxyTo(id)}
		}
	}
	if !a.directory.Knows(j.req.Room) || a.cfg.Limits.Overfull(here) {
		return &signal.RefusedError{Status: http.StatusServiceUnavailable, Text: "this node is full (limits.participants): try again later"}
	}
	return nil
}

func (j *joinAttempt) takeQuota(ctx context.Context) error {
	places := j.admitter.quotas.placesFor(&j.req)
	if j.kind == joinValidation {
		return j.admitter.quota.Check(ctx, places...)
	}
	release, err := j.admitter.quota.Take(ctx, places...)
	if err == nil {
		j.releaseQuota = release
	}
	return err
}

// refused keeps the refusal of a real join as a session, unless its token does not hold. It returns err.
func (j *joinAttempt) refused(err error) error {
	if j.next == stepToken || j.kind == joinValidation || j.kind == joinWHIPSession || j.kind == joinRecorder {
		return err
	}
	return j.admitter.timelines.noteRefusal(&j.req, err)
}

// handoffOf returns the handler with which an error forwards its client to another node, or nil.
func handoffOf(err error) http.Handler {
	if other, ok := errors.AsType[*signal.HandoffError](err); ok {
		return other.Handler
	}
	return nil
}
