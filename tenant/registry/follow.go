package registry

import (
	"context"
	"errors"
	"time"

	"github.com/meridian-sfu/meridian/cluster/raft"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/tenant/project"
)

// settleAfter is how long the table or the file may differ from this node's view of Raft before it acts, and the time between attempts.
const settleAfter = 2 * time.Second

// follow keeps the table equal to Raft's records.
func (r *Registry) follow(ctx context.Context) {
	var due <-chan time.Time
	for {
		caughtUp := r.deps.Store.CaughtUp()
		_, settled, changed := r.readRaft()
		if !r.followed.Load() && r.deps.Store.CaughtUp() {
			if caughtUp && !settled {
				r.settle(ctx)
			}
			r.followed.Store(caughtUp)
			continue
		}
		if settled {
			due = nil
		} else if due == nil {
			due = time.After(settleAfter)
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-r.toFollow:
		case <-due:
			due = nil
			r.settle(ctx)
		}
	}
}

// readRaft takes Raft's records once this node has caught up, and returns the projects of which Raft has no version at all. settled is
// false if there is work for settle.
func (r *Registry) readRaft() (lacking []raft.Record, settled bool, changed <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, _, changed = r.deps.Store.Records() // before CaughtUp, whose change it reports
	if !r.deps.Store.CaughtUp() {
		return nil, true, changed
	}
	all, _, _ := r.deps.Store.Records()
	inRaft, differs := map[mesh.Project]bool{}, false
	for _, record := range all {
		if id, ok := idOf(record); ok {
			inRaft[id], differs = true, r.confirmLocked(id, record) || differs
		}
	}
	if differs {
		r.publishLocked()
		r.saveLocked()
	}
	settled = r.unsaved == nil
	for id, e := range r.entries {
		if !e.learned.IsZero() {
			settled = false
		} else if !inRaft[id] {
			lacking, settled = append(lacking, e.record), false
		}
	}
	if len(lacking) == 0 {
		r.unimported = nil
	}
	return lacking, settled, changed
}

// confirmLocked takes Raft's record of a project, and reports whether that changes the table.
func (r *Registry) confirmLocked(id mesh.Project, record raft.Record) bool {
	before := r.entries[id]
	older := record.Version < before.record.Version
	switch {
	case older && !before.learned.IsZero(): // The view lags.
		return false
	case record == before.record && !before.unconfirmed:
		before.learned = time.Time{}
		r.entries[id] = before
		return false
	}
	if r.setLocked(id, record, time.Time{}); older {
		r.undone[id] = true
	}
	return true
}

// learn takes a record that Raft has just committed, which this node's view may get only after the request has been answered.
func (r *Registry) learn(record raft.Record) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if id, ok := idOf(record); ok && record.Version > r.entries[id].record.Version {
		r.setLocked(id, record, time.Now())
		r.publishLocked()
		r.saveLocked()
		wait.Wake(r.toFollow)
	}
}

func (r *Registry) setLocked(id mesh.Project, record raft.Record, learned time.Time) {
	_, known := r.entries[id]
	e := r.keys.open(id, record)
	e.learned = learned
	r.entries[id] = e
	delete(r.undone, id)
	switch {
	case !e.project.State.Gone():
		delete(r.purges, id)
		delete(r.unpurged, id)
	case !known && e.project.State == project.Deleted: // This node has nothing of it under way.
		r.purges[id] = purgesBeforeDeleted
	}
}

// settle writes the file if that is outdated, lets Raft overrule what was learned, and imports the projects that Raft has never had.
func (r *Registry) settle(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, putTimeout)
	defer cancel()
	began := time.Now()
	synced := r.deps.Store.Sync(ctx) == nil
	r.mu.Lock()
	if r.unsaved != nil {
		r.saveLocked()
	}
	for id, e := range r.entries {
		if synced && e.learned.Before(began) {
			e.learned = time.Time{}
			r.entries[id] = e
		}
	}
	r.mu.Unlock()
	for synced && ctx.Err() == nil {
		lacking, _, _ := r.readRaft()
		if len(lacking) == 0 {
			return
		}
		if err := r.deps.Store.Put(ctx, lacking[0]); err != nil && !errors.Is(err, raft.ErrStaleVersion) {
			r.mu.Lock()
			r.unimported = err
			r.mu.Unlock()
			return
		}
	}
}
