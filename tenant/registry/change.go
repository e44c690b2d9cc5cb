package registry

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/cluster/kv"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/tenant/project"
)

// maxIDs04 is how many IDs a mesh gives until its store is upgraded: the table of release 0.4 has no room for more.
const maxIDs04 = 3000

var errNoSealKey = fmt.Errorf("%w: the mesh has no key to seal the secrets of projects: set projects.seal_key to the same value on all nodes, "+
	"for example from 'openssl rand -hex 32', and restart them", project.ErrConflict)

// Create implements project.Manager.
func (r *Registry) Create(ctx context.Context, p *project.Project) (*project.Project, error) {
	if _, err := mesh.ParseProject(p.ID.String()); err != nil {
		return nil, fmt.Errorf("%w: id: %w", project.ErrInvalid, err)
	}
	if r.cfg.SealKey == "" {
		return nil, errNoSealKey
	}
	return r.update(ctx, p.ID, func(before entry) (*project.Project, error) {
		switch {
		case p.ID == mesh.DefaultProject, before.project != nil && !before.project.State.Gone():
			return nil, fmt.Errorf("%w: there is a project %s already: choose another ID", project.ErrConflict, p.ID)
		case before.project != nil:
			return nil, fmt.Errorf("%w: project %s was deleted, and an ID is not given again: choose another", project.ErrConflict, p.ID)
		}
		others := r.deps.Table.Current().All()
		if !r.deps.Store.Upgraded() && r.deps.Store.Count(kv.SpaceOf(keyPrefix)) >= maxIDs04 {
			return nil, fmt.Errorf("%w: a mesh with nodes of release 0.4 gives at most %d IDs: upgrade them",
				project.ErrConflict, maxIDs04)
		}
		if len(slices.DeleteFunc(slices.Clone(others), func(o *project.Project) bool { return o.State.Gone() })) >= project.Max {
			return nil, fmt.Errorf("%w: a mesh has at most %d projects: delete one first", project.ErrConflict, project.Max)
		}
		next := p.Clone()
		next.State, next.Created = project.Active, time.Now().UTC().Truncate(time.Second)
		return next, r.check(new(project.Project), next)
	})
}

// Change implements project.Manager. It seals the project anew, even if edit changes nothing. A webhook whose key is withdrawn gets the default key.
// A project that this node cannot open can only be deleted.
func (r *Registry) Change(ctx context.Context, id mesh.Project, edit func(*project.Project) error) (*project.Project, error) {
	return r.update(ctx, id, func(before entry) (*project.Project, error) {
		current := before.project
		if current == nil {
			current = r.deps.Table.Current().Get(id) // The default project has no record until it is changed.
		}
		if current == nil || current.State.Gone() {
			return nil, fmt.Errorf("%w: %s", project.ErrNotFound, id)
		}
		next := current.Clone()
		err := edit(next)
		next.ID, next.Created, next.Version = id, current.Created, current.Version
		switch {
		case err == nil && next.State == project.Deleting && id != mesh.DefaultProject:
			return new(outline(next)), nil
		case before.problem != nil:
			return nil, fmt.Errorf("%w: node %s cannot open project %s: %w", project.ErrConflict, r.deps.Cluster.Self(), id, before.problem)
		case err != nil:
			return nil, err
		case current.Version == 0 && reflect.DeepEqual(current, next):
			return nil, nil
		}
		for i, w := range next.Settings.Webhooks {
			if hasKey(current, w.Key) && !hasKey(next, w.Key) {
				next.Settings.Webhooks[i].Key = ""
			}
		}
		if err := r.check(current, next); err != nil {
			return nil, err
		}
		if r.cfg.SealKey == "" {
			return nil, errNoSealKey
		}
		return next, nil
	})
}

// decision returns the next version of a project, or nil to store nothing. before is zero if there is no record.
type decision func(before entry) (*project.Project, error)

// update stores what decide returns, and tells the live nodes. Those that do not answer get it from Raft.
func (r *Registry) update(ctx context.Context, id mesh.Project, decide decision) (*project.Project, error) {
	p, record, err := r.commit(ctx, id, decide)
	if err != nil {
		return nil, err
	}
	if p == nil {
		return r.deps.Table.Current().Of(id).Clone(), nil
	}
	r.tell.CallAll(ctx, r.deps.Cluster.Others(), &record)
	return p, nil
}

// commit calls decide until Raft has accepted its result.
func (r *Registry) commit(ctx context.Context, id mesh.Project, decide decision) (*project.Project, kv.Record, error) {
	var none kv.Record
	ctx, cancel := context.WithTimeout(ctx, putTimeout)
	defer cancel()
	select {
	case r.changing <- struct{}{}:
		defer func() { <-r.changing }()
	case <-ctx.Done():
		return nil, none, explain(ctx.Err())
	}
	for {
		if err := r.sync(ctx); err != nil { // A refusal, too, has to rest on the latest version.
			return nil, none, explain(err)
		}
		r.mu.Lock()
		before := r.entries[id]
		r.mu.Unlock()
		if before.unconfirmed { // It is about to be imported.
			before = r.keys.open(id, before.record)
		}
		next, err := decide(before)
		if err != nil || next == nil {
			return nil, none, err
		}
		next.Version = before.record.Version%kv.EndedProject + 1
		record, err := r.sealForAll(ctx, next, before.sealedBy)
		if err != nil {
			return nil, none, err
		}
		switch err := r.deps.Store.Put(ctx, record); {
		case err == nil:
			r.learn(record)
			return next, record, nil
		case !errors.Is(err, kv.ErrStale):
			return nil, none, explain(err)
		}
	}
}

// sync returns when the table has all that was committed before the call.
func (r *Registry) sync(ctx context.Context) error {
	err := r.deps.Store.Sync(ctx)
	for err == nil && !r.deps.Store.CaughtUp() { // It is importing the node's copy.
		err = wait.Sleep(ctx, importPoll)
	}
	r.readStore()
	return err
}

// sealForAll returns the record of a project. If the project has not been sealed with this node's key before, each node that answers needs that key.
func (r *Registry) sealForAll(ctx context.Context, p *project.Project, sealedBy string) (kv.Record, error) {
	record, err := r.keys.seal(p)
	switch {
	case err != nil:
		return record, fmt.Errorf("%w: %w", project.ErrInvalid, err)
	case len(record.Data) > kv.MaxValueBytes:
		return record, fmt.Errorf("%w: settings: they take %d bytes when sealed, and at most %d are possible",
			project.ErrInvalid, len(record.Data), kv.MaxValueBytes)
	case p.State.Gone() || sealedBy == r.keys[0].ID:
		return record, nil
	}
	for _, result := range r.askKeys.CallAll(ctx, r.deps.Cluster.Others(), new(struct{})) {
		if result.Err == nil && !slices.Contains(*result.Answer, r.keys[0].ID) {
			return record, fmt.Errorf("%w: node %s could not open what node %s seals: give all nodes the same projects.seal_key, and a new one first as projects.old_seal_key",
				project.ErrConflict, result.Node, r.deps.Cluster.Self())
		}
	}
	return record, nil
}

func (r *Registry) answerKeys(context.Context, mesh.NodeID, *struct{}) (*[]string, error) {
	ids := []string{}
	for _, key := range r.keys {
		ids = append(ids, key.ID)
	}
	return &ids, nil
}

// explain turns an error of the store into one of a project.Manager.
func explain(err error) error {
	if errors.Is(err, kv.ErrFull) {
		return fmt.Errorf("%w: the projects take all the space that the mesh has for them", project.ErrConflict)
	}
	return fmt.Errorf("%w: no quorum confirmed the change in time, but it may still take effect", project.ErrUnavailable)
}
