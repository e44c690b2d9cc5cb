package raft

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/meridian-sfu/meridian/internal/wait"
)

// The files of a node stay within 128 MB plus five times the live data. These sizes grow with the live data, so that
// a large table is not written after every few changes.
const (
	trailingBytes = 4 << 20  // kept from before a snapshot, for followers that are a little behind
	compactAt     = 12 << 20 // plus a quarter of the live data: committed entries from which compaction is due
	holdAt        = 24 << 20 // plus half: entries from which writes wait for a compaction that is due
	shrinkAt      = 40 << 20 // plus half: length of the log's file from which it is replaced
	staleAt       = 8 << 20  // plus one and a half: size of a snapshot from which it is replaced
)

const (
	holdPoll      = 5 * time.Millisecond // while a write waits
	smallLogAfter = 2 * time.Minute      // between snapshots for Config.SnapshotThreshold
)

// compactor keeps the log and the snapshots in proportion to the table, and holds writes back while it lags.
type compactor struct {
	raft      *raft.Raft
	store     *store
	fsm       *fsm
	log       *slog.Logger
	threshold uint64        // Config.SnapshotThreshold
	turn      wait.Mutex    // held while a snapshot is taken or installed, which Raft would let overlap
	wake      chan struct{} // wakes run

	mu      sync.Mutex
	latest  raft.SnapshotMeta // guarded by mu; the snapshot that Raft knows
	takenAt time.Time         // guarded by mu
	failure error             // guarded by mu; of the latest compaction
}

func (o *Ownership) newCompactor(r *raft.Raft) *compactor {
	c := &compactor{
		raft: r, store: o.store, fsm: o.fsm, log: o.log, threshold: o.cfg.SnapshotThreshold,
		turn: wait.NewMutex(), wake: o.fsm.applied, latest: o.store.snapshot, takenAt: time.Now(),
	}
	o.store.guarded.mu.Lock()
	defer o.store.guarded.mu.Unlock()
	o.store.guarded.overfull = c.overfull
	return c
}

// run compacts whenever that is due, until ctx ends.
func (c *compactor) run(ctx context.Context) {
	backoff := wait.Backoff{Min: 100 * time.Millisecond, Max: 10 * time.Second}
	for wait.ForWake(ctx, smallLogAfter/4, c.wake) {
		err := c.turn.Do(ctx, c.compact)
		c.mu.Lock()
		first := c.failure == nil
		c.failure = err
		c.mu.Unlock()
		if err == nil || ctx.Err() != nil {
			backoff.Reset()
			continue
		}
		passes := errors.Is(err, raft.ErrLeadershipTransferInProgress) ||
			strings.Contains(err.Error(), "cannot take snapshot now") // during a change of the voters
		if first && !passes {
			c.log.Warn("the raft log could not be compacted: free some space", "dir", c.store.dir, "err", err)
		}
		backoff.Wait(ctx)
		wait.Wake(c.wake)
	}
}

// compact takes a snapshot, trims the log and shrinks its file, as far as they are due.
func (c *compactor) compact() error {
	if !c.due() && !c.outdated() {
		return nil
	}
	if c.fsm.index() > c.snapshot().Index {
		if err := c.adopt(c.raft.Snapshot().Error()); err != nil {
			return err
		}
	}
	index := c.snapshot().Index
	return c.trim(max(c.store.bolt.cut(index, trailingBytes), index-min(index, c.threshold)))
}

// due reports whether the committed entries take too much space. A snapshot is sure to change that.
func (c *compactor) due() bool {
	return c.store.bolt.bytesBetween(0, c.raft.CommitIndex()) >= compactAt+c.fsm.liveBytes()/4
}

// outdated reports whether the table has shrunk since the latest snapshot, has had many small changes, or was
// upgraded: release 0.4 refuses that snapshot, but would skip the entries of the log.
func (c *compactor) outdated() bool {
	index, live, upgradedAt := c.fsm.index(), c.fsm.liveBytes(), c.fsm.upgradeIndex()
	c.mu.Lock()
	defer c.mu.Unlock()
	if index <= c.latest.Index {
		return false
	}
	many := index-c.latest.Index >= c.threshold && time.Since(c.takenAt) >= smallLogAfter
	return many || c.latest.Index < upgradedAt || c.latest.Size > staleAt+live*3/2
}

func (c *compactor) snapshot() raft.SnapshotMeta {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.latest
}

// adopt ends the writing of a snapshot, with the error of that.
func (c *compactor) adopt(err error) error {
	c.store.snapshots.tidy()
	if err != nil {
		return err
	}
	list, err := c.store.snapshots.List()
	if err != nil || len(list) == 0 {
		return errors.Join(errors.New("the new snapshot cannot be read"), err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.latest, c.takenAt = *list[0], time.Now()
	return nil
}

// trim deletes the entries up to an index, and gives their space back if the file is too long.
func (c *compactor) trim(upTo uint64) error {
	b := c.store.bolt
	first, err := b.FirstIndex()
	if err == nil && first > 0 && first <= upTo {
		err = c.store.logs.DeleteRange(first, upTo)
	}
	if size := b.fileSize(); err == nil && size > shrinkAt+c.fsm.liveBytes()/2 && size > 2*b.bytes() {
		err = c.store.guarded.write(b.shrink)
	}
	return err
}

// exceeds reports whether the log would be too large with so many further bytes.
func (c *compactor) exceeds(bytes int64) bool {
	return c.store.bolt.bytes()+bytes > holdAt+c.fsm.liveBytes()/2 && c.due()
}

func (c *compactor) failed() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.failure
}

// awaitRoom waits until the log has room for so many bytes, or compaction fails. It returns false when ctx has ended.
func (c *compactor) awaitRoom(ctx context.Context, bytes int64) bool {
	for ctx.Err() == nil && c.exceeds(bytes) && c.failed() == nil {
		wait.Wake(c.wake)
		wait.For(ctx, holdPoll)
	}
	return ctx.Err() == nil
}

// overfull returns an error if the log is too large and cannot be compacted. The node then acts as on a full disk.
func (c *compactor) overfull() error {
	if err := c.failed(); err != nil && c.exceeds(0) {
		return fmt.Errorf("the log cannot be compacted: %w", err)
	}
	return nil
}

// admitEntries implements gate. It returns when the log has room for the request.
func (c *compactor) admitEntries(ctx context.Context, req *raft.AppendEntriesRequest) {
	var bytes int64
	for _, l := range req.Entries {
		bytes += diskBytes(len(l.Data) + entryOverhead)
	}
	if bytes > 0 {
		c.awaitRoom(ctx, bytes)
	}
	skipCovered(req, c.snapshot().Index)
}

// install implements gate. It drops the entries that the snapshot covers, which may be of lost terms.
func (c *compactor) install(ctx context.Context, rpc raft.RPC, req *raft.InstallSnapshotRequest, pass func(raft.RPC)) {
	_ = c.turn.Do(ctx, func() error { // Without an answer the leader tries again.
		passSnapshot(ctx, c.raft, c.snapshot().Index, rpc, req, pass, func(installed bool) {
			if !installed {
				c.store.snapshots.tidy()
			} else if err := errors.Join(c.adopt(nil), c.trim(req.LastLogIndex)); err != nil {
				c.log.Warn("the raft log could not be compacted: free some space", "dir", c.store.dir, "err", err)
			}
		})
		return nil
	})
}
