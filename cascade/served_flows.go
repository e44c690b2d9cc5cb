package cascade

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/cascade/internal/stats"
)

// servedFlows holds the flows that a peer pulls on a link, and remembers those of both directions that ended. It is
// safe for concurrent use.
type servedFlows struct {
	flowMu sync.Mutex
	flows  map[uint32]*outFlow // guarded by flowMu; by flow ID

	sourcesChanged      atomic.Bool // reportSources has to run
	closedIn, closedOut closedFlows // recently ended flows: those this node pulled, those the peer pulled
}

// servedFlow returns the flow that the peer pulls under an ID, or nil, and the number of flows.
func (s *servedFlows) servedFlow(id uint32) (f *outFlow, count int) {
	s.flowMu.Lock()
	defer s.flowMu.Unlock()
	return s.flows[id], len(s.flows)
}

// addFlow adds a flow.
func (s *servedFlows) addFlow(f *outFlow) {
	s.flowMu.Lock()
	defer s.flowMu.Unlock()
	s.flows[f.ID] = f
}

// removeFlow removes and returns the flow with an ID, or returns nil. Whoever then misses the flow finds it in closedOut.
func (s *servedFlows) removeFlow(id uint32, now time.Duration) *outFlow {
	s.flowMu.Lock()
	defer s.flowMu.Unlock()
	f := s.flows[id]
	if f != nil {
		s.closedOut.Add(id, now)
		delete(s.flows, id)
	}
	return f
}

// served returns all flows that the peer pulls.
func (s *servedFlows) served() []*outFlow {
	s.flowMu.Lock()
	defer s.flowMu.Unlock()
	all := make([]*outFlow, 0, len(s.flows))
	for _, f := range s.flows {
		all = append(all, f)
	}
	return all
}

// unknownFlow handles a message about a flow that does not exist: it came too late, or is invalid.
func (l *link) unknownFlow(f *closedFlows, id uint32) {
	if f.Recent(id, l.c.now()) {
		l.peer.stats.Drop(stats.DropFlowClosed)
		return
	}
	l.countInvalid(stats.DropBadControl)
}
