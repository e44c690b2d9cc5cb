package recording

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"os"
	"path"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/services/recording/compose"
	"github.com/meridian-sfu/meridian/services/recording/timeline"
)

// This file deletes the sources of a recording of which only the outputs are to stay: the tracks and timelines of its
// legs, and its work files. The entry stays, and has what is left to do, so whoever adopts it goes on:
//
//	Sheds       set with the final state, if the outputs lack nothing
//	Shed        a majority has stored that end, and the recording's node has deleted its sources; the mirror follows
//	SourcesAt   each node of a leg is asked until it confirms, however long it is away

// SourcesState says what has become of the tracks and timelines of a recording that has ended.
type SourcesState string

// The states of sources.
const (
	SourcesKept     SourcesState = "kept"
	SourcesDeleting SourcesState = "deleting" // a node has yet to confirm it
	SourcesDeleted  SourcesState = "deleted"
)

// Sources returns the state of an ended recording's sources, or "" if it has never had any.
func (r *Recording) Sources() SourcesState {
	switch {
	case r.StartedAt.IsZero():
		return ""
	case !r.Sheds:
		return SourcesKept
	case !r.Shed || len(r.SourcesAt) > 0:
		return SourcesDeleting
	}
	return SourcesDeleted
}

// shedder returns the function that decides about the sources of a recording once that is concluded. That function
// may be called with Service.mu held.
func (s *Service) shedder(r *Recording) func(*Recording) {
	nodes := append(s.nodesOfLegs(r), s.self)
	outputsOnly := s.rulesOf(r.project()).OutputsOnly
	return func(r *Recording) {
		if (outputsOnly || r.wroteToABucket() && !r.storesOutputs()) && r.delivered() {
			r.Sheds = true
			r.SourcesAt = slices.Compact(slices.Sorted(slices.Values(slices.Concat(nodes, s.mirrorsOfLegs(r)))))
		}
	}
}

// storesOutputs reports whether an output is a file in the operator's storage.
func (r *Recording) storesOutputs() bool {
	return slices.ContainsFunc(r.Request.Job.Outputs, func(o compose.Output) bool {
		return !o.Format.Stream() && o.Store == nil
	})
}

// delivered reports whether the files of a recording have all that its sources could give them. One whose composer
// could not read a source has not.
func (r *Recording) delivered() bool {
	whole := r.State == Complete || r.State == LimitReached
	if !whole || r.Awaited != nil || r.StartedAt.IsZero() || r.Request.Kind.rule() || r.OfLinks() {
		return false
	}
	for i, o := range r.Request.Job.Outputs {
		if o.Format.Stream() {
			continue
		}
		if i >= len(r.Results) || r.Results[i].Error != "" || r.Results[i].Size == 0 || len(r.Results[i].Warnings) > 0 {
			return false
		}
	}
	return true
}

// shedAll deletes the sources of this node's recordings, until ctx ends.
func (s *Service) shedAll(ctx context.Context) {
	failedAt := map[string]time.Time{}
	for wait.For(ctx, reviewInterval) {
		maps.DeleteFunc(failedAt, func(_ string, at time.Time) bool { return time.Since(at) >= mendInterval })
		var due []*Recording
		s.mu.Lock()
		for id, r := range s.ended {
			// An end that has to be announced again keeps its version, by which receivers know that they have had it.
			if r.Sources() == SourcesDeleting && failedAt[id].IsZero() && (!r.Announcing || !r.recent()) {
				due = append(due, r)
			}
		}
		s.mu.Unlock()
		for _, r := range due {
			if err := s.shed(ctx, r); err != nil && ctx.Err() == nil {
				failedAt[r.ID] = time.Now()
				s.log.Warn("sources of a recording not deleted yet", "recording", r.ID, "err", err)
			}
		}
	}
}

func (s *Service) shed(ctx context.Context, r *Recording) error {
	if !r.Shed {
		if !s.cluster.Quorum() {
			return nil
		}
		if err := s.shedOwn(ctx, r); err != nil {
			return err
		}
	}
	nodes := slices.DeleteFunc(slices.Clone(r.SourcesAt), func(node mesh.NodeID) bool {
		return s.away(node) || !s.givesLegs(node)
	})
	var confirmed []mesh.NodeID
	var problem error
	for _, result := range s.methods.shed.CallAll(ctx, nodes, new(r.withoutSecrets())) {
		switch {
		case result.Err != nil:
			problem = result.Err
		case result.Answer.Problem != nil:
			problem = result.Answer.Problem
		default:
			confirmed = append(confirmed, result.Node)
		}
	}
	if len(confirmed) > 0 {
		s.changeEnded(r, func(r *Recording) {
			r.SourcesAt = slices.DeleteFunc(slices.Clone(r.SourcesAt), func(node mesh.NodeID) bool {
				return slices.Contains(confirmed, node)
			})
		})
	}
	return problem
}

// shedOwn deletes the sources in the storage of the recording's node.
func (s *Service) shedOwn(ctx context.Context, r *Recording) error {
	users, err := s.usersInOutputs(ctx, r)
	if err != nil {
		return errors.New(causeOf(err))
	}
	if len(users) > len(r.Users) {
		s.changeEnded(r, func(r *Recording) { r.Users = users })
	}
	if err := cmp.Or(s.store(r.ID), s.confirmEnd(ctx, r)); err != nil {
		return err
	}
	if err := s.deleteLegs(ctx, r); err != nil {
		return errors.New(causeOf(err))
	}
	s.changeEnded(r, func(r *Recording) {
		r.Shed, r.Revision, r.Emptied = true, r.Revision+1, r.Emptied || !r.storesOutputs()
		delete(s.crowds, r.ID)
		delete(s.mirror.checks, r.ID)
	})
	wait.Wake(s.mirror.wake)
	return nil
}

// confirmEnd fails unless this node's end of a recording is the one that holds. If it was cut off, another node may
// have gone on, and needs its leg.
func (s *Service) confirmEnd(ctx context.Context, r *Recording) error {
	s.mu.Lock()
	remembers := s.records.Get(r.ID) != nil
	s.mu.Unlock()
	if remembers {
		return s.records.Commit(ctx, r.ID)
	}
	answers, missing := s.methods.list.Gather(ctx, &Query{Project: r.project(), ID: r.ID})
	list, _ := merge(answers)
	if latest := first(list); len(missing) > 0 || latest.Leg != r.Leg || latest.Node != s.self {
		return errors.New("another node may have gone on with it")
	}
	return nil
}

// usersInOutputs returns Recording.Users with everybody else who has media or a tile. An erasure finds those of a
// large recording in its timeline only while that is there.
func (s *Service) usersInOutputs(ctx context.Context, r *Recording) (map[mesh.Identity]string, error) {
	legs, err := s.timelines(ctx, r)
	users, userOf := map[mesh.Identity]string{}, map[string]string{}
	for _, e := range timeline.Merge(slices.Collect(maps.Values(legs))...) {
		if e.Type == timeline.Joined {
			userOf[e.Identity] = e.User
		}
		if e.Type == timeline.File || e.Type == timeline.Joined && !e.Audience {
			users[mesh.Identity(e.Identity)] = cmp.Or(userOf[e.Identity], e.Identity)
		}
	}
	maps.Copy(users, r.Users)
	return users, err
}

// changeEnded makes the next version of an own ended recording, unless that has gone to another leg.
func (s *Service) changeEnded(r *Recording, change func(*Recording)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if latest := s.ended[r.ID]; latest != nil && latest.Leg == r.Leg {
		next := *latest
		change(&next)
		s.replaceEndedLocked(&next)
	}
}

// shedForPeer deletes what this node has left of its legs. It refuses while it may still write to one.
func (s *Service) shedForPeer(ctx context.Context, r *Recording) (*Recording, *failure) {
	if !valid(r) || !r.Sheds {
		return nil, fail(ErrInvalid, "it is no recording that sheds its sources")
	}
	s.mu.Lock()
	paused := s.paused[r.ID] != nil
	s.mu.Unlock()
	if paused || s.mayWrite(r) {
		return nil, fail(ErrUnavailable, "node %s has yet to end its leg", s.self)
	}
	if err := s.deleteLegs(ctx, r); err != nil {
		return nil, fail(ErrUnavailable, "node %s: %s", s.self, causeOf(err))
	}
	return nil, nil
}

// deleteLegs deletes the legs of a recording that this node has, in place and apart, and its work files. The
// recording's folder stays if the storage has outputs: by it the node knows that it has not lost them.
func (s *Service) deleteLegs(ctx context.Context, r *Recording) error {
	if err := s.discardUploads(ctx, r.Placed(false).Folder()); err != nil {
		return err
	}
	places := []*Recording{r.Placed(false)}
	if !s.cfg.shared() {
		places = append(places, r.Placed(true))
	}
	for _, placed := range places {
		store, folders := s.storeOf(placed), []string{r.ID}
		if r.storesOutputs() {
			names, err := s.legFilesOf(ctx, placed)
			if err != nil {
				return err
			}
			folders = nil
			for _, name := range names {
				if r.inFolder(name) {
					folders = append(folders, path.Dir(name))
				}
			}
		}
		for _, folder := range slices.Compact(folders) {
			if err := store.Delete(ctx, folder); err != nil {
				return err
			}
		}
	}
	return os.RemoveAll(s.workDir(r.ID))
}
