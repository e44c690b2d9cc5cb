package registry

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/project"
)

// A node purges a project three times. The first purge ends what the project has running. The second takes what that has written as it ended. The
// last comes after the state Deleted, for what waited in a queue or was on its way from another node. It is repeated after each start,
// because the database or the storage may have been restored from an older backup.
const (
	purgesBeforeDeleted = 2
	lastPurgesPerRound  = 16 // so that those of a start are spread out

	secondPurgeAfter = 2 * time.Second
	lastPurgeAfter   = time.Minute
	retryPurgeAfter  = 5 * time.Second
	purgeTimeout     = time.Minute // A purge that needs longer continues in its next attempt.
	deletionInterval = time.Second
)

// deletion is this node's progress with a project that is gone, until only the last purge is left.
type deletion struct {
	purges    int // that have succeeded
	notBefore time.Time
}

type lastPurge struct {
	id        mesh.Project
	notBefore time.Time
}

// planPurgesLocked notes a change of a project. before is nil if the node has not known it.
func (r *Registry) planPurgesLocked(before, p *project.Project) {
	switch {
	case !p.State.Gone():
		delete(r.deleting, p.ID)
		delete(r.unpurged, p.ID)
	case before == nil && p.State == project.Deleted: // Nothing of it is under way, and the database may not be open yet.
		r.last = append(r.last, lastPurge{p.ID, time.Now().Add(lastPurgeAfter)})
	case r.deleting[p.ID] == nil && (p.State == project.Deleting || before.State != project.Deleted):
		r.deleting[p.ID] = new(deletion)
	}
}

// runDeletions purges the projects that are gone, and ends their deletion.
func (r *Registry) runDeletions(ctx context.Context) {
	var tick <-chan time.Time
	for ctx.Err() == nil {
		r.mu.Lock()
		if tick == nil && len(r.deleting)+len(r.last) > 0 {
			tick = time.After(deletionInterval)
		}
		r.mu.Unlock()
		select {
		case <-ctx.Done():
		case <-r.toPurge:
			r.advanceDeletions(ctx)
		case <-tick:
			tick = nil
			r.finish(ctx, r.advanceDeletions(ctx))
			r.purgeLast(ctx)
		}
	}
}

// advanceDeletions makes the purges that are due before the state Deleted. It returns the projects that wait for this
// node to give them that state.
func (r *Registry) advanceDeletions(ctx context.Context) (finishing []mesh.Project) {
	due := map[mesh.Project]*deletion{}
	r.mu.Lock()
	for id, d := range r.deleting {
		switch {
		case d.purges < purgesBeforeDeleted:
			due[id] = d
		case r.entries[id].project.State == project.Deleted:
			delete(r.deleting, id)
			r.last = append(r.last, lastPurge{id, time.Now().Add(lastPurgeAfter)})
		default:
			finishing = append(finishing, id)
		}
	}
	maps.DeleteFunc(due, func(_ mesh.Project, d *deletion) bool { return time.Now().Before(d.notBefore) })
	r.mu.Unlock()
	for id, d := range due {
		done := r.purge(ctx, id)
		r.mu.Lock()
		if d.notBefore = time.Now().Add(retryPurgeAfter); done {
			d.purges, d.notBefore = d.purges+1, time.Now().Add(secondPurgeAfter)
		}
		r.mu.Unlock()
	}
	return finishing
}

// purgeLast makes some of the last purges that are due.
func (r *Registry) purgeLast(ctx context.Context) {
	for range lastPurgesPerRound {
		r.mu.Lock()
		if len(r.last) == 0 || time.Now().Before(r.last[0].notBefore) {
			r.mu.Unlock()
			return
		}
		id := r.last[0].id
		r.last = r.last[1:]
		r.mu.Unlock()
		if !r.purge(ctx, id) {
			r.mu.Lock()
			r.last = append(r.last, lastPurge{id, time.Now().Add(retryPurgeAfter)})
			r.mu.Unlock()
			return
		}
	}
}

// purge deletes this node's data of a project, and reports whether that has succeeded.
func (r *Registry) purge(ctx context.Context, id mesh.Project) bool {
	if ctx.Err() != nil || !r.deps.Table.Current().Of(id).State.Gone() { // Raft may have taken the deletion back.
		return ctx.Err() == nil
	}
	limited, cancel := context.WithTimeout(ctx, purgeTimeout)
	defer cancel()
	err := r.deps.Purge(limited, id)
	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil {
		delete(r.unpurged, id)
		return true
	}
	if before := r.unpurged[id]; ctx.Err() == nil && (before == nil || before.Error() != err.Error()) {
		r.log.Warn("the data of a project is not deleted yet", "project", id.String(), "err", err)
	}
	r.unpurged[id] = err
	return false
}

// finish gives the state Deleted to those of some projects that all members have purged. A member that is silent holds them up until gossip drops it.
func (r *Registry) finish(ctx context.Context, ids []mesh.Project) {
	ids = slices.DeleteFunc(ids, func(id mesh.Project) bool {
		return r.deps.Cluster.Home(keyPrefix+id.String()) != r.deps.Cluster.Self()
	})
	if len(ids) == 0 {
		return
	}
	for _, result := range r.askPurged.CallAll(ctx, r.deps.Cluster.MemberIDs(), new(struct{})) {
		ids = slices.DeleteFunc(ids, func(id mesh.Project) bool { return result.Err != nil || !slices.Contains(*result.Answer, id) })
	}
	for _, id := range ids {
		if err := r.markDeleted(ctx, id); err != nil {
			r.log.Debug("the deletion of a project is not ended yet", "project", id.String(), "err", err)
			return
		}
		r.log.Info("project deleted", "project", id.String())
	}
}

func (r *Registry) markDeleted(ctx context.Context, id mesh.Project) error {
	_, err := r.update(ctx, id, func(before entry) (*project.Project, error) {
		if before.project.State != project.Deleting {
			return nil, nil
		}
		next := before.project.Clone()
		next.State = project.Deleted
		return next, nil
	})
	return err
}

// answerPurged returns the projects that are being deleted, and need nothing more from this node.
func (r *Registry) answerPurged(context.Context, mesh.NodeID, *struct{}) (*[]mesh.Project, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	ids := []mesh.Project{}
	for id, d := range r.deleting {
		if d.purges >= purgesBeforeDeleted {
			ids = append(ids, id)
		}
	}
	return &ids, nil
}
