package overload

import (
	"fmt"
	"os"
	"runtime"
)

// Poller is the probe of a real process. A timer would not do: its goroutine runs next, ahead of the run queue, and a busy process has most of its
// backlog in sockets that it has not polled yet.
type Poller struct{ r, w *os.File }

// NewPoller opens the pipe through which the probe goes.
func NewPoller() (*Poller, error) {
	r, w, err := os.Pipe()
	if err != nil {
		return nil, fmt.Errorf("overload: %w (does 'ulimit -n' allow more files?)", err)
	}
	return &Poller{r, w}, nil
}

// Probe returns after the time for which a packet that arrives now waits for its reader. One goroutine calls it at a time.
func (p *Poller) Probe() {
	var b [1]byte
	sent := 0
	if raw, err := p.r.SyscallConn(); err == nil {
		_ = raw.Read(func(uintptr) (done bool) { // fails where pipes cannot be polled, which leaves the run queue
			if sent > 0 {
				return true
			}
			sent, _ = p.w.Write(b[:])
			return sent == 0
		})
	}
	_, _ = p.r.Read(b[:sent])
	runtime.Gosched()
}

// Close closes the pipe.
func (p *Poller) Close() { _, _ = p.r.Close(), p.w.Close() }
