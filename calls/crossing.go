package calls

import (
	"context"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/calls/call"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// This file joins the calls that two users start to each other at once. The nodes of both calls ask the home of the user with the lesser ID, and the
// call that it hears of first stays.

// crossing asks whether the only callee of a new call has started one to its caller.
type crossing struct {
	Call string `json:"call"`
	From string `json:"from"`
	To   string `json:"to"`
}

// confirmStart waits until a new call outlives this node, and the homes of its users have it. It returns the call that stays: that one, or the one
// that its callee has started at the same moment.
func (s *Service) confirmStart(outer context.Context, own *call.Record) *call.Record {
	ctx, cancel := context.WithTimeout(outer, copyTimeout)
	defer cancel()
	callee, single := own.Callee()
	var crossed string
	var arbiter mesh.NodeID
	if single {
		arbiter = s.home(min(callee, own.From))
	}
	copies := slices.DeleteFunc(s.records.Homes(own.ID, 2), func(node mesh.NodeID) bool { return node == s.self })
	together(func() {
		s.records.Await(ctx, withAll(slices.Clip(copies[:min(len(copies), 1)]), s.homesOfUsers(&own.Call)))
		s.previous.sync(ctx, allNodes)
	}, func() {
		if !single {
			return
		}
		if a, err := s.ask(ctx, arbiter, &request{Crossing: &crossing{own.ID, own.From, callee}}); err == nil {
			crossed = a.Crossed
		}
	})
	if crossed != "" {
		s.find(outer, crossed, true)
	}
	return s.yield(own, crossed)
}

// yield ends a call in favour of the one in the other direction, if that stays, and returns the call that stays.
func (s *Service) yield(own *call.Record, crossed string) *call.Record {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.calls[own.ID]
	if e == nil {
		return own
	}
	if callee, ok := e.record.Callee(); ok && e.node() == s.self {
		if other := s.ringFrom(callee, own.From); other != nil && (other.record.ID == crossed || s.previous.stays(other.record, own)) {
			s.changeLocked(e, func(c *changing) { c.End(call.Merged, "", s.Now()) })
			return other.record
		}
	}
	return own
}

// answerCrossing returns the ID of a call in the other direction that was asked about before, and may still ring.
func (s *Service) answerCrossing(c *crossing) (crossed string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r := s.reserved[c.To+"\n"+c.From]; time.Now().Before(r.until) && (s.calls[r.holder] == nil || s.calls[r.holder].record.State == call.Ringing) {
		return r.holder
	}
	s.reserveLocked(c.From+"\n"+c.To, c.Call)
	return ""
}
