package recording

import (
	"cmp"
	"context"
	"errors"
	"path"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/recording/compose"
	"github.com/meridian-sfu/meridian/services/recording/storage"
)

// Scope has the recordings of one project. The rooms and recordings of other projects do not exist for it.
type Scope struct {
	s       *Service
	project mesh.Project
}

// In returns the recordings of a project.
func (s *Service) In(p mesh.Project) Scope { return Scope{s, p} }

// Start is Service.Start for a room of the project.
func (in Scope) Start(ctx context.Context, q Request) (Recording, error) {
	if q.Room.Project() != in.project {
		return Recording{}, errNoRoom
	}
	return in.s.Start(ctx, q)
}

// List is Service.List for the project.
func (in Scope) List(ctx context.Context, q Query) []Recording {
	q.Project = in.project
	return in.s.List(ctx, q)
}

// Find returns a recording. Errors: ErrNotFound, and ErrUnavailable if the nodes that know it may be out of reach.
func (in Scope) Find(ctx context.Context, id string) (Recording, error) {
	r, err := in.findListed(ctx, id)
	if err == nil || id == "" {
		return r, err
	}
	if !in.s.cluster.Quorum() {
		return r, in.s.noQuorum()
	}
	results := in.s.methods.list.CallAll(ctx, in.s.cluster.MemberIDs(), &Query{Project: in.project, ID: id})
	if found, _ := merge(results); len(found) > 0 {
		return found[0], nil
	}
	for _, result := range results {
		if result.Err != nil {
			return r, fail(ErrUnavailable, "node %s does not answer, and may have egress %.80q: try again", result.Node, id)
		}
	}
	return r, err
}

func (in Scope) findListed(ctx context.Context, id string) (Recording, error) {
	if id != "" {
		if found := in.List(ctx, Query{ID: id}); len(found) > 0 {
			return found[0], nil
		}
	}
	return Recording{}, fail(ErrNotFound, "egress %.80q does not exist", id)
}

// Stop ends a recording; it is uploaded and composed afterwards. Errors: ErrNotFound, ErrState, ErrUnavailable.
func (in Scope) Stop(ctx context.Context, id string) (Recording, error) {
	return askItsNode(ctx, in, in.s.methods.stop, id, &target{id})
}

// SetLayout changes a recording's layout from now on. Errors: those of Stop, and ErrInvalid.
func (in Scope) SetLayout(ctx context.Context, id, layout string) (Recording, error) {
	if err := compose.CheckLayout(layout); err != nil || layout == "" {
		return Recording{}, fail(ErrInvalid, "layout: %v", cmp.Or(err, errors.New("is missing")))
	}
	return askItsNode(ctx, in, in.s.methods.layout, id, &layoutRequest{id, layout})
}

// UpdateStreams removes the streams to some URLs from a recording that was started with a stream output, and adds others. The recording
// stops if that leaves it no output. Errors: those of Stop, ErrInvalid and ErrExists.
func (in Scope) UpdateStreams(ctx context.Context, id string, add []compose.Output, remove []string) (Recording, error) {
	if len(add)+len(remove) == 0 || len(add) > compose.MaxOutputs || len(remove) > compose.MaxOutputs {
		return Recording{}, fail(ErrInvalid, "name 1 to %d streams to add or to remove", compose.MaxOutputs)
	}
	return askItsNode(ctx, in, in.s.methods.streams, id, &streamsRequest{id, streamChange{add, remove}})
}

// Delete removes a recording that has ended, with its files in the operator's storage. Those in a request's bucket stay. Errors: those of Stop.
func (in Scope) Delete(ctx context.Context, id string) error {
	r, err := in.Find(ctx, id)
	if err == nil {
		_, err = askKeepers(ctx, in.s, &r, func(node mesh.NodeID) (Recording, error) {
			return act(ctx, in.s.methods.delete, node, &target{id})
		})
	}
	return err
}

// Open opens the Playable output of a recording. Errors: ErrNotFound, ErrUnavailable.
func (in Scope) Open(ctx context.Context, id string) (f storage.File, name string, err error) {
	r, err := in.findNear(ctx, id)
	if err != nil {
		return nil, "", err
	}
	f, err = in.s.send(ctx, &r, r.Playable())
	return f, path.Base(r.Playable()), err
}

// OpenFile opens a file of an output in the operator's storage by its path. Errors: ErrNotFound, ErrUnavailable, ErrLimit.
func (in Scope) OpenFile(ctx context.Context, id, name string) (storage.File, error) {
	r, err := in.findNear(ctx, id)
	if err != nil {
		return nil, err
	}
	return in.s.send(ctx, &r, name)
}

// NeedsLinks reports whether the project's application gets files only from nodes: because the storage is each node's own disk or is encrypted,
// or because the application is not the operator's.
func (in Scope) NeedsLinks() bool {
	return !in.s.cfg.shared() || in.s.cfg.Storage.Key != "" || in.project != mesh.DefaultProject
}

// Policy is Service.Policy.
func (in Scope) Policy(room mesh.RoomName) mesh.ConsentPolicy { return in.s.Policy(room) }

// CanCompose is Service.CanCompose.
func (in Scope) CanCompose() error { return in.s.CanCompose() }

// findNear is findListed, without asking other nodes about a recording that this one knows.
func (in Scope) findNear(ctx context.Context, id string) (Recording, error) {
	if known := in.s.listKnown(&Query{Project: in.project, ID: id}); id != "" && len(known) > 0 {
		return known[0], nil
	}
	return in.findListed(ctx, id)
}

func askItsNode[Q any](ctx context.Context, in Scope, m *cluster.Method[Q, outcome], id string, q *Q) (Recording, error) {
	r, err := in.Find(ctx, id)
	if err != nil {
		return r, err
	}
	return act(ctx, m, r.Node, q)
}
