package meshnet

import (
	"errors"
	"maps"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"
)

// sessions maps packets to direct sessions, without a lock.
type sessions struct {
	metrics *metrics
	live    atomic.Pointer[map[uint64]*Direct] // replaced, never modified
	mu      sync.Mutex                         // serializes changes
}

func newSessions(m *metrics) *sessions {
	s := &sessions{metrics: m}
	s.live.Store(&map[uint64]*Direct{})
	return s
}

// add registers d. It fails if another session has the same ID, which has a probability of 2^-32 per session.
func (s *sessions) add(d *Direct) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	old := *s.live.Load()
	if _, dup := old[d.recvID]; dup {
		return errors.New("meshnet: two direct sessions with one ID")
	}
	live := maps.Clone(old)
	live[d.recvID] = d
	s.live.Store(&live)
	return nil
}

func (s *sessions) remove(d *Direct) {
	s.mu.Lock()
	defer s.mu.Unlock()
	live := maps.Clone(*s.live.Load())
	delete(live, d.recvID)
	s.live.Store(&live)
}

// dispatcher passes the direct packets that one goroutine reads to their sessions. It is owned by that goroutine.
type dispatcher struct {
	*sessions
	at   time.Time // when the packets being handled were read
	busy []*Direct // sessions whose handlers received datagrams of the current read
}

// take passes a packet to its session. Packets that are not authentic are never answered.
func (s *dispatcher) take(b []byte, from netip.AddrPort) {
	p, ok := parseDirect(b)
	if !ok {
		s.metrics.refusedDirect[refusedMalformed].Inc()
		return
	}
	d := (*s.live.Load())[p.session]
	if d == nil {
		s.metrics.refusedDirect[refusedSession].Inc()
		return
	}
	if s.at.IsZero() {
		s.at = time.Now()
	}
	if d.receive(p, b, from, s.at) {
		s.busy = append(s.busy, d)
	}
}

// done is called after the last packet of a read.
func (s *dispatcher) done() {
	if s.at.IsZero() {
		return
	}
	for i, d := range s.busy {
		d.done()
		s.busy[i] = nil
	}
	s.metrics.directRead.Observe(time.Since(s.at).Seconds())
	s.at, s.busy = time.Time{}, s.busy[:0]
}
