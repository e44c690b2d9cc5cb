package recording

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// This file has what a node knows of recordings: its own, and the records of others.

const (
	copies     = 3       // These nodes watch a recording's node, and so are the witnesses of its failure.
	maxRecords = 50_000  // It limits those from one node, with the ended ones that are remembered.
	maxKeys    = 500_000 // It limits those of one node in the index.
)

func (s *Service) newRecords(service *cluster.Service) *cluster.Records[Recording] {
	return cluster.NewRecords(service, "recordings", cluster.RecordsConfig[Recording]{
		Lock: &s.mu, Copies: copies, PerPeer: maxRecords,
		Head: func(r *Recording) (cluster.Head, bool) {
			leg := uint64(r.Leg) // #nosec G115 -- positive if r is valid
			return cluster.Head{Key: r.ID, Place: string(r.Request.Room), Regions: r.Regions, Writer: r.Node, Epoch: leg, Version: r.Version, Final: r.Ended()}, valid(r)
		},
		Replaces: s.replacesLocked, Changed: s.changedLocked, Readers: s.readers, Successor: s.successor, Inherit: s.inheritLocked,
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
	return cmp.Or(s.ownLocked(id), s.records.Get(id))
}

// knownLocked returns the recordings that this node knows, without the ended ones of its list.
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
func (s *Service) changedLocked(_ mesh.NodeID, r, _ *Recording) {
	if r == nil {
		return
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
	s.releaseLocked(r.ID, r.Node)
	switch ctx := s.ctx; {
	case r.Node != s.self:
		if own != nil && !own.Records() && r.Records() && ctx != nil {
			s.wg.Go(func() { s.repeatStop(ctx, r) })
		}
	case own == nil && (r.Ended() || s.gone(r)): // It was deleted.
		s.records.Withdraw(r.ID)
	case r.Ended():
		s.ended[r.ID] = r
	case ctx == nil || time.Since(r.UpdatedAt) > staleAfter || own != nil && own.Leg == r.Leg:
		s.paused[r.ID] = r
	default:
		s.startJobLocked(ctx, r)
	}
}

// releaseLocked gives up this node's state of a recording, for a later one of a node.
func (s *Service) releaseLocked(id string, to mesh.NodeID) {
	if to != s.self && s.ownLocked(id) != nil {
		s.files.remove(id)
	}
	if j := s.jobs[id]; j != nil {
		j.wake()
	}
	delete(s.jobs, id)
	delete(s.paused, id)
	delete(s.ended, id)
}

// indexLocked lets other nodes find a recording if it is this node's: by its ID, by its room, and until it ends by its files in buckets of requests.
func (s *Service) indexLocked(id string) {
	var keys []string
	if r := s.ownLocked(id); r != nil {
		keys = []string{r.ID, string(r.Request.Room)}
		for i := range r.Request.Job.Outputs {
			keys = append(keys, r.bucketKeys(i)...)
		}
	}
	s.index.Set(id, keys...)
}

// repeatStop stops a recording that was stopped on this node while its successor could not be reached.
func (s *Service) repeatStop(ctx context.Context, r *Recording) {
	for ctx.Err() == nil {
		if _, err := s.In(r.project()).Stop(ctx, r.ID); !errors.Is(err, ErrUnavailable) {
			return
		}
		wait.For(ctx, time.Second)
	}
}
