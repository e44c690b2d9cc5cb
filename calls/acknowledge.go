package calls

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/meridian-sfu/meridian/calls/call"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// This file decides whether a start, an answer or an end is acknowledged: it has to outlive this node, and a crash of all nodes.

// logQuery asks whether a node has a version of a call on its disk.
type logQuery struct {
	Call    string `json:"call"`
	Version uint32 `json:"version"`
}

// awaitCopy waits until another node has what this one has decided of a call, or no other is live. It reports false if ctx ends first.
func (s *Service) awaitCopy(ctx context.Context, id string) bool {
	for !s.records.Confirm(ctx, id) {
		if !wait.For(ctx, decideRetry) { // The holders that are gone are replaced meanwhile.
			return false
		}
	}
	return true
}

// isolated reports whether this node reaches no other, in a mesh that is meant to survive its loss. It then acknowledges no start, answer or end.
func (s *Service) isolated() bool { return len(s.cluster.Live()) == 1 && s.redundant() }

// redundant reports whether the mesh is meant to survive the loss of a node.
func (s *Service) redundant() bool {
	voters := s.root.deps.Voters
	return voters != nil && voters() > 1
}

// awaitDisk waits until this node's log has all calls. A slow disk stops no call, because other nodes log it too.
func (s *Service) awaitDisk(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, copyTimeout)
	defer cancel()
	_ = s.family.pending.Flush(ctx) // writePending logs the error.
}

// mayAcknowledge returns the refusal for a change that is known in advance not to last.
func (s *Service) mayAcknowledge() error {
	switch {
	case s.isolated():
		return errIsolated
	case s.family.pending.Err() != nil && len(s.cluster.Live()) == 1:
		return errUnlogged
	}
	return nil
}

// acknowledge returns the refusal for a change that has acted, but may not last. It is called after awaitDisk.
func (s *Service) acknowledge(ctx context.Context, r *call.Record) error {
	if err := s.mayAcknowledge(); err != nil || s.family.pending.Err() == nil {
		return err
	}
	s.awaitHolders(ctx, r.ID)
	s.mu.Lock()
	nodes := slices.Concat(s.records.Holders(r.ID), s.copiesOf(&r.Call), []mesh.NodeID{mesh.NodeID(r.Node)})
	s.mu.Unlock()
	slices.Sort(nodes)

	ctx, cancel := context.WithTimeout(ctx, copyTimeout)
	defer cancel()
	var logged atomic.Bool
	var asking []func()
	for _, node := range slices.Compact(nodes) {
		asking = append(asking, func() {
			if a, err := s.ask(ctx, node, &request{Logged: &logQuery{r.ID, r.Version}}); err == nil && !a.Unlogged {
				logged.Store(true)
				cancel()
			}
		})
	}
	if together(asking...); !logged.Load() {
		return errUnlogged
	}
	return nil
}

// acknowledged returns a call, or the refusal of acknowledge.
func (s *Service) acknowledged(ctx context.Context, r *call.Record) (*call.Call, error) {
	if err := s.acknowledge(ctx, r); err != nil {
		return nil, err
	}
	return &r.Call, nil
}

// hasLogged answers a logQuery.
func (s *Service) hasLogged(ctx context.Context, q *logQuery) bool {
	s.mu.Lock()
	e := s.calls[q.Call]
	has := e != nil && e.version != nil && e.version.Version >= q.Version
	s.mu.Unlock()
	return has && s.family.pending.Flush(ctx) == nil
}
