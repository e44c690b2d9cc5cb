package calls

import (
	"context"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/calls/call"
	"github.com/meridian-sfu/meridian/calls/internal/wal"
	"github.com/meridian-sfu/meridian/calls/store"
	"github.com/meridian-sfu/meridian/internal/logonce"
	"github.com/meridian-sfu/meridian/internal/mesh"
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

// leftover is a call from the log of an earlier process.
type leftover struct {
	*version
	due time.Time // when it is ended; zero until the database has it
}

func (s *Service) openPending() *wal.Log[version] {
	log, err := wal.Open(filepath.Join(s.deps.Dir, pendingFile), func(v *version, b []byte) []byte {
		kept := version{call.Record{Call: *v.WithoutKeys(), Node: v.Node, Epoch: v.Epoch}, notes{Safe: v.Safe}}
		return kept.AppendJSON(b)
	})
	if err != nil {
		s.log.Error("calls from before the restart not read: those that no other node has are missing from the history", "err", err)
	}
	return log
}

func (s *Service) writePending(ctx context.Context) {
	var logged logonce.Problems
	s.family.pending.Run(ctx, func(err error) {
		if err != nil && logged.IsNew(pendingFile) {
			s.log.Warn("calls not written to this node's disk: a crash of all nodes may cost their history", "err", err)
		}
	})
}

func pendingKey(p mesh.Project, id string) string { return string(p) + "/" + id }

// takeLeftovers is called before the service has any call.
func (s *Service) takeLeftovers() {
	for key, v := range s.family.pending.All() {
		if v.valid() && key == pendingKey(s.project, v.ID) {
			s.leftovers[v.ID] = leftover{version: v}
		}
	}
}

// adoptLeftoverLocked takes a leftover of another node, unless this one has a later version.
func (s *Service) adoptLeftoverLocked(v *version) {
	if own := s.leftovers[v.ID].version; own == nil && len(s.leftovers) < maxCalls || own != nil && v.Version > own.Version {
		s.leftovers[v.ID] = leftover{version: &version{*s.withoutErased(&v.Record), v.notes}}
		s.logLocked(v.ID)
	}
}

// dropPending removes the calls of a project from the disk.
func (s *Service) dropPending(ctx context.Context, p mesh.Project) error {
	for key := range s.family.pending.All() {
		if strings.HasPrefix(key, pendingKey(p, "")) {
			s.family.pending.Set(key, nil)
		}
	}
	return s.family.pending.Compact(ctx)
}

// logLocked brings the log up to date for a call.
func (s *Service) logLocked(id string) {
	v := s.leftovers[id].version
	if e := s.calls[id]; e != nil && e.version != nil && (v == nil || e.version.Version >= v.Version) {
		if head, _ := s.head(e.version); !head.Final || !e.version.Stored {
			v = e.version
		}
	}
	s.family.pending.Set(pendingKey(s.project, id), v)
}

// recoverLocked deals with the leftovers in the background. It needs the deny list for erased users, and a quorum to rule out that calls go on.
func (s *Service) recoverLocked() {
	if len(s.leftovers) == 0 || !s.db.Raft().View().CaughtUp {
		return
	}
	s.checkLocked("leftovers", func(ctx context.Context) {
		s.mu.Lock()
		ids := slices.Sorted(maps.Keys(s.leftovers))
		s.mu.Unlock()
		for some := range slices.Chunk(ids, leftoversAtOnce) {
			if !s.storeLeftovers(ctx, some) {
				return
			}
			var ending []func()
			for _, id := range some {
				ending = append(ending, func() { s.endLeftover(ctx, id) })
			}
			together(ending...)
		}
	})
}

// storeLeftovers writes leftovers to the database as they are, and reports whether it has them.
func (s *Service) storeLeftovers(ctx context.Context, ids []string) bool {
	resume := s.journal.writer.Pause()
	defer resume()
	var batch store.Journal
	s.mu.Lock()
	for _, id := range ids {
		if l := s.leftovers[id]; l.due.IsZero() {
			batch.Calls = append(batch.Calls, s.withoutErased(&l.Record))
		}
	}
	s.mu.Unlock()
	if len(batch.Calls) == 0 {
		return true
	}
	if _, err := s.db.try(ctx, &store.Request{Journal: &batch}); err != nil {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range batch.Calls {
		after := endOtherAfter
		if r.Node == string(s.self) {
			after = endOwnAfter
		}
		s.leftovers[r.ID] = leftover{s.leftovers[r.ID].version, time.Now().Add(after)}
	}
	return true
}

// endLeftover forgets a leftover that is due, once the mesh or the database has all that it says. It ends a call that no node has any more.
func (s *Service) endLeftover(ctx context.Context, id string) {
	s.mu.Lock()
	l := s.leftovers[id]
	s.mu.Unlock()
	if time.Now().Before(l.due) || !s.cluster.Quorum() || !s.find(ctx, id, true) {
		return
	}
	found, err := s.db.try(ctx, &store.Request{Calls: &store.Query{ID: id}})
	if err != nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	own := s.withoutErased(&s.leftovers[id].Record)
	delete(s.leftovers, id)
	defer s.logLocked(id)
	if e := s.calls[id]; e != nil {
		s.reconcileLocked(own, e.version)
		return
	}
	if len(found.Calls) == 0 { // It has expired.
		return
	}
	stored := &found.Calls[0]
	c, changed := call.Reconcile(&own.Call, &stored.Call)
	if head, _ := s.head(l.version); !changed && c.State == call.Ended && (head.Final || stored.Revision() != own.Revision()) {
		return // Its webhooks are safe, or another node has ended it.
	}
	before := call.Record{Call: c}
	c.End(call.Failed, call.NodesLost, c.ChangedAt)
	s.metrics.count(&call.Record{Call: c}, &before)
	s.overruleLocked(&c, max(own.Epoch, stored.Epoch), notes{Safe: l.Safe})
}

// reconcileLocked announces a further version of a call if the one that has won lacks an answer or an end that was acknowledged. That happens when
// two nodes have decided the call, as in a partition. It reports whether it has.
func (s *Service) reconcileLocked(lost *call.Record, won *version) bool {
	c, changed := call.Reconcile(&lost.Call, &won.Call)
	if changed {
		s.overruleLocked(&c, max(lost.Epoch, won.Epoch), notes{Nodes: won.Nodes, Safe: won.Safe})
	}
	return changed
}

// overruleLocked makes this node decide a call, under the epoch after the given one.
func (s *Service) overruleLocked(c *call.Call, epoch uint32, n notes) {
	s.records.Put(&version{call.Record{Call: *c, Node: string(s.self), Epoch: epoch + 1}, n})
}
