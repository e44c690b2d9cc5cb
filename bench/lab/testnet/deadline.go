package testnet

import (
	"sync"
	"time"
)

// deadline is a point in time that can be changed while goroutines wait for it.
type deadline struct {
	mu    *sync.Mutex
	state *deadlineState // guarded by mu
}

type deadlineState struct {
	timer *time.Timer
	ch    chan struct{} // closed at the deadline
	gen   uint64        // detects timers of earlier settings, which must not close ch
}

func newDeadline() deadline {
	return deadline{mu: new(sync.Mutex), state: &deadlineState{ch: make(chan struct{})}}
}

// expired returns a channel that is closed at the deadline. It stays valid until the deadline has passed and is then changed.
func (d deadline) expired() <-chan struct{} {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.state.ch
}

func (d deadline) set(t time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	s := d.state
	s.gen++
	if s.timer != nil {
		s.timer.Stop()
		s.timer = nil
	}
	select {
	case <-s.ch:
		s.ch = make(chan struct{})
	default:
	}
	if t.IsZero() {
		return
	}
	wait := time.Until(t)
	if wait <= 0 {
		close(s.ch)
		return
	}
	gen := s.gen
	s.timer = time.AfterFunc(wait, func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		if s.gen == gen {
			close(s.ch)
		}
	})
}
