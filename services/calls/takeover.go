package calls

import (
	"context"

	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/services/calls/store"
)

// This file is the failover of a call to its successor.

// inheritLocked takes over a call whose node is gone.
//
// A node that returns from a long split may have calls that have ended since, and that all others have forgotten. Only
// the database knows of their end, so it is asked first about a call that is old enough.
func (dc *decider) inheritLocked(v *version) {
	switch e := dc.board.calls[v.ID]; {
	case dc.ctx.Err() != nil:
	case v.State == call.Ended:
		dc.publishLocked(e, &call.Record{Call: e.record.Call, Node: string(dc.self), Epoch: v.Epoch + 1})
	case dc.clock.Now().Sub(v.ChangedAt) <= keepEnded:
		dc.changeLocked(e, func(c *changing) { c.Expire(e.guests(), dc.clock.Now()) })
	default:
		dc.checkLocked(v.ID, func(ctx context.Context) { dc.inheritUnlessEnded(ctx, e, v) })
	}
}

func (dc *decider) inheritUnlessEnded(ctx context.Context, e *entry, v *version) {
	found, err := dc.db.try(ctx, &store.Request{Calls: &store.Query{ID: v.ID}})
	dc.mu.Lock()
	defer dc.mu.Unlock()
	switch {
	case dc.replicas.records.Get(v.ID) != v || dc.ctx.Err() != nil:
	case err == nil && len(found.Calls) > 0 && found.Calls[0].State == call.Ended && found.Calls[0].Replaces(&v.Record):
		end := &version{found.Calls[0], notes{Nodes: v.Nodes, Stored: true}}
		for _, m := range end.Milestones() {
			end.Safe = append(end.Safe, m.Name)
		}
		dc.replicas.records.Put(end)
	case dc.replicas.records.Decider(v) == dc.self:
		dc.changeLocked(e, func(c *changing) { c.Expire(e.guests(), dc.clock.Now()) })
	}
}
