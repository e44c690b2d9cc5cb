package registry

import (
	"context"
	"time"

	"github.com/meridian-sfu/meridian/cluster/kv"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/tenant/project"
)

// settleAfter is how long the table may differ from this node's store before it acts, and the time between attempts.
const settleAfter = 2 * time.Second

// load fills the table from the node's copy of the store, without keys.
func (r *Registry) load() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for record := range r.deps.Store.Pending(keyPrefix) {
		if id, ok := idOf(record); ok {
			e := r.keys.open(id, record)
			e.unconfirmed, e.project.Keys, e.project.AdminToken = true, nil, ""
			r.setLocked(id, e)
		}
	}
	if len(r.entries) > 0 {
		r.publishLocked()
	}
}

// follow keeps the table equal to the store's records.
func (r *Registry) follow(ctx context.Context) {
	var due <-chan time.Time
	for {
		if settled := r.readStore(); settled {
			due = nil
		} else if due == nil {
			due = time.After(settleAfter)
		}
		select {
		case <-ctx.Done():
			return
		case <-r.watcher.Changed():
		case <-r.toFollow:
		case <-due:
			due = nil
			r.settle(ctx)
		}
	}
}

// readStore takes the store's changes once that has caught up. settled is false if there is work for settle.
func (r *Registry) readStore() (settled bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.deps.Store.CaughtUp() {
		return true
	}
	differs := false
	for _, record := range r.watcher.Take() {
		differs = r.confirmLocked(record) || differs
	}
	if differs {
		r.publishLocked()
	}
	r.followed.Store(true)
	return len(r.learned) == 0
}

// confirmLocked takes the store's record of a project, and reports whether that changes the table. A project that a
// new group lacks stays as it is, until the store has imported it.
func (r *Registry) confirmLocked(record kv.Record) bool {
	id, ok := idOf(record)
	if !ok {
		return false
	}
	before := r.entries[id]
	older := record.Version < before.record.Version
	if _, learned := r.learned[id]; older && learned { // The store lags.
		return false
	}
	if delete(r.learned, id); record == before.record && !before.unconfirmed {
		return false
	}
	if r.setLocked(id, r.keys.open(id, record)); older {
		r.undone[id] = true
	}
	return true
}

func (r *Registry) answerTell(_ context.Context, _ mesh.NodeID, record *kv.Record) (*struct{}, error) {
	r.learn(*record)
	return nil, nil
}

// learn takes a record that Raft has just committed, which this node's store may get only after the request has been
// answered.
func (r *Registry) learn(record kv.Record) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if id, ok := idOf(record); ok && record.Version > r.entries[id].record.Version {
		r.setLocked(id, r.keys.open(id, record))
		r.learned[id] = time.Now()
		r.publishLocked()
		wait.Wake(r.toFollow)
	}
}

func (r *Registry) setLocked(id mesh.Project, e entry) {
	before := r.entries[id].project
	r.entries[id] = e
	delete(r.undone, id)
	if e.project.State == project.Deleted {
		r.deleted.Store(id, e.project)
	} else {
		r.deleted.Delete(id)
	}
	if e.project.State != project.Deleted || r.listed[id] != nil {
		r.listed[id] = e.project
	}
	r.planPurgesLocked(before, e.project)
}

// settle lets the store overrule what was learned.
func (r *Registry) settle(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, putTimeout)
	defer cancel()
	began := time.Now()
	if r.deps.Store.Sync(ctx) != nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	differs := false
	for id, at := range r.learned {
		if at.Before(began) {
			delete(r.learned, id)
			differs = r.confirmLocked(r.deps.Store.Get(keyPrefix+id.String())) || differs
		}
	}
	if differs {
		r.publishLocked()
	}
}
