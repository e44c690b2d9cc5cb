package calls

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/services/calls/call"
)

// This file decides whether a start, an answer or an end is acknowledged: it has to outlive this node, and a crash of all nodes.

// logQuery asks whether a node has a version of a call on its disk.
type logQuery struct {
	Call    string `json:"call"`
	Version uint32 `json:"version"`
}

// awaitCopy waits until another node has what this one has decided of a call, or no other is live. It reports false if ctx ends first.
func (dc *decider) awaitCopy(ctx context.Context, id string) bool {
	for !dc.replicas.records.Confirm(ctx, id) {
		if !wait.For(ctx, decideRetry) { // The holders that are gone are replaced meanwhile.
			return false
		}
	}
	return true
}

// awaitDisk waits until this node's log has all calls. A slow disk stops no call, because other nodes log it too.
func (dc *decider) awaitDisk(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, copyTimeout)
	defer cancel()
	_ = dc.wal.Flush(ctx) // writeWAL logs the error.
}

// mayAcknowledge returns the refusal for a change that is known in advance not to last.
func (dc *decider) mayAcknowledge() error {
	switch {
	case dc.isolated():
		return errIsolated
	case dc.wal.Err() != nil && len(dc.cluster.Live()) == 1:
		return errUnlogged
	}
	return nil
}

// acknowledge returns the refusal for a change that has acted, but may not last. It is called after awaitDisk.
func (dc *decider) acknowledge(ctx context.Context, r *call.Record) error {
	if err := dc.mayAcknowledge(); err != nil || dc.wal.Err() == nil {
		return err
	}
	dc.replicas.awaitHolders(ctx, r.ID)
	dc.mu.Lock()
	nodes := slices.Concat(dc.replicas.records.Holders(r.ID), dc.replicas.copiesOf(&r.Call), []mesh.NodeID{mesh.NodeID(r.Node)})
	dc.mu.Unlock()
	slices.Sort(nodes)

	ctx, cancel := context.WithTimeout(ctx, copyTimeout)
	defer cancel()
	var logged atomic.Bool
	var asking []func()
	for _, node := range slices.Compact(nodes) {
		asking = append(asking, func() {
			if a, err := dc.messenger.ask(ctx, node, &request{Logged: &logQuery{r.ID, r.Version}}); err == nil && !a.Unlogged {
				logged.Store(true)
				cancel()
			}
		})
	}
	if together(asking...); !logged.Load() {
		return errUnlogged
	}
	return nil
}

// acknowledged returns a call, or the refusal of acknowledge.
func (dc *decider) acknowledged(ctx context.Context, r *call.Record) (*call.Call, error) {
	if err := dc.acknowledge(ctx, r); err != nil {
		return nil, err
	}
	return &r.Call, nil
}

// hasLogged answers a logQuery.
func (dc *decider) hasLogged(ctx context.Context, q *logQuery) bool {
	dc.mu.Lock()
	e := dc.board.calls[q.Call]
	has := e != nil && e.version != nil && e.version.Version >= q.Version
	dc.mu.Unlock()
	return has && dc.wal.Flush(ctx) == nil
}
