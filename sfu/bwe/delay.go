package bwe

import (
	"time"

	"github.com/meridian-sfu/meridian/internal/media/congestion"
)

// baseDelay is the delay of a path without a queue. After a long pause it starts anew, because the clocks have drifted apart.
type baseDelay struct{ congestion.MinDelay }

func (b *baseDelay) add(delay, now time.Duration) {
	if b.Age(now) >= 3*congestion.DefaultWindow {
		*b = baseDelay{}
	}
	b.Add(delay, now)
}

func (b *baseDelay) delay() time.Duration { return b.Delay() }

// clock unwraps the times of the client's clock, which are reported modulo referenceWrap.
type clock struct {
	known     bool
	last      time.Duration // the latest arrival as reported …
	unwrapped time.Duration // … and without the wrap, starting near our own time
	now       time.Duration // our time at that message
}

// maxClockDrift is the maximum apparent drift between two messages. It must allow for the backlog of feedback after an
// interruption of the path.
const maxClockDrift = 10 * time.Second

// unwrap returns the offset to add to the arrivals in a message, of which the first is given. same is false if the
// client's clock has jumped.
func (c *clock) unwrap(arrival, now time.Duration) (add time.Duration, same bool) {
	same = c.known
	if same {
		step := (arrival - c.last) % referenceWrap
		switch {
		case step > referenceWrap/2:
			step -= referenceWrap
		case step < -referenceWrap/2:
			step += referenceWrap
		}
		if off := step - (now - c.now); off > maxClockDrift || off < -maxClockDrift {
			same = false
		} else {
			c.unwrapped += step
		}
	}
	if !same {
		c.unwrapped = now // the origin of the client's clock is arbitrary
	}
	c.known, c.last, c.now = true, arrival, now
	return c.unwrapped - arrival, same
}
