package calls

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/services/calls/store"
)

// This file brings calls into the history although all their nodes crash. Each node logs the calls that it holds, until their end is stored.
// The next process writes these leftovers to the database, which keeps the latest version of each, and then ends those that no node has in memory.
// A leftover never rings or lets anybody in, because the disk may be stale.

const (
	// A leftover is ended this long after it was written, when the other nodes have written theirs. The call's own node goes first.
	endOwnAfter   = 4 * time.Second
	endOtherAfter = 10 * time.Second

	leftoversAtOnce = 200
)

// recovery takes over the calls of an earlier process, from the WAL and from the file of a restart.
type recovery struct {
	*scope
	recoveryDeps

	uncopied bool // guarded by mu; this disk may have the only copy of a leftover
}

type recoveryDeps struct {
	db       projectDatabase
	board    *board
	policy   *policy
	replicas *replicator
	history  *historyWriter
	quality  *qualityTracker
}

func newRecovery(sc *scope, deps recoveryDeps) *recovery {
	return &recovery{scope: sc, recoveryDeps: deps, uncopied: len(deps.replicas.leftovers) > 0}
}

// adoptLeftoverLocked takes a leftover of another node, unless this one has a later version.
func (rc *recovery) adoptLeftoverLocked(v *version) {
	own := rc.replicas.leftovers[v.ID].version
	if own == nil && len(rc.replicas.leftovers) < maxCalls || own != nil && v.Version > own.Version {
		rc.replicas.leftovers[v.ID] = leftover{version: &version{*rc.policy.withoutErased(&v.Record), v.notes}}
		rc.replicas.logLocked(v.ID)
	}
}

// recoverLocked deals with the leftovers in the background. It needs the deny list for erased users, and a quorum to rule out that calls go on.
func (rc *recovery) recoverLocked() {
	if len(rc.replicas.leftovers) == 0 || !rc.db.Raft().View().CaughtUp {
		return
	}
	rc.checkLocked("leftovers", func(ctx context.Context) {
		staying := rc.replicas.staying()
		rc.mu.Lock()
		if rc.uncopied && len(staying) > 0 {
			rc.uncopied = false
			rc.replicas.copyLeftoversLocked(staying)
		}
		ids := slices.Sorted(maps.Keys(rc.replicas.leftovers))
		rc.mu.Unlock()
		for some := range slices.Chunk(ids, leftoversAtOnce) {
			if !rc.storeLeftovers(ctx, some) {
				return
			}
			var ending []func()
			for _, id := range some {
				ending = append(ending, func() { rc.endLeftover(ctx, id) })
			}
			together(ending...)
		}
	})
}

// storeLeftovers writes leftovers to the database as they are, and reports whether it has them.
func (rc *recovery) storeLeftovers(ctx context.Context, ids []string) bool {
	resume := rc.history.writer.Pause()
	defer resume()
	var batch store.Journal
	rc.mu.Lock()
	for _, id := range ids {
		if l := rc.replicas.leftovers[id]; l.due.IsZero() {
			batch.Calls = append(batch.Calls, rc.policy.withoutErased(&l.Record))
		}
	}
	rc.mu.Unlock()
	if len(batch.Calls) == 0 {
		return true
	}
	if _, err := rc.db.try(ctx, &store.Request{Journal: &batch}); err != nil {
		return false
	}
	rc.mu.Lock()
	defer rc.mu.Unlock()
	for _, r := range batch.Calls {
		after := endOtherAfter
		if r.Node == string(rc.self) {
			after = endOwnAfter
		}
		rc.replicas.leftovers[r.ID] = leftover{rc.replicas.leftovers[r.ID].version, time.Now().Add(after)}
	}
	return true
}

// endLeftover forgets a leftover that is due, once the mesh or the database has all that it says. It ends a call that no node has any more.
func (rc *recovery) endLeftover(ctx context.Context, id string) {
	rc.mu.Lock()
	l := rc.replicas.leftovers[id]
	rc.mu.Unlock()
	if time.Now().Before(l.due) || !rc.cluster.Quorum() || !rc.replicas.find(ctx, id, true) {
		return
	}
	found, err := rc.db.try(ctx, &store.Request{Calls: &store.Query{ID: id}})
	if err != nil {
		return
	}
	rc.mu.Lock()
	defer rc.mu.Unlock()
	own := rc.policy.withoutErased(&rc.replicas.leftovers[id].Record)
	delete(rc.replicas.leftovers, id)
	defer rc.replicas.logLocked(id)
	if e := rc.board.calls[id]; e != nil {
		rc.replicas.reconcileLocked(own, e.version)
		return
	}
	if len(found.Calls) == 0 { // It has expired.
		return
	}
	stored := &found.Calls[0]
	c, changed := call.Reconcile(&own.Call, &stored.Call)
	if head, _ := rc.replicas.head(l.version); !changed && c.State == call.Ended && (head.Final || stored.Revision() != own.Revision()) {
		return // Its webhooks are safe, or another node has ended it.
	}
	before := call.Record{Call: c}
	c.End(call.Failed, call.NodesLost, c.ChangedAt)
	rc.metrics.count(&call.Record{Call: c}, &before)
	rc.replicas.overruleLocked(&c, max(own.Epoch, stored.Epoch), notes{Safe: l.Safe})
}
