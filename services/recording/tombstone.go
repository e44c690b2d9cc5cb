package recording

import (
	"context"
	"math"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// This file keeps a deleted recording deleted, whatever a node that was away still has of it.

// tombstoneLeg marks the record of a deleted recording. As the last possible leg it supersedes all others, also on a node that knows no tombstones.
const tombstoneLeg = math.MaxInt32

// tombstone returns the record by which a node says that a recording is deleted. It names nobody who was recorded.
func (r *Recording) tombstone(node mesh.NodeID) *Recording {
	return &Recording{
		ID: r.ID, Request: Request{Room: r.Request.Room}, Regions: r.Regions, Node: node, Leg: tombstoneLeg,
		State: Aborted, CreatedAt: r.CreatedAt, EndedAt: now(), UpdatedAt: now(),
	}
}

func (r *Recording) deleted() bool { return r.Leg == tombstoneLeg }

// bury replaces an own recording, whose files are gone, by its tombstone.
func (s *Service) bury(r *Recording) {
	s.mu.Lock()
	s.releaseLocked(r.ID)
	s.records.Put(r.tombstone(s.self))
	s.mu.Unlock()
	_ = s.store(r.ID) // The list's entry is gone in any case.
}

// purgeSoonLocked deletes the files that this node has kept of a recording whose deletion it has missed, or is still writing.
func (s *Service) purgeSoonLocked(r *Recording) {
	ctx, j := s.ctx, s.jobs[r.ID]
	if ctx == nil {
		s.unpurged = append(s.unpurged, r)
		return
	}
	s.wg.Go(func() {
		if j != nil {
			<-j.done
		}
		s.purgeUntilDone(ctx, r)
	})
}

func (s *Service) purgeUntilDone(ctx context.Context, r *Recording) {
	select {
	case <-s.spool.Resumed():
	case <-ctx.Done():
	}
	for ctx.Err() == nil && s.purge(ctx, &purge{Recording: *r}) != nil {
		wait.For(ctx, storageRetry)
	}
}
