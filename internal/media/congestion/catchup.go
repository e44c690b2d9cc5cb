package congestion

import "time"

const (
	farBehind = 300 * time.Millisecond
	caughtUp  = 60 * time.Millisecond
	// catchUpTime tells a queue that has drained from a minimum delay that has adapted.
	catchUpTime = 5 * time.Second
)

// CatchUps counts how often a path has delivered packets far too late, and soon after in time again. The zero value is ready for use.
type CatchUps struct {
	behindAt time.Duration
	behind   bool
	count    uint8
}

// Add records the queueing delay of a packet.
func (c *CatchUps) Add(queue, now time.Duration) {
	switch {
	case queue > farBehind:
		c.behind, c.behindAt = true, now
	case c.behind && queue < caughtUp:
		if c.behind = false; now-c.behindAt < catchUpTime {
			c.count++
		}
	}
}

// Count returns their number, which wraps.
func (c *CatchUps) Count() uint8 { return c.count }
