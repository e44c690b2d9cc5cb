package recording

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/recording/compose"
	"github.com/meridian-sfu/meridian/tenant/project"
)

// This file takes a new recording to its node. The coordinator of its room refuses a second one for the same request, and the node one that it has
// no room for.

const (
	maxOpen     = 5000
	pathsWithin = 2 * time.Second // The first answer waits this long for the paths that the node settles on.
	askedAtOnce = 8               // So many nodes are asked for their capacity at a time.
)

// place returns the node for a new recording: the one with most of its sources, which then need not cross the mesh.
func (s *Service) place(q *Request, pin mesh.Pin, people []mesh.Participant) mesh.NodeID {
	nodes := s.recorders(pin)
	if len(nodes) == 0 {
		return s.self
	}
	weight := map[mesh.NodeID]int{s.self: 1}
	for i := range people {
		p := &people[i]
		if q.concerns(p) && !p.Permission.Hidden {
			weight[p.Node] += 2 * (1 + len(p.Sources))
		}
	}
	if best := slices.MaxFunc(nodes, func(a, b mesh.NodeID) int { return cmp.Compare(weight[a], weight[b]) }); weight[best] > 0 {
		return best
	}
	return cluster.HomesAmong(nodes, string(q.Room), 1)[0]
}

// create is the coordinator's part. It accepts a new recording unless the same runs already.
func (s *Service) create(ctx context.Context, q *Recording) (*Recording, *failure) {
	if !valid(q) {
		return nil, fail(ErrInvalid, "the recording has no valid ID, node or leg")
	}
	r := *q
	if other := s.reserve(&r, s.writtenElsewhere(ctx, &r)); other != nil {
		return other, fail(ErrExists, "recording %s serves the same request already: stop it, or ask for other outputs", other.ID)
	}
	r, err := s.assign(ctx, r)
	if errors.Is(err, ErrLimit) && r.Automatic {
		r.Node, r.State, r.StoppedAt, r.Error = q.Node, Ending, now(), err.Error()
		r, err = s.beginAt(ctx, r, r.Node)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.creating, r.ID)
	if problem, failed := errors.AsType[*failure](err); failed {
		return nil, problem
	}
	return &r, nil
}

// reserve returns the recording that serves the same request. If there is none, it notes r as being created, and renames its outputs that
// another recording writes. taken has those that are known to be.
func (s *Service) reserve(r *Recording, taken []bool) *Recording {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, other := range slices.AppendSeq(slices.Collect(s.knownLocked()), maps.Values(s.creating)) {
		if other.Fingerprint == r.Fingerprint && other.RoomID == r.RoomID && other.Records() {
			return other
		}
		for i := range taken {
			for k := range other.Request.Job.Outputs {
				taken[i] = taken[i] || slices.ContainsFunc(other.bucketKeys(k), func(key string) bool { return slices.Contains(r.bucketKeys(i), key) })
			}
		}
	}
	for i := range taken {
		if taken[i] {
			r.rename(i)
		}
	}
	s.creating[r.ID] = new(*r)
	return nil
}

// writtenElsewhere reports for each output whether a recording of any room writes one of its files to the same bucket.
func (s *Service) writtenElsewhere(ctx context.Context, r *Recording) []bool {
	taken := make([]bool, len(r.Request.Job.Outputs))
	for i := range taken {
		taken[i] = slices.ContainsFunc(r.bucketKeys(i), func(key string) bool {
			nodes, _ := s.index.Find(ctx, key) // The job still looks into the bucket.
			return len(nodes) > 0
		})
	}
	return taken
}

// assign begins a recording on its node, or on another if that one has no room or does not answer.
func (s *Service) assign(ctx context.Context, r Recording) (Recording, error) {
	others := slices.DeleteFunc(s.recorders(r.Regions), func(id mesh.NodeID) bool { return id == r.Node })
	r, err := s.beginAt(ctx, r, r.Node)
	refused := func() bool {
		problem, failed := errors.AsType[*failure](err)
		return failed && ctx.Err() == nil && problem.Refusal == nil && !problem.Begun && (errors.Is(err, ErrLimit) || errors.Is(err, ErrUnavailable))
	}
	for group := range slices.Chunk(cluster.HomesAmong(others, string(r.Request.Room), len(others)), askedAtOnce) {
		if !refused() {
			break
		}
		free := s.capacities(ctx, group)
		for _, node := range byCapacity(group, free) {
			if refused() && (free[node] > 0 || !s.composesLive(&r)) {
				r, err = s.beginAt(ctx, r, node)
			}
		}
	}
	return r, err
}

// beginAt asks a node to record. It returns the recording with the paths that the node has settled on.
func (s *Service) beginAt(ctx context.Context, r Recording, node mesh.NodeID) (Recording, error) {
	r.Node, r.UpdatedAt = node, now()
	sent := r
	named, err := act(ctx, s.methods.begin, node, &sent)
	if err != nil {
		return r, err
	}
	s.mu.Lock()
	s.records.Take(node, &sent) // The node's own message may come after the next request.
	s.mu.Unlock()
	if named.ID == r.ID {
		r.Request.Job.Outputs = named.Request.Job.Outputs
	}
	return r, nil
}

// begin is the part of the node that records.
func (s *Service) begin(ctx context.Context, r *Recording) (*Recording, *failure) {
	if problem := s.admit(ctx, r); problem != nil {
		return nil, problem
	}
	j, problem := s.accept(r)
	if problem == nil && !r.Automatic {
		if problem = s.commit(ctx, r.ID); problem != nil {
			problem.Begun = true
		}
	}
	if j == nil || problem != nil || r.Request.Kind.rule() || !slices.ContainsFunc(r.Request.Job.Outputs, func(o compose.Output) bool { return o.Path != "" && !r.inFolder(o.Path) }) {
		return nil, problem
	}
	ctx, cancel := context.WithTimeout(ctx, pathsWithin)
	defer cancel()
	select {
	case <-j.named:
	case <-ctx.Done():
	}
	r, _ = j.state()
	return r, nil
}

// admit asks whether the project may have a recording. A node that has the recording already, or no room for it, does not ask.
func (s *Service) admit(ctx context.Context, r *Recording) *failure {
	s.mu.Lock()
	known, problem := s.checkNewLocked(r)
	s.mu.Unlock()
	if known || problem != nil || !r.counts() || s.deps.Admit == nil {
		return problem
	}
	err := s.deps.Admit(ctx, r.Request.Room, r.ID)
	if refusal, ok := errors.AsType[*project.Refusal](err); ok {
		return &failure{Kind: ErrLimit.Error(), Text: refusal.Error(), Refusal: refusal}
	} else if err != nil {
		return unreachable(err)
	}
	return nil
}

// accept makes a new recording this node's. Its job is nil while the service does not run.
func (s *Service) accept(r *Recording) (*job, *failure) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if known, problem := s.checkNewLocked(r); problem != nil {
		return nil, problem
	} else if !known {
		s.records.Put(r)
		s.countStartLocked(r)
	}
	return s.jobs[r.ID], nil
}

// checkNewLocked reports whether this node knows a recording that it is asked to begin, or why it cannot begin it.
func (s *Service) checkNewLocked(r *Recording) (known bool, _ *failure) {
	switch {
	case !valid(r) || r.Node != s.self || !s.cluster.Inside(r.Regions, s.self):
		return false, fail(ErrInvalid, "the recording is not one for node %s", s.self)
	case s.ownLocked(r.ID) != nil || s.records.Get(r.ID) != nil:
		return true, nil
	case s.gone(r):
		return false, errNoRoom
	case len(s.jobs)+len(s.paused) >= maxOpen:
		return false, fail(ErrLimit, "node %s has %d recordings that have not ended, and no other node has room: stop some", s.self, maxOpen)
	case s.composesLive(r) && s.freeLocked() <= 0:
		return false, fail(ErrLimit, "every node that records makes as many live outputs as it may: stop one, raise recording.composers, or compose on workers")
	}
	return false, nil
}

// composesLive reports whether a recording needs a composer on its node while it runs, or will once it has a source.
func (s *Service) composesLive(r *Recording) bool {
	return s.cfg.Compose == ComposeOnNode && r.Records() && r.Request.live() && !r.Request.Kind.rule()
}

func (s *Service) freeLocked() int {
	free := s.cfg.Composers
	for _, j := range s.jobs {
		if s.composesLive(j.last) {
			free--
		}
	}
	return free
}

func (s *Service) capacity(context.Context, *struct{}) *capacity {
	s.mu.Lock()
	defer s.mu.Unlock()
	return &capacity{s.freeLocked()}
}

// capacities returns the capacity of those of some nodes that answer.
func (s *Service) capacities(ctx context.Context, nodes []mesh.NodeID) map[mesh.NodeID]int {
	free := map[mesh.NodeID]int{}
	for _, result := range s.methods.capacity.CallAll(ctx, nodes, new(struct{})) {
		if result.Err == nil {
			free[result.Node] = result.Answer.Free
		}
	}
	return free
}

// byCapacity returns those of some nodes that have told their capacity, the one with most first.
func byCapacity(nodes []mesh.NodeID, free map[mesh.NodeID]int) []mesh.NodeID {
	nodes = slices.DeleteFunc(slices.Clone(nodes), func(id mesh.NodeID) bool { _, answered := free[id]; return !answered })
	slices.SortStableFunc(nodes, func(a, b mesh.NodeID) int { return cmp.Compare(free[b], free[a]) })
	return nodes
}
