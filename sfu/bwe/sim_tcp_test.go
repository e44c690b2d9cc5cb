package bwe

import (
	"slices"
	"time"
)

// tcp is a bulk transfer through the same bottleneck: slow start, then Reno (RFC 5681) with a factor of 0.7 instead of
// 0.5.
type tcp struct {
	s        *sim
	window   float64 // packets
	ssthresh float64
	next     int
	highest  int
	recover  int
	pending  []int // sent, and neither acknowledged nor lost
	stopped  bool
}

const segment = 1400

func (s *sim) bulk() *tcp {
	t := &tcp{s: s, window: 10, ssthresh: 1e9}
	s.tcp = append(s.tcp, t)
	t.pump()
	return t
}

func (t *tcp) pump() {
	if t.stopped {
		return
	}
	for float64(len(t.pending)) < t.window {
		n := t.next
		t.next++
		t.pending = append(t.pending, n)
		if at, _, ok := t.s.pass(segment); ok {
			t.s.schedule(at, func() { t.s.seconds[len(t.s.seconds)-1].tcp += segment + ipHead })
			t.s.schedule(at+t.s.path.rtt/2, func() { t.ack(n) })
		}
	}
	last := t.next
	t.s.schedule(t.s.now+time.Second, func() { // retransmission timeout
		if t.next == last && len(t.pending) > 0 {
			t.pending = nil
			t.ssthresh, t.window, t.recover = max(2, t.window/2), 2, t.next
			t.pump()
		}
	})
}

func (t *tcp) ack(n int) {
	i, ok := slices.BinarySearch(t.pending, n)
	if !ok {
		return
	}
	t.pending = slices.Delete(t.pending, i, i+1)
	t.highest = max(t.highest, n)
	lost := false
	for len(t.pending) > 0 && t.pending[0] < t.highest-3 {
		lost = lost || t.pending[0] >= t.recover
		t.pending = t.pending[1:]
	}
	switch {
	case lost:
		t.recover = t.next
		t.window = max(2, t.window*0.7)
		t.ssthresh = t.window
	case t.window < t.ssthresh:
		t.window++
	default:
		t.window += 1 / t.window
	}
	t.pump()
}
