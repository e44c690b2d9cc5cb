package registry

import (
	"context"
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
	allPurges           = 3

	secondPurgeAfter = 2 * time.Second
	lastPurgeAfter   = time.Minute
	retryPurgeAfter  = 5 * time.Second
	purgeTimeout     = time.Minute // A purge that needs longer continues in its next attempt.
	deletionInterval = time.Second
)

// runDeletions purges the projects that are gone, and ends their deletion.
func (r *Registry) runDeletions(ctx context.Context) {
	notBefore := map[mesh.Project]time.Time{}
	for ctx.Err() == nil {
		var tick <-chan time.Time
		if r.advanceDeletions(ctx, notBefore) {
			tick = time.After(deletionInterval)
		}
		select {
		case <-ctx.Done():
		case <-r.toPurge:
		case <-tick:
		}
	}
}

// advanceDeletions does what is due, and reports whether something is left.
func (r *Registry) advanceDeletions(ctx context.Context, notBefore map[mesh.Project]time.Time) (left bool) {
	var finishing []mesh.Project
	purged := false
	for _, p := range r.deps.Table.Current().All() {
		r.mu.Lock()
		done := r.purges[p.ID]
		r.mu.Unlock()
		switch {
		case p.State == project.Deleting && done >= purgesBeforeDeleted:
			notBefore[p.ID] = time.Now().Add(lastPurgeAfter)
			if r.deps.Cluster.Home(keyPrefix+p.ID.String()) == r.deps.Cluster.Self() {
				finishing = append(finishing, p.ID)
			}
		case !p.State.Gone() || done >= allPurges:
			delete(notBefore, p.ID)
			continue
		case done == purgesBeforeDeleted && notBefore[p.ID].IsZero(): // The node has just started, and may not reach the database yet.
			notBefore[p.ID] = time.Now().Add(lastPurgeAfter)
		case time.Now().Before(notBefore[p.ID]) || ctx.Err() != nil:
		case !r.purge(ctx, p.ID):
			notBefore[p.ID] = time.Now().Add(retryPurgeAfter)
		case done == 0:
			notBefore[p.ID], purged = time.Now().Add(secondPurgeAfter), true
		default:
			notBefore[p.ID], purged = time.Now().Add(lastPurgeAfter), true
		}
		left = true
	}
	if purged {
		r.mu.Lock()
		r.saveLocked()
		r.mu.Unlock()
	}
	if len(finishing) > 0 {
		r.finish(ctx, finishing)
	}
	return left
}

// purge deletes this node's data of a project, and reports whether that has succeeded.
func (r *Registry) purge(ctx context.Context, id mesh.Project) bool {
	limited, cancel := context.WithTimeout(ctx, purgeTimeout)
	defer cancel()
	err := r.deps.Purge(limited, id)
	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil {
		r.purges[id]++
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
	for _, result := range r.askPurged.CallAll(ctx, r.deps.Cluster.MemberIDs(), new(struct{})) {
		ids = slices.DeleteFunc(ids, func(id mesh.Project) bool { return result.Err != nil || !slices.Contains(*result.Answer, id) })
	}
	for _, id := range ids {
		_, err := r.update(ctx, id, func(before entry) (*project.Project, error) {
			if before.project.State != project.Deleting {
				return nil, nil
			}
			next := before.project.Clone()
			next.State = project.Deleted
			return next, nil
		})
		if err != nil {
			r.log.Debug("the deletion of a project is not ended yet", "project", id.String(), "err", err)
			return
		}
		r.log.Info("project deleted", "project", id.String())
	}
}

// answerPurged returns the projects in the state Deleting that need nothing more from this node.
func (r *Registry) answerPurged(context.Context, mesh.NodeID, *struct{}) (*[]mesh.Project, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	ids := []mesh.Project{}
	for id, e := range r.entries {
		if e.project.State == project.Deleting && r.purges[id] >= purgesBeforeDeleted {
			ids = append(ids, id)
		}
	}
	return &ids, nil
}
