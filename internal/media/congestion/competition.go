package congestion

import "time"

const (
	packetBits = 8 * 1200    // bits of a packet in Competition.Growth
	calmTime   = time.Second // if the queue is empty for this long, the other traffic has ended
)

// Backoff is the factor of a rate after a loss in a Competition. It is above the 0.5 and 0.7 of TCP, because media uses
// only whole layers and steps of the rate.
const Backoff = 0.8

// Competition is the state while other traffic keeps a queue full at any rate of ours. The rate then changes like the
// congestion window of TCP: it rises by some packets per round trip, and falls by a factor after a loss.
type Competition struct {
	CutAt   time.Duration // latest decrease
	grownAt time.Duration // latest growth
	emptyAt time.Duration // since when the queue has been empty; 0 if it is not
}

// Compete starts a competition.
func Compete(now time.Duration) Competition { return Competition{CutAt: now, grownAt: now} }

// Over notes whether the queue is empty now, and reports whether the other traffic has ended.
func (c *Competition) Over(empty bool, now time.Duration) bool {
	switch {
	case !empty:
		c.emptyAt = 0
	case c.emptyAt == 0:
		c.emptyAt = now
	default:
		return now-c.emptyAt > calmTime
	}
	return false
}

// Lost notes a loss, of a packet that was sent at a given time. It reports whether the rate has to fall by Backoff: losses
// of packets from before the latest decrease count once.
func (c *Competition) Lost(sentAt, now time.Duration) (cut bool) {
	if cut = sentAt > c.CutAt; cut {
		c.CutAt = now
	}
	c.grownAt = now
	return cut
}

// Growth returns by how many bits per second the rate may rise, at so many packets per round trip. At most the time of
// longest counts since the latest call.
func (c *Competition) Growth(packets float64, rtt, longest, now time.Duration) float64 {
	past := min(now-c.grownAt, longest)
	c.grownAt = now
	return packets * packetBits / rtt.Seconds() * (past.Seconds() / rtt.Seconds())
}
