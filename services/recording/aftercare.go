package recording

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// This file finishes what a failed node has left undone for recordings that were stopped.

const (
	reviewInterval = 5 * time.Second
	// announcedAfter is the time with a quorum after which an announcement is delivered, or waits on other nodes too.
	announcedAfter = 10 * time.Second
	// giveUpAfter is how long the stopped recordings of a node wait for its return. It is longer than a reboot.
	giveUpAfter = 5 * time.Minute
)

// review runs until ctx ends.
func (s *Service) review(ctx context.Context) {
	goneSince := map[mesh.NodeID]time.Time{}
	for ; ctx.Err() == nil; wait.For(ctx, reviewInterval) {
		if !s.cluster.Quorum() {
			clear(goneSince)
			s.mu.Lock()
			for id := range s.announced {
				s.announced[id] = time.Now()
			}
			s.mu.Unlock()
			continue
		}
		unannounced, left := s.unfinished()
		for _, r := range unannounced {
			out := r.withoutSecrets()
			out.Request.Webhooks = r.Request.Webhooks
			s.deps.Announce(out)
		}
		maps.DeleteFunc(goneSince, func(node mesh.NodeID, _ time.Time) bool { return left[node] == nil })
		for node, recordings := range left {
			if since, ok := goneSince[node]; !ok {
				goneSince[node] = time.Now()
			} else if time.Since(since) >= giveUpAfter {
				delete(goneSince, node)
				s.wg.Go(func() { s.adopt(ctx, node, recordings) })
			}
		}
	}
}

// unfinished returns the recordings whose end this node has to announce again, and the stopped ones of each node that is gone. The first home of
// the room stands in for such a node.
func (s *Service) unfinished() (unannounced []*Recording, left map[mesh.NodeID][]*Recording) {
	left = map[mesh.NodeID][]*Recording{}
	s.mu.Lock()
	defer s.mu.Unlock()
	for r := range s.records.All() {
		if r.Records() || r.deleted() || s.gone(r) {
			continue
		}
		if r.Node != s.self {
			if !s.cluster.Gone(r.Node) || s.coordinator(r.Request.Room, r.Regions) != s.self {
				continue
			}
			left[r.Node] = append(left[r.Node], r)
		}
		switch at, announced := s.announced[r.ID]; {
		case !r.Announcing:
		case !announced:
			s.announced[r.ID], unannounced = time.Now(), append(unannounced, r)
		case s.ended[r.ID] != nil && time.Since(at) >= announcedAfter:
			next := *s.ended[r.ID]
			next.Announcing, next.Request.Webhooks, next.Version = false, nil, r.Version+1
			s.ended[r.ID] = &next
			s.records.Put(&next)
		}
	}
	maps.DeleteFunc(s.announced, func(id string, _ time.Time) bool { r := s.records.Get(id); return r == nil || !r.Announcing })
	return unannounced, left
}

// adopt takes over the stopped recordings of a node that does not return. Those that have ended, and have no live
// mirror, go into this node's list if it can read their files, so that they still expire and can be deleted.
// Those that only that node could compose fail, until it returns.
func (s *Service) adopt(ctx context.Context, node mesh.NodeID, recordings []*Recording) {
	if s.cluster.HeardByOthers(ctx, node, string(recordings[0].Request.Room)) {
		return
	}
	for _, r := range recordings {
		next := r.nextLeg(s.self, false)
		switch {
		case r.StartedAt.IsZero(): // It has no files.
		case r.Ended() && s.hasLiveMirror(ctx, r):
			continue
		case s.cfg.shared():
			if !s.readsFilesOf(ctx, r) {
				continue
			}
		case r.Ended():
			continue
		case len(r.Mirrors) == 0:
			next.Awaited = &awaited{Error: cmp.Or(r.Awaited, &awaited{Error: r.Error}).Error}
			next.Error = fmt.Sprintf("node %s failed before it had made the outputs, and the sources are on its disk: "+
				"set recording.storage, so that another node can finish a recording", node)
		}
		s.mu.Lock()
		if s.findLocked(r.ID) == r && s.cluster.Gone(node) && ctx.Err() == nil {
			s.records.Put(next)
		}
		s.mu.Unlock()
	}
}

func (s *Service) hasLiveMirror(ctx context.Context, r *Recording) bool {
	surveys := map[string]survey{}
	s.survey(ctx, slices.DeleteFunc(slices.Clone(r.Mirrors), s.away), []string{r.ID}, surveys)
	return slices.ContainsFunc(slices.Collect(maps.Values(surveys[r.ID])), func(h holding) bool { return h.Files })
}

// readsFilesOf reports whether this node sees what the shared storage has to have of another node's recording.
func (s *Service) readsFilesOf(ctx context.Context, r *Recording) bool {
	files, _ := s.sampleOf(ctx, r)
	return len(files) > 0 || r.Sheds && !r.storesOutputs()
}
