package raft

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/hashicorp/raft"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// The log has what the state may have erased since. So the leader tells all replicas to drop their entries as soon as
// each has them, and each then replaces the log's file.

const (
	trimInterval = 3 * time.Second
	// A node that is away holds the log back for so long, or up to so many bytes. Then it needs a copy of the state.
	keepLogFor   = 10 * time.Minute
	keepLogBytes = 128 << 20
	// shrinkBelow is the size of a log that is copied without holding writes up.
	shrinkBelow = 4 << 20
)

// mark commits an entry without a command, which lets the entries before an index go. It returns its index, or 0.
func (l *Leadership) mark(ctx context.Context, trimBefore uint64) uint64 {
	l.mu.Lock()
	if l.ctx.Err() != nil {
		l.mu.Unlock()
		return 0
	}
	index := make(chan uint64, 1)
	future := l.p.raft.Apply(encodeEntry(entryTrim, l.id, trimBefore, nil), 0)
	l.waiting.Go(func() {
		defer close(index)
		if _, err := outcomeOf(future); err == nil {
			index <- future.Index()
			l.p.raft.Barrier(leasePoll) // A further entry tells the followers of the commit at once.
		}
	})
	l.mu.Unlock()
	select {
	case i := <-index:
		return i
	case <-ctx.Done():
		return 0
	}
}

// trimLoop carries out what the leader has decided. On the leader, it also decides.
func (p *Replica) trimLoop(ctx context.Context) {
	var trimmed uint64
	var mark uint64 // an entry of this node after all commands that are to go; 0 if there is none
	var markedAt time.Time
	for wait.ForWake(ctx, trimInterval, p.fsm.wake) {
		if before := p.fsm.trimBefore.Load(); before > trimmed {
			if p.trimming.Do(ctx, func() error { return p.trim(before) }) == nil { // A full disk shows elsewhere.
				trimmed = before
			}
			continue
		}
		switch l := p.Leadership(); {
		case l == nil:
			mark = 0
		case mark == 0 && p.fsm.lastCommand.Load() > trimmed:
			mark, markedAt = l.mark(ctx, 0), time.Now()
			time.AfterFunc(2*replicaCommitTimeout, func() { wait.Wake(p.fsm.wake) })
		case mark != 0 && p.mayTrim(mark, markedAt):
			if l.mark(ctx, mark) != 0 {
				mark = 0
			}
		}
	}
}

// mayTrim reports whether no server needs the entries before an index, or those that do have been away for long.
func (p *Replica) mayTrim(index uint64, since time.Time) bool {
	slowest := uint64(math.MaxUint64)
	for _, s := range serversOf(p.raft) {
		if id := mesh.NodeID(s.ID); id != p.deps.Self {
			slowest = min(slowest, p.progress.of(id))
		}
	}
	if time.Since(since) > keepLogFor || p.store.bolt.bytes() > keepLogBytes {
		slowest = p.progress.slowest()
	}
	return slowest >= index
}

// trim drops the entries before an index, which the state has.
func (p *Replica) trim(before uint64) error {
	if p.snapshots.latest().Index < before {
		if err := p.raft.Snapshot().Error(); err != nil {
			return err
		}
	}
	if p.snapshots.latest().Index < before {
		return errors.New("the snapshot lacks entries that were applied")
	}
	return p.dropLog(before - 1)
}

func (p *Replica) dropLog(upTo uint64) error {
	return p.store.guarded.write(func() error {
		err := p.store.bolt.DeleteRange(0, upTo)
		if err == nil && p.store.bolt.bytes() < shrinkBelow {
			err = p.store.bolt.shrink()
		}
		return err
	})
}

// admitEntries implements gate.
func (p *Replica) admitEntries(_ context.Context, req *raft.AppendEntriesRequest) {
	skipCovered(req, p.snapshots.latest().Index)
}

// install implements gate.
func (p *Replica) install(ctx context.Context, rpc raft.RPC, req *raft.InstallSnapshotRequest, pass func(raft.RPC)) {
	_ = p.trimming.Do(ctx, func() error { // Without an answer the leader tries again.
		passSnapshot(ctx, p.raft, p.snapshots.latest().Index, rpc, req, pass, func(installed bool) {
			if installed {
				_ = p.dropLog(req.LastLogIndex) // The next trim drops them too.
			}
		})
		return nil
	})
}
