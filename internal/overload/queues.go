package overload

import (
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

const (
	// minBacklog is how many requests may wait for any time.
	minBacklog = 64
	// maxWaiting bounds one queue.
	maxWaiting = 10_000
	// standingDivisor shortens the wait in a queue that has not been empty for the longest wait. It does so gradually, to spread the refusals.
	standingDivisor = 5
)

// flow names a queue.
type flow struct {
	project mesh.Project
	kind    Kind
}

type waiter struct {
	since  time.Time
	gone   <-chan struct{} // closed when the client has given up
	result chan error      // capacity 1
}

type queue struct {
	flow
	since   time.Time // when it was last empty
	waiters []waiter  // oldest first; never empty
}

// queues decides which waiting request is next, and which are shed.
type queues struct {
	maxDelay time.Duration
	byFlow   map[flow]*queue
	turns    []*queue // round robin, next first
	waiting  int
}

// push adds a request, and reports whether there was room.
func (s *queues) push(f flow, w waiter) bool {
	q := s.byFlow[f]
	if q == nil {
		q = &queue{flow: f, since: w.since}
		s.byFlow[f], s.turns = q, append(s.turns, q)
	}
	if len(q.waiters) == maxWaiting {
		return false
	}
	q.waiters = append(q.waiters, w)
	s.waiting++
	return true
}

// admit lets up to n requests go, and returns how many of the n are left. Work that a project continues takes the turns of its other queues.
func (s *queues) admit(n int) (left int) {
	for n > 0 && s.waiting > 0 {
		q := s.turns[0]
		s.turns = append(s.turns[1:], q)
		if first := s.byFlow[flow{q.project, continued}]; first != nil {
			q = first
		}
		w := s.pop(q)
		select {
		case <-w.gone:
		default:
			w.result <- nil
			n--
		}
	}
	return n
}

// shed refuses the requests that have waited too long.
func (s *queues) shed(now time.Time) {
	for _, q := range s.byFlow {
		limit := min(max(2*s.maxDelay-now.Sub(q.since), s.maxDelay/standingDivisor), s.maxDelay)
		for q.kind != continued && s.waiting > minBacklog && len(q.waiters) > 0 && now.Sub(q.waiters[0].since) > limit {
			s.pop(q).result <- ErrOverloaded
		}
	}
}

func (s *queues) pop(q *queue) waiter {
	w := q.waiters[0]
	q.waiters[0], q.waiters = waiter{}, q.waiters[1:]
	if s.waiting--; len(q.waiters) == 0 {
		delete(s.byFlow, q.flow)
		s.turns = slices.DeleteFunc(s.turns, func(other *queue) bool { return other == q })
	}
	return w
}
