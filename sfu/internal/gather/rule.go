package gather

import "time"

// The range of the window.
const (
	Shortest = 2 * time.Millisecond
	Longest  = 5 * time.Millisecond
)

// The loads between which the window grows, as shares of all processors. They count only the time in which media is read, or
// sent in messages that a longer window may merge. With waking up, signalling and garbage collection, the node takes about half as
// much again.
const (
	idleLoad = 0.05
	busyLoad = 0.15
)

const (
	period    = 250 * time.Millisecond // of one measurement of the load
	smoothing = 8                      // periods over which the load is averaged
	step      = 500 * time.Microsecond // the window changes by so much
	slack     = step * 3 / 2           // and only if the load asks for so much more or less, or for an end of the range
	// maxLoad caps a measurement. One period in which the node stood still then changes nothing, and the window is short again as
	// soon after a heavy load as after a moderate one.
	maxLoad = 1.5 * busyLoad
)

// Rule is the window that follows a load. The zero Rule is that of an idle node.
//
// A longer window lowers the load, by less than a third over the whole range. One step therefore lowers what the load asks for by
// much less than slack, and the window does not swing back.
type Rule struct {
	load  float64       // smoothed
	extra time.Duration // beyond Shortest
}

// Length returns the window.
func (r Rule) Length() time.Duration { return Shortest + r.extra }

// After returns the rule after a further period with a load, from 0 to 1.
func (r Rule) After(load float64) Rule {
	r.load += (min(load, maxLoad) - r.load) / smoothing
	asked := time.Duration(float64(Longest-Shortest) * (r.load - idleLoad) / (busyLoad - idleLoad))
	switch {
	case asked >= r.extra+slack || r.load >= busyLoad:
		r.extra = min(r.extra+step, Longest-Shortest)
	case asked <= r.extra-slack || r.load <= idleLoad:
		r.extra = max(r.extra-step, 0)
	}
	return r
}
