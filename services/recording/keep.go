package recording

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"path"
	"regexp"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/services/recording/compose"
	"github.com/meridian-sfu/meridian/services/recording/timeline"
)

// This file erases and deletes the recordings that have ended on this node.

const (
	maxListed      = 50_000
	expireInterval = 10 * time.Minute
	// The records of ended and deleted recordings are kept this long, for a node that has missed that or lost its disk. Each node has at most
	// maxRemembered, so that the homes have room for its open ones.
	remembered    = 7 * 24 * time.Hour
	maxRemembered = 20_000
)

func (s *Service) delete(ctx context.Context, id string) *failure {
	s.adoptNow(ctx, func(h *Recording) bool { return h.ID == id })
	if problem := s.remove(ctx, id); problem != nil {
		return problem
	}
	return s.commit(ctx, id)
}

func (s *Service) remove(ctx context.Context, id string) *failure {
	s.mu.Lock()
	r := cmp.Or(s.findLocked(id), s.standsInLocked(id))
	s.mu.Unlock()
	switch {
	case r == nil:
		return fail(ErrNotFound, "egress %.80q does not exist", id)
	case r.Node != s.self:
		return moving(id)
	case !r.Ended():
		return fail(ErrState, "recording %s is %s: stop it, and delete it when it has ended", id, r.State)
	}
	if err := s.purgeEverywhere(ctx, &purge{Recording: *r}); err != nil && !r.StartedAt.IsZero() {
		s.log.Warn("recording not deleted", "recording", id, "err", err)
		return fail(ErrUnavailable, "recording %s cannot be deleted now: %s", id, causeOf(err))
	}
	s.bury(r)
	return nil
}

// purge asks a node to delete files of a recording that has ended from its storage.
type purge struct {
	Recording Recording
	User      string `json:",omitempty"` // only the sources of this user; "": all files
}

// purgeEverywhere purges this node's storage, its mirrors, and the storages of the nodes which may have recorded
// earlier legs into their own. One that is away keeps its files until it returns.
func (s *Service) purgeEverywhere(ctx context.Context, p *purge) error {
	s.awaitWithout(p)
	p.Recording.Awaited = nil
	nodes, r := s.cluster.Others(), &p.Recording
	if s.cfg.shared() {
		nodes = nil
	} else if r.Leg-r.Adoptions == 1 {
		mirrors := s.mirrorsOf(r)
		nodes = slices.DeleteFunc(nodes, func(node mesh.NodeID) bool { return !slices.Contains(mirrors, node) })
	}
	for _, result := range s.methods.purge.CallAll(ctx, nodes, p) {
		if result.Err != nil {
			return unreachable(result.Err)
		} else if result.Answer.Problem != nil {
			return result.Answer.Problem
		}
	}
	return s.purge(ctx, p)
}

func (s *Service) purgeForPeer(ctx context.Context, p *purge) (*Recording, *failure) {
	if !valid(&p.Recording) {
		return nil, fail(ErrInvalid, "the recording has no valid ID, node or leg")
	}
	if p.Recording.deleted() && s.takeTombstone(&p.Recording) {
		return nil, fail(ErrUnavailable, "node %s has only just learned of the deletion", s.self)
	}
	if err := s.purge(ctx, p); err != nil {
		return nil, fail(ErrUnavailable, "node %s: %s", s.self, causeOf(err))
	}
	return nil, nil
}

// purgeFiles purges the one place that Recording.Apart names.
func (s *Service) purgeFiles(ctx context.Context, p *purge) error {
	r := &p.Recording
	if p.User != "" {
		return s.deleteSources(ctx, r, p.User)
	}
	if err := s.discardUploads(ctx, r.Folder()); err != nil {
		return err
	}
	for i := range r.Request.Job.Outputs {
		if err := s.deleteOutput(ctx, r, i); err != nil {
			return err
		}
	}
	if r.Request.Job.Fragmented() || r.Leg > 1 && !s.cfg.shared() { // Only the last node converts the copy of a link.
		if err := s.storeOf(r).Delete(ctx, path.Join(hlsFolder, r.ID)); err != nil {
			return err
		}
	}
	return s.storeOf(r).Delete(ctx, r.ID)
}

// discardUploads ends the uploads to a folder, such as that of a leg before a restart, which would bring its files back.
func (s *Service) discardUploads(ctx context.Context, folder string) error {
	for _, upload := range s.spool.Uploads(folder) {
		upload.Discard()
		select {
		case <-upload.Done():
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// deleteOutput deletes the files of an output that are outside the recording's folder and still its own. The claims go last.
func (s *Service) deleteOutput(ctx context.Context, r *Recording, output int) error {
	all, err := s.outputFiles(ctx, r, output) // are found before any is removed, since owns may look at them
	if err == nil {
		err = s.storeOf(r).Remove(ctx, all...)
	}
	if err != nil {
		return err
	}
	return s.release(ctx, r, r.claimable(&r.Request.Job.Outputs[output]))
}

// outputFiles returns the files of an output that are outside the recording's folder and still its own.
func (s *Service) outputFiles(ctx context.Context, r *Recording, output int) (all []string, _ error) {
	for _, set := range r.claimable(&r.Request.Job.Outputs[output]) {
		own, err := s.owns(ctx, r, output, set)
		if err != nil {
			return nil, err
		}
		if !own {
			continue
		}
		names, err := set.stored(ctx, s.storeOf(r))
		further, problem := s.furtherFiles(ctx, r, output)
		if err = cmp.Or(err, problem); err != nil {
			return nil, err
		}
		all = slices.Concat(all, names, further)
	}
	return all, nil
}

// deleteSources deletes the tracks of a user, and those that have come without the part of a timeline that names them.
func (s *Service) deleteSources(ctx context.Context, r *Recording, user string) error {
	names, err := s.legFilesOf(ctx, r)
	legs, problem := s.timelines(ctx, r)
	if err = cmp.Or(err, problem); err != nil {
		return err
	}
	ofOthers := map[string]bool{}
	for _, e := range timeline.Merge(slices.Collect(maps.Values(legs))...) {
		if e.Type == timeline.File {
			ofOthers[path.Join(r.ID, e.File)] = r.Users[mesh.Identity(e.Identity)] != user
		}
	}
	for _, name := range names {
		if !ofOthers[name] && isTrack(name) {
			if err := s.storeOf(r).Delete(ctx, name); err != nil {
				return err
			}
		}
	}
	return nil
}

var legFolder = regexp.MustCompile(`^[^/]+/\d{3,}-[^/]+$`)

func isTrack(name string) bool { return legFolder.MatchString(path.Dir(name)) && !namesFiles(name) }

// forget takes a recording off the list, and leaves its files.
func (s *Service) forget(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.releaseLocked(id)
	s.records.Withdraw(id)
	s.indexLocked(id)
}

// expire deletes recordings after the retention of their project, and shortens each project's list.
func (s *Service) expire(ctx context.Context) {
	for ctx.Err() == nil {
		s.mu.Lock()
		own := slices.Collect(maps.Values(s.ended))
		s.expireRecordsLocked()
		s.mu.Unlock()
		slices.SortFunc(own, func(a, b *Recording) int { return b.EndedAt.Compare(a.EndedAt) })
		listed := map[mesh.Project]int{}
		for _, r := range own {
			keep, known := s.keepOf(r.project())
			if r.Adoptions == 0 { // The loss of a node shortens no list.
				listed[r.project()]++
			}
			switch age := time.Since(r.EndedAt); {
			case ctx.Err() != nil || !known:
			case r.Request.Kind.rule() && age > remembered,
				keep == 0 && listed[r.project()] > maxListed && r.Sources() != SourcesDeleting:
				s.dropMirrors(ctx, r.ID, func(mesh.NodeID) bool { return true })
				s.forget(r.ID)
			case keep > 0 && age > keep:
				_ = s.remove(ctx, r.ID) // it is logged, and tried again
			case r.OfLinks() && !r.Transient():
				if err := s.convertCopy(ctx, r); err != nil && ctx.Err() == nil {
					s.log.Warn("copy of a broadcast not converted to MP4 yet", "recording", r.ID, "err", causeOf(err))
				}
			}
		}
		wait.For(ctx, expireInterval)
	}
}

// expireRecordsLocked drops the records that are no longer remembered.
func (s *Service) expireRecordsLocked() {
	var own []*Recording
	for r := range s.records.All() {
		switch {
		case r.Ended() && !r.recent() && len(s.unsettledLocked(r)) == 0, r.Node != s.self && s.gone(r):
			s.forgetCopyLocked(r.ID)
		case r.Ended() && r.Node == s.self:
			own = append(own, r)
		}
	}
	slices.SortFunc(own, func(a, b *Recording) int { return b.UpdatedAt.Compare(a.UpdatedAt) })
	for _, r := range own[min(len(own), maxRemembered):] {
		s.records.Withdraw(r.ID)
		s.storeSoonLocked(r.ID)
	}
}

// EraseIn removes a project's user from this node's recordings that have ended. One of that user alone is deleted. Of the others it deletes the user's own
// media files. It returns the recordings that still have something of the user, for the caller to name: those that have not ended, those with
// other people, and those with a file in a request's bucket, whose credentials are gone. These stay listed, so that the file can be found.
func (s *Service) EraseIn(ctx context.Context, in mesh.Project, user string) (ids []string, err error) {
	s.adoptNow(ctx, func(h *Recording) bool { return h.project() == in && slices.Contains(h.users(), user) })
	s.mu.Lock()
	found := slices.DeleteFunc(s.allLocked(), func(r *Recording) bool {
		return r.Node != s.self || r.project() != in || len(r.Users) < maxNamed && !slices.Contains(r.users(), user)
	})
	s.mu.Unlock()
	for _, r := range found {
		if !slices.Contains(r.users(), user) {
			named, problem := s.timelineNames(ctx, r, user)
			if err = errors.Join(err, problem); named {
				ids = append(ids, r.ID)
			}
			continue
		}
		if deleted, problem := s.eraseFrom(ctx, r, user); !deleted {
			ids, err = append(ids, r.ID), errors.Join(err, problem)
		}
	}
	return ids, err
}

// users returns the users whom a recording has or names.
func (r *Recording) users() []string {
	users := slices.Collect(maps.Values(r.Users))
	if named := cmp.Or(r.Publisher, r.Users[r.Request.Identity], string(r.Request.Identity)); named != "" {
		users = append(users, named)
	}
	return users
}

// wroteToABucket reports whether the recording may have files in a bucket that its request named.
func (r *Recording) wroteToABucket() bool {
	return !r.StartedAt.IsZero() && slices.ContainsFunc(r.Request.Job.Outputs, func(o compose.Output) bool { return o.Store != nil })
}
