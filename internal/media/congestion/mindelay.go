package congestion

import (
	"cmp"
	"time"
)

// DefaultWindow is how long the lowest delay of a path counts: clocks drift, routes change, and a path that was congested
// at first has not shown its delay without a queue yet.
const DefaultWindow = 10 * time.Second

// MinDelay is the lowest delay of the last one to two windows, from two buckets: a simple form of BBR's windowed minimum.
// The zero value has no delay yet.
type MinDelay struct {
	Window     time.Duration // 0 means DefaultWindow
	this, last time.Duration
	known      bool
	since      time.Duration
}

// Add takes a delay that was measured.
func (m *MinDelay) Add(delay, now time.Duration) {
	switch {
	case !m.known:
		m.this, m.last, m.known, m.since = delay, delay, true, now
	case now-m.since >= cmp.Or(m.Window, DefaultWindow):
		m.last, m.this, m.since = m.this, delay, now
	default:
		m.this = min(m.this, delay)
	}
}

// Known reports whether there is a delay.
func (m *MinDelay) Known() bool { return m.known }

// Delay returns the lowest delay.
func (m *MinDelay) Delay() time.Duration { return min(m.this, m.last) }

// Age returns the time since the current window began.
func (m *MinDelay) Age(now time.Duration) time.Duration { return now - m.since }
