package congestion

import "time"

const (
	// floorRate is the rate, in bits per second, below which a wide path counts as stalled. The lowest layer of a camera fits.
	floorRate = 180_000

	// A path is wide for wideFor after a packet of minWideBytes has passed at wideGain times the floorRate.
	wideFor      = 30 * time.Second
	wideGain     = 3
	minWideBytes = 400

	// A path has become narrow after narrowAfter without a short queue or a long stall. Its stalls then expire by a quarter of the time that passes.
	narrowAfter    = 3 * time.Second
	shortQueue     = 30 * time.Millisecond
	longStall      = 300 * time.Millisecond
	expirySlowdown = 4
)

// StallDelay finds the part of a queueing delay that is due to stalls. A radio link delivers almost nothing for a while and then much at once,
// whatever is sent. Without that part, a wide path looks like one that always carries floorRate. The zero value is ready for use.
type StallDelay struct {
	base      MinDelay
	arrival   time.Duration // of the latest packet
	stalled   time.Duration // result for that packet
	wideUntil time.Duration
	drainedAt time.Duration // when the queue was last short, or due to a long stall
}

// Add takes a packet's size and one-way delay, with any offset between the clocks, and returns the part of the delay that is due to stalls. That is
// at most its queueing delay, and grows by at most the time since the previous packet.
func (s *StallDelay) Add(bytes int, delay, now time.Duration) time.Duration {
	s.base.Add(delay, now)
	queue, passed := delay-s.base.Delay(), now-s.arrival
	atFloor := time.Duration(bytes) * 8 * time.Second / floorRate
	if bytes >= minWideBytes && passed < atFloor/wideGain {
		s.wideUntil = now + wideFor
	}
	if queue < shortQueue || min(passed, queue) >= longStall {
		s.drainedAt = now
	}
	if now < s.wideUntil && now-s.drainedAt < narrowAfter {
		s.stalled += passed - atFloor
	} else {
		s.stalled -= passed / expirySlowdown
	}
	s.arrival, s.stalled = now, min(max(s.stalled, 0), queue)
	return s.stalled
}
