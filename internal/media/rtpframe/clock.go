package rtpframe

import (
	"sync"
	"time"
)

const (
	// maxSkew is how far the time of a frame may be from its arrival.
	maxSkew = time.Second
	// maxDisagreement is how far a stream's reports may be from its Clock, and still count. The rest of maxSkew is for jitter.
	maxDisagreement = 800 * time.Millisecond
	// settleTime is how long a Clock that was just set follows a faster stream at once: each sends its first report in that time.
	settleTime = 5 * time.Second
	// driftRate is the inverse of how fast a Clock moves afterwards: 1000 ppm, several times what crystals differ by.
	driftRate = 1000
	// floorSpan is half the time over which the least delay is taken.
	floorSpan = 5 * time.Second
)

// Clock maps the wall clock of one publisher, which its sender reports tell (RFC 3550 §6.4.1), to the local time. All
// its sources use the same offset, so they stay in step whatever their delays are. The offset follows the stream with the least
// delay, since the publisher's clock drifts against the node's. A Clock is safe for concurrent use,
// and its zero value is ready.
type Clock struct {
	mu       sync.Mutex
	set      bool          // guarded by mu, like all below
	offset   time.Duration // local time − the publisher's
	least    floor         // of the offsets that streams proposed
	setAt    time.Duration
	agreedAt time.Duration // of the latest proposal near offset
}

// agree takes the offset that one stream would have by itself, and returns the one to use. A stream that disagrees keeps its own.
// When all have disagreed for some time, the publisher's clock was set, and the Clock starts over.
func (c *Clock) agree(proposed, now time.Duration) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.set || (proposed-c.offset).Abs() > maxDisagreement {
		if c.set && now-c.agreedAt < settleTime {
			return proposed
		}
		c.set, c.offset, c.setAt, c.agreedAt = true, proposed, now, now
		c.least.reset(proposed, now)
	}
	c.least.add(proposed, now)
	step := max(now-c.agreedAt, 0) / driftRate
	if now-c.setAt < settleTime {
		step = maxDisagreement
	}
	c.offset += min(max(c.least.value()-c.offset, -step), step)
	c.agreedAt = max(c.agreedAt, now)
	return c.offset
}

// floor is the least of the values in the current span of time and the one before.
type floor struct {
	current, previous time.Duration
	since             time.Duration
}

func (f *floor) reset(v, now time.Duration) { *f = floor{v, v, now} }

func (f *floor) add(v, now time.Duration) {
	if now-f.since >= floorSpan {
		*f = floor{v, f.current, now}
	}
	f.current = min(f.current, v)
}

func (f *floor) value() time.Duration { return min(f.current, f.previous) }
