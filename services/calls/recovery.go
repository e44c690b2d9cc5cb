package calls

import (
	"context"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/logonce"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/services/calls/internal/wal"
	"github.com/meridian-sfu/meridian/services/calls/store"
)

// This file brings calls into the history although all their nodes crash. Each node logs the calls that it holds, until their end is stored.
// The next process writes these leftovers to the database, which keeps the latest version of each, and then ends those that no node has in memory.
// A leftover never rings or lets anybody in, because the disk may be stale.

const (
	pendingFile = "pending.jsonl"
	// A leftover is ended this long after it was written, when the other nodes have written theirs. The call's own node goes first.
	endOwnAfter   = 4 * time.Second
	endOtherAfter = 10 * time.Second

	leftoversAtOnce = 200
)

// recovery writes calls to the write-ahead log, and takes over those of an earlier process.
type recovery struct {
	*tenant
	board    *board
	journal  *journal
	policy   *policy
	quality  *qualityTracker
	replicas *replicator

	leftovers map[string]leftover // guarded by mu; by the ID of the call
	uncopied  bool                // guarded by mu; this disk may have the only copy of a leftover
}

// leftover is a call from the log of an earlier process.
type leftover struct {
	*version
	due time.Time // when it is ended; zero until the database has it
}

func (ps *projectSet) openPending() *wal.Log[version] {
	log, err := wal.Open(filepath.Join(ps.root.deps.Dir, pendingFile), func(v *version, b []byte) []byte {
		kept := version{call.Record{Call: *v.WithoutKeys(), Node: v.Node, Epoch: v.Epoch}, notes{Safe: v.Safe}}
		return kept.AppendJSON(b)
	})
	if err != nil {
		ps.root.log.Error("calls from before the restart not read: those that no other node has are missing from the history", "err", err)
	}
	return log
}

func (ps *projectSet) writePending(ctx context.Context) {
	var logged logonce.Problems
	ps.pending.Run(ctx, func(err error) {
		if err != nil && logged.IsNew(pendingFile) {
			ps.root.log.Warn("calls not written to this node's disk: a crash of all nodes may cost their history", "err", err)
		}
	})
}

func pendingKey(p mesh.Project, id string) string { return string(p) + "/" + id }

// takeLeftovers is called before the service has any call.
func (rc *recovery) takeLeftovers() {
	for key, v := range rc.pending.All() {
		if v.valid() && key == pendingKey(rc.project, v.ID) {
			rc.leftovers[v.ID], rc.uncopied = leftover{version: v}, true
		}
	}
}

// adoptLeftoverLocked takes a leftover of another node, unless this one has a later version.
func (rc *recovery) adoptLeftoverLocked(v *version) {
	if own := rc.leftovers[v.ID].version; own == nil && len(rc.leftovers) < maxCalls || own != nil && v.Version > own.Version {
		rc.leftovers[v.ID] = leftover{version: &version{*rc.policy.withoutErased(&v.Record), v.notes}}
		rc.logLocked(v.ID)
	}
}

// dropPending removes the calls of a project from the disk.
func (ps *projectSet) dropPending(ctx context.Context, p mesh.Project) error {
	for key := range ps.pending.All() {
		if strings.HasPrefix(key, pendingKey(p, "")) {
			ps.pending.Set(key, nil)
		}
	}
	return ps.pending.Compact(ctx)
}

// logLocked brings the log up to date for a call.
func (rc *recovery) logLocked(id string) {
	v := rc.leftovers[id].version
	if e := rc.board.calls[id]; e != nil && e.version != nil && (v == nil || e.version.Version >= v.Version) {
		if head, _ := rc.replicas.head(e.version); !head.Final || !e.version.Stored {
			v = e.version
		}
	}
	rc.pending.Set(pendingKey(rc.project, id), v)
}

// recoverLocked deals with the leftovers in the background. It needs the deny list for erased users, and a quorum to rule out that calls go on.
func (rc *recovery) recoverLocked() {
	if len(rc.leftovers) == 0 || !rc.db.Raft().View().CaughtUp {
		return
	}
	rc.checkLocked("leftovers", func(ctx context.Context) {
		staying := rc.replicas.staying()
		rc.mu.Lock()
		if rc.uncopied && len(staying) > 0 {
			rc.uncopied = false
			rc.replicas.copyLeftoversLocked(staying)
		}
		ids := slices.Sorted(maps.Keys(rc.leftovers))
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
	resume := rc.journal.writer.Pause()
	defer resume()
	var batch store.Journal
	rc.mu.Lock()
	for _, id := range ids {
		if l := rc.leftovers[id]; l.due.IsZero() {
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
		rc.leftovers[r.ID] = leftover{rc.leftovers[r.ID].version, time.Now().Add(after)}
	}
	return true
}

// endLeftover forgets a leftover that is due, once the mesh or the database has all that it says. It ends a call that no node has any more.
func (rc *recovery) endLeftover(ctx context.Context, id string) {
	rc.mu.Lock()
	l := rc.leftovers[id]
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
	own := rc.policy.withoutErased(&rc.leftovers[id].Record)
	delete(rc.leftovers, id)
	defer rc.logLocked(id)
	if e := rc.board.calls[id]; e != nil {
		rc.reconcileLocked(own, e.version)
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
	rc.overruleLocked(&c, max(own.Epoch, stored.Epoch), notes{Safe: l.Safe})
}

// reconcileLocked announces a further version of a call if the one that has won lacks an answer or an end that was acknowledged. That happens when
// two nodes have decided the call, as in a partition. It reports whether it has.
func (rc *recovery) reconcileLocked(lost *call.Record, won *version) bool {
	c, changed := call.Reconcile(&lost.Call, &won.Call)
	if changed {
		rc.overruleLocked(&c, max(lost.Epoch, won.Epoch), notes{Nodes: won.Nodes, Safe: won.Safe})
	}
	return changed
}

// overruleLocked makes this node decide a call, under the epoch after the given one.
func (rc *recovery) overruleLocked(c *call.Call, epoch uint32, n notes) {
	rc.replicas.records.Put(&version{call.Record{Call: *c, Node: string(rc.self), Epoch: epoch + 1}, n})
}
