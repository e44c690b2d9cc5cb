package rate

import (
	"time"

	"github.com/meridian-sfu/meridian/internal/media/congestion"
)

// A path may become longer for good. Its delay then looks like a queue that does not drain.
const (
	rebaseFlat  = 3 * time.Millisecond // if the delay varies by less than this and the noise while the link sends less, it is not a queue
	rebaseAgain = 10 * time.Second     // a longer delay within this time after a rebase is a queue of other flows
)

// rebase reports whether the path has become longer. It then takes the present delay for the delay without a queue. The
// evidence is that this link sends less, that all of it arrives and that the delay stays the same: its own queue would
// become shorter, and that of others would vary. If it was a queue after all, the lower delay shows when the others
// send less.
func (c *Control) rebase(now time.Duration) bool {
	if c.rebased != 0 && now-c.rebased < rebaseAgain || c.lossy() || c.delivered < arrivedShare*c.sent*(1-c.ownLoss) {
		return false
	}
	least, most := c.sample(0).Delay, c.sample(0).Delay
	for i := uint64(1); i < min(c.n, uint64(len(c.samples))-1) && c.sample(i).SentAt > c.drain.began; i++ {
		least, most = min(least, c.sample(i).Delay), max(most, c.sample(i).Delay)
	}
	if most-least > rebaseFlat+2*time.Duration(c.noise) {
		return false
	}
	c.base, c.baseRTT, c.rebased = congestion.MinDelay{}, congestion.MinDelay{}, now
	c.base.Add(least, now)
	c.queue, c.busyFrom, c.rttGrowth = 0, c.n-1, 0
	c.drain.on, c.cuts = false, c.drain.cuts // neither this link nor others have a queue
	c.estimate = max(c.estimate, c.drain.before)
	c.probe.next, c.changedAt = now, now
	return true
}
