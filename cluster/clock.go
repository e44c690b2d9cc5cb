package cluster

import (
	"sync/atomic"
	"time"
)

// clockStep is the least change of the correction. Smaller ones are the noise of its measurement, and would reorder events.
const clockStep = time.Second

// Clock is this machine's clock, corrected to the time of the mesh. It is safe for concurrent use.
type Clock struct {
	Measure func() time.Duration // how far the machine is behind; nil if never

	correction atomic.Int64 // a time.Duration
}

// Now returns the time in UTC, in whole milliseconds.
func (c *Clock) Now() time.Time { return time.Now().Add(c.Behind()).UTC().Truncate(time.Millisecond) }

// Behind returns the correction.
func (c *Clock) Behind() time.Duration { return time.Duration(c.correction.Load()) }

// Correct takes a new measurement.
func (c *Clock) Correct() {
	if c.Measure == nil {
		return
	}
	switch by := c.Measure(); {
	case by.Abs() < clockStep/2:
		c.correction.Store(0)
	case (by - c.Behind()).Abs() >= clockStep:
		c.correction.Store(int64(by))
	}
}
