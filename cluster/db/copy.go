package db

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
	"github.com/meridian-sfu/meridian/cluster/raft"
	"github.com/meridian-sfu/meridian/internal/logonce"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// This file decides what becomes of this node's SQLite file, and runs its replica.

const logDir = "raft"

// localCopy is a running replica. What may change belongs to keepCopy.
type localCopy struct {
	generation
	file    *sqldb.File
	replica *raft.Replica
	cancel  func()
	ended   chan error // gets the result of the replica's Run

	founded    time.Time        // when this node founded the group without rows; zero if it has not
	leadership *raft.Leadership // that the engine is of; nil if it is of none
	leadsSince time.Time
	led        time.Time // when the group last had a leader, or the replica began
}

// keepCopy reviews this node's copy until ctx ends.
func (d *DB) keepCopy(ctx context.Context) {
	var logged logonce.Latest
	d.asideDue = time.Now().Add(defendFor) // By then a silent leader has shown.
	for running := true; running; running = wait.ForWake(ctx, d.reviewInterval(), d.changed) {
		var err error
		if c := d.local.Load(); c != nil {
			err = d.reviewRunning(ctx, c)
		} else if d.CaughtUp() {
			err = d.reviewFile(ctx)
		} else if d.wanted.Load() {
			err = errNotCaughtUp
		}
		d.expireAside()
		d.mu.Lock()
		d.problem = err
		d.mu.Unlock()
		if ctx.Err() == nil && !elsewhere(err) && logged.IsNew(err) {
			d.log.Warn("this node's copy of the calls database is not in use", "err", err)
		}
	}
	if c := d.local.Load(); c != nil {
		d.awaitLastWrites(context.WithoutCancel(ctx), c)
		d.stopCopy(c)
	}
}

// reviewInterval is short while the node starts, and requests may wait for it.
func (d *DB) reviewInterval() time.Duration {
	if d.local.Load() == nil && !d.CaughtUp() {
		return 2 * pollInterval
	}
	return maintainInterval
}

// reviewFile starts a replica if this node has a copy, or is to get one.
func (d *DB) reviewFile(ctx context.Context) error {
	label, exists, err := d.readLabel(ctx)
	if sqldb.IsDamaged(err) && len(d.Status().Copies) > 1 {
		return d.moveAside(damaged)
	} else if err != nil {
		return fmt.Errorf("%s: %w", d.cfg.file(), err)
	}
	own := decodePlacement(label.Of).generation
	p := d.learn(Placement{generation: own})
	if d.overturns(own, p) {
		p = d.reclaim(own, p)
	}
	d.reviewInterim(p)
	d.offers.Store(label.Offered)
	switch {
	case own.Group != "" && own.Group == p.Group:
		return d.startCopy(ctx, p, 0)
	case p.Seats.founder() == d.self && (label.Of == "" || label.Created != 0):
		return d.begin(ctx, p, exists)
	case label.Imposed:
		return d.claim(ctx, p, generation{Adopted: d.nextAdoption(p), Imposed: true}, false)
	case label.Offered:
		return d.adopt(ctx, p)
	case exists && d.isSingleFile(p, label):
		return d.takeOver(ctx, p, label)
	case label.Of != "" && own.Host != p.Host || p.disowns(label) == unrelated:
		return d.moveAside(unrelated)
	case exists && (p.Group != "" || label.Of != "" || p.disowns(label) != ""):
		return d.moveAside(outdated)
	case p.Seats.Empty && p.Seats.founder() != "" && d.wanted.Load() && !d.answers(p.Seats.founder()):
		return d.found(ctx, p)
	case p.Group != "" && (d.invited.Swap(false) || slices.Contains(p.Seats.Copies, d.self)):
		return d.startCopy(ctx, p, 0)
	case !p.Placed() && d.wanted.Load():
		return d.found(ctx, p)
	case p.Placed() && p.Group == "" && d.hostOrFounder() == d.self:
		return d.missingFile()
	}
	d.wanted.Store(false)
	return nil
}

func (d *DB) readLabel(ctx context.Context) (label sqldb.Label, exists bool, err error) {
	if !hasContent(d.cfg.file()) {
		return label, false, nil
	}
	f, err := sqldb.OpenFile(ctx, d.cfg.file())
	label, exists = f.Label()
	return label, exists, errors.Join(err, f.Close())
}

// startCopy starts a replica of the placement's group. seize is raft.ReplicaConfig.Seize.
func (d *DB) startCopy(ctx context.Context, p Placement, seize uint64) error {
	file, err := sqldb.OpenFile(ctx, d.cfg.file())
	if err != nil {
		return err
	}
	c := &localCopy{generation: p.generation, file: file, ended: make(chan error, 1), led: time.Now()}
	if _, exists := file.Label(); exists && file.Position() == "" && p.Seats.Term == 0 {
		if seize = 1; p.Seats.Empty {
			c.founded = time.Now()
		}
	}
	cfg := raft.ReplicaConfig{Config: raft.DefaultConfig(), Group: p.Group, Committed: p.Seats.Index, Seize: seize}
	cfg.DataDir = filepath.Join(d.cfg.Dir, logDir)
	c.replica, err = raft.NewReplica(cfg, raft.ReplicaDeps{
		Self: d.self, State: file, Members: d.cluster.Members, Eligibility: d.eligibility,
		Dial: d.streams.Dial, Ask: d.askReplica, Changed: func() { wait.Wake(d.changed) },
		Leader: func() mesh.NodeID { return d.Placement().Seats.Leader },
	}, d.log.With("group", "database"))
	if err != nil {
		return errors.Join(err, file.Close())
	}
	d.markShared()
	running, cancel := context.WithCancel(context.WithoutCancel(ctx))
	c.cancel = cancel
	go func() { // stopCopy waits for it
		c.ended <- c.replica.Run(running)
		wait.Wake(d.changed)
	}()
	d.local.Store(c)
	d.wanted.Store(false)
	wait.Wake(d.changed)
	return nil
}

// stopCopy stops the replica, and returns why it has ended if it had already.
func (d *DB) stopCopy(c *localCopy) (removed bool) {
	last := c.replica.Last()
	d.setEngine(nil)
	c.cancel()
	err := <-c.ended
	if removed = errors.Is(err, raft.ErrRemoved); err != nil && !removed {
		d.log.Warn("the replica of the calls database has stopped", "err", err)
	}
	_ = c.file.Close() // Each change was committed.
	if last {
		d.unmarkShared()
	}
	d.local.Store(nil)
	d.invited.Store(false)
	wait.Wake(d.changed)
	return removed
}

// reviewRunning follows a running replica, and stops it if its file has to go.
func (d *DB) reviewRunning(ctx context.Context, c *localCopy) error {
	p, s, appeared := d.Placement(), c.replica.Standing(), hasContent(d.cfg.file())
	_, exists := c.file.Label()
	if d.reviewInterim(p); s.Leader != "" {
		c.led = time.Now()
	}
	switch {
	case len(c.ended) > 0:
		if d.stopCopy(c) {
			return d.dropCopy(ctx)
		}
	case appeared && !exists, p.Group != c.Group && !d.defends(ctx, c, s):
		d.stopCopy(c)
	case c.file.Damaged() && d.mayGiveUpDamaged(ctx, c, s):
		d.stopCopy(c)
		return d.moveAside(damaged)
	default:
		waits := time.Since(c.led) < leaderlessAfter && (s.Complete || len(s.Copies) != 1)
		if err := d.lead(ctx, c, s); err != nil || waits {
			return err
		}
		return d.reviewLeaderless(ctx, c, s)
	}
	return nil
}

// dropCopy deletes the files of a node that the group has removed.
func (d *DB) dropCopy(ctx context.Context) error {
	d.log.Info("this node no longer has a copy of the calls database")
	sqldb.Remove(d.cfg.file())
	err := os.RemoveAll(filepath.Join(d.cfg.Dir, logDir))
	d.survey(ctx, []mesh.NodeID{d.Host()}, "") // The placement may still have this node.
	return err
}

// mayGiveUpDamaged reports whether another node has a sound copy. All copies can have the damage of the first, so this
// node gives its own up only once an hour.
func (d *DB) mayGiveUpDamaged(ctx context.Context, c *localCopy, own raft.Standing) bool {
	if time.Since(d.damagedAt) < time.Hour {
		return false
	}
	for node, s := range d.survey(ctx, own.Copies, c.Group) {
		if node != d.self && s.Complete && !s.Damaged {
			d.damagedAt = time.Now()
			return true
		}
	}
	return false
}

// missingFile is the problem of a mesh in which no node has a copy.
func (d *DB) missingFile() error {
	lack := "no node has a copy of it"
	if aside := d.asideFiles(); len(aside) > 0 {
		lack += ", only " + aside[len(aside)-1]
	}
	return d.missing(lack)
}
