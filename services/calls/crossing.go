package calls

import (
	"cmp"
	"context"
	"errors"

	"github.com/meridian-sfu/meridian/services/calls/call"
)

// This file joins the calls that two users start to each other at once. The call that reaches the primary of the user
// with the lesser ID first stays. A node that gets the other one replies with the first, so only a node that knows of a
// crossing has to ask that primary.

// crossing asks whether the only callee of a new call has started one to its caller before.
type crossing struct {
	Call string `json:"call"`
	From string `json:"from"`
	To   string `json:"to"`
}

// confirmStart waits until a new call outlives this node, and the shard nodes of its users have it. It returns the call
// that stays: that one, or the one that its callee has started at the same moment.
func (dl *dialer) confirmStart(ctx context.Context, own *call.Record) (*call.Record, error) {
	ctx, cancel := context.WithTimeout(ctx, decideTimeout)
	defer cancel()
	var copied bool
	var refusal error
	together(func() {
		copied = dl.decider.awaitCopy(ctx, own.ID)
		dl.decider.awaitDisk(ctx)
		if refusal = dl.decider.acknowledge(ctx, own); !errors.Is(refusal, errUnlogged) { // Otherwise its webhooks wait for its end.
			dl.webhooks.noteStarted(own.ID)
		}
	}, func() {
		ctx, cancel := context.WithTimeout(ctx, copyTimeout)
		defer cancel()
		dl.replicas.records.Await(ctx, dl.replicas.copiesOf(&own.Call))
	})
	if !copied {
		return nil, errUndecided
	}
	if err := cmp.Or(refusal, dl.decider.mayAcknowledge()); err != nil {
		return nil, err
	}
	return dl.uncross(ctx, own), nil
}

// uncross returns the call that stays.
func (dl *dialer) uncross(ctx context.Context, own *call.Record) *call.Record {
	dl.mu.Lock()
	other := dl.board.opposite(own)
	dl.mu.Unlock()
	if other == nil {
		return own
	}
	ctx, cancel := context.WithTimeout(ctx, copyTimeout)
	defer cancel()
	callee, _ := own.Callee()
	arbiter := dl.primaryOf(min(callee, own.From))
	a, err := dl.messenger.ask(ctx, arbiter, &request{Crossing: &crossing{own.ID, own.From, callee}})
	if err != nil {
		return dl.yield(own, "")
	}
	return dl.yield(own, a.Crossed)
}

// opposite returns the call with which the only callee of a call is ringing its caller, or nil.
func (b *board) opposite(r *call.Record) *entry {
	if callee, ok := r.Callee(); ok {
		return b.ringFrom(callee, r.From)
	}
	return nil
}

// yield ends a call in favour of the one in the other direction, if that stays, and returns the call that stays.
func (dl *dialer) yield(own *call.Record, crossed string) *call.Record {
	dl.mu.Lock()
	defer dl.mu.Unlock()
	e := dl.board.calls[own.ID]
	if e == nil || e.node() != dl.self {
		return own
	}
	if other := dl.board.opposite(e.record); other != nil && other.record.ID == crossed {
		dl.decider.changeLocked(e, func(c *changing) { c.End(call.Merged, "", dl.clock.Now()) })
		return other.record
	}
	return own
}

// answerCrossing returns the ID of a call in the other direction that has come here first, and still rings.
func (dl *dialer) answerCrossing(c *crossing) (crossed string) {
	dl.mu.Lock()
	defer dl.mu.Unlock()
	if own, other := dl.board.calls[c.Call], dl.board.ringFrom(c.To, c.From); other != nil && (own == nil || other.arrival < own.arrival) {
		return other.record.ID
	}
	return ""
}
