package rate

import (
	"time"

	"github.com/meridian-sfu/meridian/internal/media/congestion"
)

// In a queue shared with other flows, the estimate changes like the congestion window of TCP (RFC 5681, RFC 9438): it
// grows by some packets per round trip, and shrinks when the full queue loses packets. It grows by more than one
// packet, because the layers that fit are below the estimate most of the time.
const (
	sharedPackets = 2                      // per round trip
	sharedAgain   = 20 * time.Second       // … and if it fills again within this time, they are back
	sharedNear    = 10 * time.Millisecond  // shortest round trip for the growth …
	sharedFar     = 150 * time.Millisecond // … and the longest: on a long path the growth of CUBIC depends on time (RFC 9438 §4.2)
	sharedSlack   = 1.3                    // the estimate does not exceed what is sent by more: nothing would prove it
)

type sharing struct {
	congestion.Competition
	left time.Duration // when the other flows were found to have ended, or 0
}

// enterShared starts to compete with the other flows in a queue.
func (c *Control) enterShared(now time.Duration) {
	c.rememberCut(now)
	if c.phase == Unlimited {
		c.estimate = max(congestion.Backoff*c.delivered, floorRate)
	}
	c.phase = Shared
	c.shared = sharing{Competition: congestion.Compete(now)}
	c.changedAt = now
}

// share changes the estimate like the congestion window of TCP.
func (c *Control) share(rtt, now time.Duration) {
	h := &c.shared
	rtt = min(max(rtt, sharedNear), sharedFar)
	full := c.queue > emptyQueue || c.rttGrowth > minQueue // the base delay may include a queue
	if h.Over(!full, now) {
		c.phase, h.left = Limited, now
		c.probe.next = now
		return
	}
	if full && c.lossy() {
		if h.Lost(c.sample(0).SentAt, now) {
			c.estimate = max(congestion.Backoff*min(c.estimate, max(c.sent, c.delivered)), floorRate)
			c.changedAt = now
		}
		return
	}
	if more := h.Growth(sharedPackets, rtt, rtt, now); c.estimate < max(sharedSlack*c.sent, probeEnough*c.next) {
		c.estimate += more
	}
}
