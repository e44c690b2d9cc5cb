package cluster

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Part returns a service that uses the connections and the metrics of s, but has methods, feeds and records of its own, and its own Limits.Parallel.
// It may be made while the network runs. name has no slash or colon.
//
// Nodes need not have a part at the same moment. Until a peer has it, its methods fail with ErrUnknown, and its feeds keep their messages and try again.
func (s *Service) Part(name string) *Service {
	part := &Service{transport: s.transport, prefix: s.prefix + name + ":", serving: map[mesh.NodeID]int{}}
	part.ctx, part.stop = context.WithCancel(s.ctx)
	return part
}

func (s *Service) isPart() bool { return s.stop != nil }

// Remove ends a part: its streams close, its messages are dropped, and peers get ErrUnknown. It does not wait for the handlers.
func (s *Service) Remove() {
	s.stop()
	s.mu.Lock()
	maps.DeleteFunc(s.methods, func(_ string, e *endpoint) bool { return e.owner == s })
	s.mu.Unlock()
	c := s.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	c.tickers, c.subscribers = without(c.tickers, s), without(c.subscribers, s)
}

// hook is a function that Cluster.Run calls.
type hook[T any] struct {
	owner *Service // may be nil
	call  func(T)
}

// without returns a new list, because Run may be reading the present one.
func without[T any](hooks []hook[T], owner *Service) []hook[T] {
	return slices.DeleteFunc(slices.Clone(hooks), func(h hook[T]) bool { return h.owner == owner })
}

// everyTick has f called four times a second by Cluster.Run, without a lock.
func (s *Service) everyTick(f func(now time.Time)) {
	s.cluster.mu.Lock()
	defer s.cluster.mu.Unlock()
	s.cluster.tickers = append(s.cluster.tickers, hook[time.Time]{s, f})
}

// subscribe is Cluster.Subscribe for as long as the service exists.
func (s *Service) subscribe(f func(Change)) {
	s.cluster.mu.Lock()
	defer s.cluster.mu.Unlock()
	s.cluster.subscribers = append(s.cluster.subscribers, hook[Change]{s, f})
}

// spawn is Cluster.spawn, but also returns false if the service was removed.
func (s *Service) spawn(f func()) bool { return s.ctx.Err() == nil && s.cluster.spawn(f) }
