package calls

import (
	"cmp"
	"context"
	"errors"

	"github.com/meridian-sfu/meridian/calls/call"
)

// This file joins the calls that two users start to each other at once. The call that reaches the home of the user with the lesser ID first stays.
// A node that gets the other one replies with the first, so only a node that knows of a crossing has to ask that home.

// crossing asks whether the only callee of a new call has started one to its caller before.
type crossing struct {
	Call string `json:"call"`
	From string `json:"from"`
	To   string `json:"to"`
}

// confirmStart waits until a new call outlives this node, and the homes of its users have it. It returns the call that stays: that one, or the one
// that its callee has started at the same moment.
func (s *Service) confirmStart(ctx context.Context, own *call.Record) (*call.Record, error) {
	ctx, cancel := context.WithTimeout(ctx, decideTimeout)
	defer cancel()
	var copied bool
	var refusal error
	together(func() {
		copied = s.awaitCopy(ctx, own.ID)
		s.awaitDisk(ctx)
		if refusal = s.acknowledge(ctx, own); !errors.Is(refusal, errUnlogged) { // Otherwise its webhooks wait for its end.
			s.noteStarted(own.ID)
		}
	}, func() {
		ctx, cancel := context.WithTimeout(ctx, copyTimeout)
		defer cancel()
		s.records.Await(ctx, s.copiesOf(&own.Call))
	})
	if !copied {
		return nil, errUndecided
	}
	if err := cmp.Or(refusal, s.mayAcknowledge()); err != nil {
		return nil, err
	}
	return s.uncross(ctx, own), nil
}

// uncross returns the call that stays.
func (s *Service) uncross(ctx context.Context, own *call.Record) *call.Record {
	s.mu.Lock()
	other := s.opposite(own)
	s.mu.Unlock()
	if other == nil {
		return own
	}
	ctx, cancel := context.WithTimeout(ctx, copyTimeout)
	defer cancel()
	callee, _ := own.Callee()
	a, err := s.ask(ctx, s.home(min(callee, own.From)), &request{Crossing: &crossing{own.ID, own.From, callee}})
	if err != nil {
		return s.yield(own, "")
	}
	return s.yield(own, a.Crossed)
}

// opposite returns the call with which the only callee of a call is ringing its caller, or nil.
func (b *board) opposite(r *call.Record) *entry {
	if callee, ok := r.Callee(); ok {
		return b.ringFrom(callee, r.From)
	}
	return nil
}

// yield ends a call in favour of the one in the other direction, if that stays, and returns the call that stays.
func (s *Service) yield(own *call.Record, crossed string) *call.Record {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.calls[own.ID]
	if e == nil || e.node() != s.self {
		return own
	}
	if other := s.opposite(e.record); other != nil && other.record.ID == crossed {
		s.changeLocked(e, func(c *changing) { c.End(call.Merged, "", s.clock.Now()) })
		return other.record
	}
	return own
}

// answerCrossing returns the ID of a call in the other direction that has come here first, and still rings.
func (s *Service) answerCrossing(c *crossing) (crossed string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if own, other := s.calls[c.Call], s.ringFrom(c.To, c.From); other != nil && (own == nil || other.arrival < own.arrival) {
		return other.record.ID
	}
	return ""
}
