package sfu

import (
	"runtime/debug"
	"time"

	"github.com/meridian-sfu/meridian/internal/ratelimit"
)

// Pion may take more than a second for the largest descriptions. Each client may use a processor for five seconds at
// once, and for a quarter of the time in the long run.
const (
	sdpMicrosPerSecond = 250_000
	sdpMicrosAtOnce    = 5_000_000
	sdpTimePerByte     = 5 * time.Microsecond // worst case; more than that is time spent waiting for a processor
)

// withSDPBudget runs f, in which Pion processes a description of the client. If the client has exceeded its processor
// time, it waits first.
func (e *Endpoint) withSDPBudget(d Description, f func(Description)) {
	if wait := e.sdpLimit.Delay(0, ratelimit.At(e.sfu.now())); wait > 0 {
		e.sfu.metrics.negotiationsHeld.Inc()
		late := time.NewTimer(wait)
		defer late.Stop()
		select {
		case <-late.C:
		case <-e.ctx.Done():
			return
		}
	}
	began := e.sfu.now()
	e.failOnPanic(func() { f(d) })
	took := min(e.sfu.now()-began, time.Duration(len(d.SDP))*sdpTimePerByte)
	e.sdpLimit.Take(int(took.Microseconds()), ratelimit.At(began))
}

// failOnPanic runs f, in which Pion parses input of the client. A panic ends this endpoint instead of the node. It does
// not cover goroutines that Pion starts.
func (e *Endpoint) failOnPanic(f func()) {
	defer func() {
		if p := recover(); p != nil {
			e.sfu.metrics.panics.Inc()
			e.log.Error("panic while parsing the client's input", "err", p, "stack", string(debug.Stack()))
			e.setState(Failed)
			e.cancel(ErrPanicked)
		}
	}()
	f()
}
