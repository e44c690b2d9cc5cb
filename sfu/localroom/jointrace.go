package localroom

import (
	"errors"
	"time"

	"github.com/meridian-sfu/meridian/internal/trace"
	"github.com/meridian-sfu/meridian/sfu"
)

// This file traces joins (docs/runbook/trace-a-join.md). To keep tracing out of the packet path, the time of the first media packet is
// found by polling the endpoint's counters, and only for clients whose join is traced.

// joinPhase is a phase of a join.
type joinPhase int

const (
	joinEntering    joinPhase = iota // until the JoinResponse is sent
	joinNegotiating                  // until the first SDP answer
	joinConnecting                   // until ICE and DTLS have connected
	joinConnected
)

const (
	firstMediaPoll  = 10 * time.Millisecond // first polling interval; each is 5 % longer than the previous one
	firstMediaLimit = 30 * time.Second      // for clients that do not both send and receive media
)

var errLeftJoining = errors.New("localroom: the client left before it was connected")

// joinTrace traces a client until it is connected. It is owned by the room's goroutine. A nil *joinTrace traces nothing.
type joinTrace struct {
	join  *trace.Span // the whole join; usually ended before the later phases
	span  *trace.Span // the current phase
	phase joinPhase
}

func newJoinTrace(join, entering *trace.Span) *joinTrace {
	if join == nil {
		return nil
	}
	return &joinTrace{join: join, span: entering}
}

// entered ends the first phase, which began before the session existed.
func (j *joinTrace) entered() {
	if j != nil {
		j.span.End(nil)
	}
}

// reach ends the current phase and begins p. It ignores phases that were reached before, because a client may renegotiate at any time.
func (j *joinTrace) reach(p joinPhase) {
	if j == nil || p <= j.phase {
		return
	}
	j.span.End(nil)
	j.phase, j.span = p, nil
	switch p {
	case joinNegotiating:
		j.span = j.join.Child("negotiate")
	case joinConnecting:
		j.span = j.join.Child("connect")
	case joinEntering, joinConnected:
	}
}

// end is called when the session ends.
func (j *joinTrace) end() {
	if j != nil && j.phase < joinConnected {
		j.span.End(errLeftJoining)
	}
}

// traceFirstMedia traces a connected client until the first media packets are received from it and sent to it.
func (s *Session) traceFirstMedia() {
	if s.joinTrace == nil || s.joinTrace.phase == joinConnected {
		return
	}
	s.joinTrace.reach(joinConnected)
	in, out, endpoint := s.joinTrace.join.Child("media.in"), s.joinTrace.join.Child("media.out"), s.endpoint
	s.room.rooms.wg.Go(func() {
		end := time.Now().Add(firstMediaLimit)
		for pause := firstMediaPoll; (in != nil || out != nil) && time.Now().Before(end); pause += pause / 20 {
			select {
			case <-endpoint.Done():
				return
			case <-time.After(pause):
			}
			received, sent := firstMedia(endpoint.Stats())
			if received {
				in.End(nil)
				in = nil
			}
			if sent {
				out.End(nil)
				out = nil
			}
		}
	})
}

func firstMedia(s sfu.EndpointStats) (received, sent bool) {
	for _, p := range s.Published {
		received = received || p.Packets > 0
	}
	for _, sub := range s.Subscriptions {
		sent = sent || sub.Packets > 0
	}
	return received, sent
}
