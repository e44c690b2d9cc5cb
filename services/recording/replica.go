package recording

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// This file has what a node knows of recordings: its own, and the records of others.

const (
	copies     = 5       // A change is acknowledged when so many nodes have it, or a majority, so it outlasts four failures.
	askedHomes = 3       // So many of them are asked about a room.
	maxRecords = 50_000  // limits the records from one node, including remembered ended ones
	maxKeys    = 500_000 // limits the keys of one node in the index
)

func (s *Service) newRecords(service *cluster.Service) *cluster.Records[Recording] {
	return cluster.NewRecords(service, "recordings", cluster.RecordsConfig[Recording]{
		Lock: &s.mu, Copies: copies, PerPeer: maxRecords,
		Head: func(r *Recording) (cluster.Head, bool) {
			leg := uint64(r.Leg) // #nosec G115 -- positive if r is valid
			return cluster.Head{Key: r.ID, Place: string(r.Request.Room), Regions: r.Regions, Writer: r.Node, Epoch: leg, Version: r.Version, Final: r.Ended()}, valid(r)
		},
		Replaces: s.replacesLocked, Changed: s.changedLocked, Readers: s.readers, Successor: s.successor, Inherit: s.inheritLocked, Store: s.store,
	})
}

// valid reports whether a recording from outside has names that are safe in paths.
func valid(r *Recording) bool {
	_, err := mesh.ParseNodeID(string(r.Node))
	if err == nil && r.project() != mesh.DefaultProject {
		err = r.Request.Room.Check()
	}
	return err == nil && r.Leg > 0 && len(r.ID) > len(idPrefix) && r.ID[:len(idPrefix)] == idPrefix && pathElement(r.ID) == r.ID
}

// replacesLocked is Recording.supersedes, except that no other node changes a leg that this one runs or has ended.
func (s *Service) replacesLocked(r, old *Recording) bool {
	return r.supersedes(old) && (r.Node != s.self || r.Leg != old.Leg || s.jobs[r.ID] == nil && s.ended[r.ID] == nil)
}

// ownLocked returns a recording of this node, or nil.
func (s *Service) ownLocked(id string) *Recording {
	if j := s.jobs[id]; j != nil {
		return j.last
	}
	return cmp.Or(s.paused[id], s.ended[id])
}

// findLocked returns what this node knows of a recording, or nil.
func (s *Service) findLocked(id string) *Recording {
	if r := cmp.Or(s.ownLocked(id), s.records.Get(id)); r != nil && !r.deleted() {
		return r
	}
	return nil
}

// knownLocked returns the recordings that this node knows, with tombstones and without the ended ones of its list.
func (s *Service) knownLocked() iter.Seq[*Recording] {
	return func(yield func(*Recording) bool) {
		for _, r := range s.paused {
			if !yield(r) {
				return
			}
		}
		for r := range s.records.All() {
			if s.paused[r.ID] == nil && s.ended[r.ID] == nil && !yield(r) {
				return
			}
		}
	}
}

// allLocked returns all recordings that this node knows.
func (s *Service) allLocked() []*Recording {
	all := slices.Collect(s.knownLocked())
	for _, r := range s.ended {
		all = append(all, r)
	}
	return all
}

// changedLocked starts or supersedes this node's job for a new version of a recording.
func (s *Service) changedLocked(from mesh.NodeID, r, old *Recording) {
	if r == nil {
		s.storeSoonLocked(old.ID)
		return
	}
	if r.Ended() {
		s.endedLocked(r)
	}
	if old == nil || r.Leg != old.Leg || r.Node != old.Node || r.State != old.State || r.Ended() {
		s.storeSoonLocked(r.ID)
	}
	own := s.ownLocked(r.ID)
	if own != nil && own != r && !s.replacesLocked(r, own) {
		if own.Ended() { // The sender has missed the end.
			s.records.Put(own)
		}
		return
	}
	defer s.indexLocked(r.ID)
	if own == r {
		return
	}
	before := cmp.Or(own, old)
	if r.deleted() && (own != nil || from != s.self && old != nil && old.Leg > 1 && !s.cfg.shared()) {
		s.purgeSoonLocked(before)
	}
	adopted := own != nil && own.hasMirror() && own.EndedAt.Equal(r.EndedAt) && r.Node != s.self && !r.deleted()
	if adopted {
		s.yieldLocked(own, r.Node)
	}
	s.releaseLocked(r.ID)
	s.keepStoppedLocked(before, r)
	switch ctx := s.ctx; {
	case r.Node != s.self || r.deleted() || r.Ended() && s.mirror.held[r.ID] != nil:
	case own == nil && (s.gone(r) || r.Ended() && !r.recent()): // It was deleted.
		s.records.Withdraw(r.ID)
	case r.Ended():
		s.ended[r.ID] = r
	case ctx == nil || !s.records.Fresh(r) || time.Since(r.UpdatedAt) > staleAfter: // An earlier process may have begun this leg.
		s.paused[r.ID] = r
	default:
		s.startJobLocked(ctx, r)
	}
}

// releaseLocked gives up this node's state of a recording.
func (s *Service) releaseLocked(id string) {
	if s.ownLocked(id) != nil {
		s.storeSoonLocked(id)
		delete(s.mirror.checks, id)
	}
	if j := s.jobs[id]; j != nil {
		j.wake()
	}
	delete(s.jobs, id)
	delete(s.paused, id)
	delete(s.ended, id)
	delete(s.crowds, id)
}

// indexLocked lets other nodes find a recording if this node has it: by its ID, by its room, and until it ends by
// its files in buckets of requests.
func (s *Service) indexLocked(id string) {
	var keys []string
	if r := cmp.Or(s.ownLocked(id), s.mirror.held[id]); r != nil && (r.Ended() || !r.Partial) {
		keys = []string{r.ID, string(r.Request.Room)}
		for i := range r.Request.Job.Outputs {
			keys = append(keys, r.bucketKeys(i)...)
		}
	}
	s.index.Set(id, keys...)
}

// keepStoppedLocked stops a recording again whose later leg has begun without knowing of the stop. before may be nil.
func (s *Service) keepStoppedLocked(before, r *Recording) {
	if ctx := s.ctx; ctx != nil && before != nil && !before.Records() && r.Records() {
		s.wg.Go(func() { s.repeatStop(ctx, r) })
	}
}

func (s *Service) repeatStop(ctx context.Context, r *Recording) {
	for ctx.Err() == nil {
		if _, err := s.In(r.project()).Stop(ctx, r.ID); !errors.Is(err, ErrUnavailable) {
			return
		}
		wait.For(ctx, time.Second)
	}
}
