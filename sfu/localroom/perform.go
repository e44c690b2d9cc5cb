package localroom

import (
	"context"
	"errors"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/directory"
	"github.com/meridian-sfu/meridian/sfu/signal"
)

// This file executes tasks of the server API that have a result.

var _ directory.Performer = (*Registry)(nil)

// Perform implements directory.Performer.
func (g *Registry) Perform(ctx context.Context, room mesh.RoomName, id mesh.ParticipantID, t directory.Task) (directory.Outcome, bool) {
	r := g.Find(room)
	var s *seat
	if r == nil || !r.call(func() { s = r.seats[id] }) || s == nil {
		return directory.Outcome{}, false
	}
	if s.fixed != "" {
		return refusedTask(s.fixed), true
	}
	switch t := t.(type) {
	case directory.Call:
		return r.callClient(ctx, id, t)
	case directory.Move:
		return r.sendToRoom(id, t.To)
	case directory.Forward:
		return r.forward(ctx, id, t.To)
	case directory.Change:
		return s.changeIfValid(t)
	}
	return directory.Outcome{}, false
}

// changeIfValid makes all of a change of the server API, or none of it.
func (s *seat) changeIfValid(c directory.Change) (out directory.Outcome, here bool) {
	s.room.call(func() {
		if here = !s.ended; !here {
			return
		}
		if err := s.checkRecord(func(p *mesh.Participant) { setProfile(p, c) }); err != nil {
			out = refusedTask(err.Error())
			return
		}
		s.change(c)
	})
	return out, here
}

// refusedTask returns the outcome of a task that is not possible.
func refusedTask(why string) directory.Outcome { return directory.Outcome{Problem: 1, Text: why} }

const (
	// ackTimeout is how long a client may take to confirm that it got a call. Current SDKs wait as long for each other.
	ackTimeout = 7 * time.Second
	maxCalls   = 1000 // to one client at a time
)

// callClient calls a method that a client has registered, and waits for the answer.
func (r *Room) callClient(ctx context.Context, id mesh.ParticipantID, c directory.Call) (out directory.Outcome, here bool) {
	callID := mesh.NewID("RPC_")
	answers := make(chan signal.RPCAnswer, 2) // the confirmation and the answer
	var (
		s    *Session
		done <-chan struct{}
		err  error
	)
	r.call(func() {
		if s = r.sessions[id]; s == nil {
			return
		}
		var request []byte
		switch request, err = signal.RPCRequest(callID, c.Method, c.Payload, c.Timeout); {
		case err != nil:
		case s.endpoint == nil || len(s.messages.calls) >= maxCalls:
			err = errors.New("localroom: the client is not connected yet, or has too many calls")
		default:
			done, err = s.endpoint.Done(), s.endpoint.SendData(true, request)
		}
		if err == nil {
			if s.messages.calls == nil {
				s.messages.calls = map[string]chan<- signal.RPCAnswer{}
			}
			s.messages.calls[callID] = answers
		}
	})
	if s == nil || err != nil { // only clients take calls
		return failedCall(signal.ErrRPCSendFailed), true
	}
	defer r.post(func() { delete(s.messages.calls, callID) })
	ack, response := time.NewTimer(min(ackTimeout, c.Timeout)), time.NewTimer(c.Timeout)
	defer ack.Stop()
	defer response.Stop()
	for {
		select {
		case a := <-answers:
			switch {
			case a.Ack:
				ack.Stop()
			case a.Err != nil:
				return failedCall(a.Err), true
			default:
				return directory.Outcome{Payload: a.Payload}, true
			}
		case <-ack.C:
			return failedCall(signal.ErrRPCConnectionTimeout), true
		case <-response.C:
			return failedCall(signal.ErrRPCResponseTimeout), true
		case <-done:
			return failedCall(signal.ErrRPCDisconnected), true
		case <-ctx.Done(): // the caller does not wait any more
			return failedCall(signal.ErrRPCResponseTimeout), true
		}
	}
}

func failedCall(e *signal.RPCError) directory.Outcome {
	return directory.Outcome{Problem: max(1, e.Code), Text: e.Message}
}

// answerCall passes a client's answer to the call that waits for it. It returns false if the message is something else.
func (s *Session) answerCall(payload []byte) bool {
	if len(s.messages.calls) == 0 {
		return false
	}
	a, ok := signal.ParseRPCAnswer(payload)
	waiting := s.messages.calls[a.ID]
	if !ok || waiting == nil {
		return false
	}
	select {
	case waiting <- a:
	default: // the client answered more than once
	}
	return true
}
