package recording

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// This file decides which node goes on with a recording.

const (
	// staleAfter is the age from which a recording that names this node is not started at once: it may have ended long ago.
	staleAfter = time.Minute
	// aloneAfter is how long a node that starts waits for a quorum before it goes on with its recordings without having heard of successors.
	aloneAfter = 30 * time.Second
)

// recorders returns the nodes that may begin a leg: those that are live, do not drain and are inside the room's pin, and of these the ones in
// Config.Regions if any is.
func (s *Service) recorders(pin mesh.Pin) []mesh.NodeID { return s.recordersWithout(pin, "") }

func (s *Service) recordersWithout(pin mesh.Pin, node mesh.NodeID) (all []mesh.NodeID) {
	live := s.cluster.Among(pin, s.cluster.Live())
	var preferred []mesh.NodeID
	for _, m := range s.cluster.Members() {
		if _, isLive := slices.BinarySearch(live, m.ID); !isLive || m.Draining || m.ID == node {
			continue
		}
		all = append(all, m.ID)
		if slices.Contains(s.cfg.Regions, m.Region) {
			preferred = append(preferred, m.ID)
		}
	}
	if len(preferred) > 0 {
		return preferred
	}
	return all
}

// heir returns the node that goes on if the recording's node fails, or "". To finish a recording, a node has to read its files, if it has any.
func (s *Service) heir(r *Recording) mesh.NodeID {
	nodes := s.recordersWithout(r.Regions, r.Node)
	readable := r.StartedAt.IsZero() || s.cfg.shared() || !r.Ended() && len(r.Mirrors) > 0
	if len(nodes) == 0 || !r.Records() && !readable {
		return ""
	}
	return cluster.HomesAmong(nodes, string(r.Request.Room), 1)[0]
}

// readers returns the nodes beside the homes of its room that get a recording. The heir is one, so that it watches the recording's node.
func (s *Service) readers(r *Recording) []mesh.NodeID {
	var nodes []mesh.NodeID
	if r.Ended() {
		nodes = slices.Clip(r.Mirrors) // Its former node may be among them.
	}
	if heir := s.heir(r); heir != "" && !slices.Contains(nodes, heir) {
		nodes = append(nodes, heir)
	}
	return nodes
}

// successor is heir for the cluster. A recording that has none stays where it is.
func (s *Service) successor(r *Recording) mesh.NodeID {
	if heir := s.heir(r); heir != "" {
		return heir
	}
	return s.self
}

func (s *Service) inheritLocked(r *Recording) {
	if s.heir(r) == s.self {
		s.orphans[r.ID] = r
		wait.Wake(s.wake)
	}
}

// takeOver goes on with the recordings that this node has inherited, unless only its path to their node has failed.
func (s *Service) takeOver(ctx context.Context, began time.Time) {
	byNode := map[mesh.NodeID][]*Recording{}
	s.mu.Lock()
	for _, r := range s.orphans {
		// After a restart of all, the node that alone has the files so far gets the time to start too.
		awaited := !s.cfg.shared() && r.UpdatedAt.Before(began) && time.Since(began) < aloneAfter
		if s.findLocked(r.ID) == r && !awaited {
			byNode[r.Node] = append(byNode[r.Node], r)
		}
	}
	clear(s.orphans)
	s.mu.Unlock()
	var wg sync.WaitGroup
	for node, orphans := range byNode {
		wg.Go(func() {
			if !s.cluster.Gone(node) || s.cluster.HeardByOthers(ctx, node, string(orphans[0].Request.Room)) {
				return
			}
			for _, r := range orphans {
				wg.Go(func() { s.goOn(ctx, r, s.holders(ctx, &Query{Room: r.Request.Room}), briefTimeout) })
			}
		})
	}
	wg.Wait()
}

// resume goes on with this node's recordings from before its start, once the other nodes can say whether they have. It asks all of them, because
// the homes may have started just now, too.
func (s *Service) resume(ctx context.Context, running time.Duration) {
	s.mu.Lock()
	paused := slices.Collect(maps.Values(s.paused))
	s.mu.Unlock()
	if len(paused) == 0 || !s.cluster.Quorum() && running < aloneAfter {
		return
	}
	var wg sync.WaitGroup
	for _, r := range paused {
		wg.Go(func() { s.goOn(ctx, r, s.cluster.Live(), askTimeout) })
	}
	wg.Wait()
}

// nextLeg returns the recording as that of a node that goes on with it.
func (r Recording) nextLeg(node mesh.NodeID, handover bool) *Recording {
	r.Earlier = append(slices.Clip(r.Earlier), r.Node)
	r.Node, r.Leg, r.Handover, r.UpdatedAt = node, r.Leg+1, handover, now()
	return &r
}

// goOn begins the next leg of a recording on this node, unless one of some nodes tells of a later state within a timeout.
func (s *Service) goOn(ctx context.Context, r *Recording, nodes []mesh.NodeID, timeout time.Duration) {
	asking, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	list, deleted := s.collect(asking, nodes, &Query{Project: r.project(), ID: r.ID, Rules: true})
	latest := first(list)
	if latest.supersedes(r) && !latest.Ended() { // Lists lack the secrets of a state. With the whole of it, this node decides anew.
		refreshing, cancel := context.WithTimeout(ctx, briefTimeout)
		defer cancel()
		s.records.Refresh(refreshing, r.ID, nodes)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.findLocked(r.ID) != r || ctx.Err() != nil:
	case s.gone(r):
		s.forgetCopyLocked(r.ID)
		s.releaseLocked(r.ID)
		s.indexLocked(r.ID)
	case deleted[r.ID]:
		s.records.Put(r.tombstone(s.self))
	case latest.Ended() && latest.supersedes(r):
		s.forgetCopyLocked(r.ID)
		s.records.Take(latest.Node, &latest)
	case latest.Leg > r.Leg || latest.Leg == r.Leg && latest.Node > r.Node:
		s.forgetCopyLocked(r.ID) // The answer has no secrets. The recording's node sends the whole to those that need it.
		s.releaseLocked(r.ID)
		s.keepStoppedLocked(r, &latest)
		s.indexLocked(r.ID)
	default:
		next := r.nextLeg(s.self, false)
		if latest.supersedes(r) && !latest.Records() {
			next.State, next.StoppedAt = latest.State, latest.StoppedAt
		}
		next.SeenAt = r.UpdatedAt
		s.log.Info("recording continued", "recording", r.ID, "room", r.Request.Room, "from", r.Node)
		s.metrics.continued.Inc()
		s.records.Put(next)
	}
}

// handOver names successors for the recordings of a node that drains. Those with live outputs go to the ones of a few nodes that have most room.
func (s *Service) handOver(ctx context.Context) {
	s.mu.Lock()
	jobs := slices.DeleteFunc(slices.Collect(maps.Values(s.jobs)), func(j *job) bool { return !j.last.Records() })
	s.mu.Unlock()
	drains := func(m mesh.NodeInfo) bool { return m.ID == s.self && m.Draining }
	if len(jobs) == 0 || !slices.ContainsFunc(s.cluster.Members(), drains) {
		return
	}
	group := cluster.HomesAmong(s.recorders(""), string(s.self), askedAtOnce)
	var free map[mesh.NodeID]int
	if slices.ContainsFunc(jobs, func(j *job) bool { r, _ := j.state(); return s.composesLive(r) }) {
		free = s.capacities(ctx, group)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, j := range jobs {
		node := s.heir(j.last)
		if s.jobs[j.id] != j || !j.last.Records() || node == "" {
			continue
		}
		if roomy := s.cluster.Among(j.last.Regions, byCapacity(group, free)); len(roomy) > 0 && s.composesLive(j.last) {
			node = roomy[0]
			free[node]--
		}
		j.countUntilLocked(now())
		next := j.last.nextLeg(node, true)
		if next.lacksEarlierLegs(&s.cfg) && s.givesLegs(node) {
			s.unfetched[j.id] = true
		}
		s.records.Put(next)
	}
}

// HandingOver reports whether a node that drains still has something of a running recording that another node is about
// to take: the recording itself, the overlap with the next leg, or files that are only on this node's disk.
// An ephemeral node also waits for the mirrors of its ended recordings.
func (s *Service) HandingOver() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, share := range s.shares {
		for j := range share.jobs {
			if j.last.Records() && (s.jobs[j.id] != j || s.heir(j.last) != "") {
				return true
			}
		}
	}
	return len(s.unfetched) > 0 || s.awaitsMirrorsLocked()
}
