package test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cascade"
	"github.com/meridian-sfu/meridian/cascade/internal/linktest"
	"github.com/meridian-sfu/meridian/cascade/internal/stats"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

const ms = time.Millisecond

// testNode is a running cascade with the sources that it offers.
type testNode struct {
	*cascade.Cascade
	net  *linktest.Net
	stop func()

	mu      sync.Mutex
	sources map[mesh.SourceID]*rtpstream.Source
	events  []nodeEvent
	relays  func(cascade.RelayRequest) (*rtpstream.Source, bool) // nil: nothing is relayed
}

// nodeEvent is one change of a link.
type nodeEvent struct {
	node mesh.NodeID
	up   bool
}

func startTestNode(t *testing.T, h *linktest.Hub, id mesh.NodeID, change ...func(*cascade.Config)) *testNode {
	t.Helper()
	cfg := cascade.DefaultConfig()
	for _, f := range change {
		f(&cfg)
	}
	s := &testNode{net: &linktest.Net{Hub: h, ID: id}, sources: make(map[mesh.SourceID]*rtpstream.Source)}
	c, err := cascade.New(cfg, cascade.Deps{Net: s.net, Resolve: linktest.ResolveAny, Local: s.local, Relay: s.relay}, linktest.Quiet(), nil)
	require.NoError(t, err)
	s.Cascade = c
	h.Join(s.net)
	c.WatchLinks(func(node mesh.NodeID, up bool) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.events = append(s.events, nodeEvent{node, up})
	})
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- c.Run(ctx) }()
	var once sync.Once
	s.stop = func() {
		once.Do(func() {
			cancel()
			require.NoError(t, <-done)
		})
	}
	t.Cleanup(s.stop)
	require.Eventually(t, c.Inspect().Running, testneed.Patience, time.Millisecond)
	return s
}

func (s *testNode) local(_ mesh.NodeID, _ mesh.RoomName, id mesh.SourceID) (*rtpstream.Source, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	src, ok := s.sources[id]
	return src, ok
}

func (s *testNode) relay(q cascade.RelayRequest) (*rtpstream.Source, bool) {
	s.mu.Lock()
	f := s.relays
	s.mu.Unlock()
	if f == nil {
		return nil, false
	}
	return f(q)
}

// relayBy sets the function that returns the sources of other nodes for third ones.
func (s *testNode) relayBy(f func(cascade.RelayRequest) (*rtpstream.Source, bool)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.relays = f
}

func (s *testNode) offer(id mesh.SourceID, src *rtpstream.Source) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sources[id] = src
}

func (s *testNode) linkEvents() []nodeEvent {
	s.mu.Lock()
	defer s.mu.Unlock()
	return append([]nodeEvent(nil), s.events...)
}

func (s *testNode) status(t *testing.T, peer mesh.NodeID) cascade.LinkStatus {
	t.Helper()
	for _, l := range s.Links() {
		if l.Peer == peer {
			return l
		}
	}
	return cascade.LinkStatus{}
}

// counters returns what the node counts on links to a peer.
func (s *testNode) counters(peer mesh.NodeID) *stats.Counters {
	if c := s.Inspect().Counters(peer); c != nil {
		return c
	}
	return new(stats.Counters)
}

// link returns the link to a peer, which must exist.
func (s *testNode) link(t *testing.T, peer mesh.NodeID) cascade.LinkInspection {
	t.Helper()
	l, ok := s.Inspect().Link(peer)
	require.True(t, ok)
	return l
}
