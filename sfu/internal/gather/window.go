package gather

import (
	"sync/atomic"
	"time"
)

// forgetAfter is the time without any work after which a node counts as idle at once.
const forgetAfter = 4 * period

// Window is the Rule of a node. It is safe for concurrent use and takes no lock. A nil Window is always Shortest.
type Window struct {
	processors int
	worked     atomic.Int64 // in this period
	since      atomic.Int64 // start of this period
	extra      atomic.Int64 // of rule
	updating   atomic.Bool  // the goroutine that sets it owns rule
	rule       Rule
}

// NewWindow returns the window of a node with so many processors.
func NewWindow(processors int) *Window { return &Window{processors: processors} }

// Extra returns by how much the window is longer than Shortest.
func (w *Window) Extra(now time.Duration) time.Duration {
	if w == nil || now-time.Duration(w.since.Load()) >= forgetAfter {
		return 0
	}
	return time.Duration(w.extra.Load())
}

// Worked notes that a goroutine has forwarded packets from began until now.
func (w *Window) Worked(began, now time.Duration) {
	if w == nil {
		return
	}
	w.worked.Add(int64(now - began))
	if now-time.Duration(w.since.Load()) < period || w.updating.Swap(true) {
		return
	}
	defer w.updating.Store(false)
	elapsed := now - time.Duration(w.since.Load())
	if elapsed < period { // another goroutine has just ended the period
		return
	}
	load := float64(w.worked.Swap(0)) / float64(elapsed) / float64(w.processors)
	if elapsed >= forgetAfter {
		w.rule = Rule{}
	}
	w.rule = w.rule.After(load)
	w.extra.Store(int64(w.rule.extra))
	w.since.Store(int64(now))
}
