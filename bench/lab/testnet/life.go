package testnet

import (
	"io"
	"sync"
	"sync/atomic"
)

// Crash closes all sockets that were opened through h, and lets it connect no more. Switch.Host returns the restarted machine.
func (h *Host) Crash() {
	h.Pause() // Whoever notices a closed socket cannot send on another.
	h.life.crashed.Store(true)
	for socket := range h.life.sockets.Range {
		_ = socket.(io.Closer).Close() // never fails
	}
	h.Resume()
}

// Pause makes reads and dials of h wait until Resume, and drops the datagrams that it sends. Unlike SIGSTOP, it stops no timer.
func (h *Host) Pause() {
	resumed := make(chan struct{})
	h.life.resumed.CompareAndSwap(nil, &resumed)
}

// Resume ends Pause. What has arrived meanwhile is read now.
func (h *Host) Resume() {
	if resumed := h.life.resumed.Swap(nil); resumed != nil {
		close(*resumed)
	}
}

// life is the state of the process that has a Host's sockets. A nil life always runs.
type life struct {
	sockets sync.Map // set of io.Closer
	crashed atomic.Bool
	resumed atomic.Pointer[chan struct{}] // nil unless paused
}

var alwaysRunning = func() chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}()

// running returns a channel that is closed unless the process is paused.
func (l *life) running() <-chan struct{} {
	if l != nil {
		if resumed := l.resumed.Load(); resumed != nil {
			return *resumed
		}
	}
	return alwaysRunning
}

func (l *life) own(socket io.Closer) { l.sockets.Store(socket, nil) }

func (l *life) disown(socket io.Closer) {
	if l != nil {
		l.sockets.Delete(socket)
	}
}
