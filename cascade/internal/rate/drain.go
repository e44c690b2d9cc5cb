package rate

import (
	"math"
	"time"
)

// Limits of the reaction to a new queue.
const (
	pauseQueue = 10 * time.Millisecond  // if a queue grows to this length beyond the noise, video pauses until the next report
	stopWait   = 60 * time.Millisecond  // longest pause of this kind: two reports, and no longer than media may wait
	stopOnce   = 500 * time.Millisecond // minimum time between two such pauses
	stopSurge  = 0.8                    // if less than this share of what was sent arrived between two reports, no third one is needed
	stopNear   = 20 * time.Millisecond  // video resumes when the queue should be this short: the calculation is not exact
	stopMost   = 400 * time.Millisecond // … or after this time
	stopDrain  = 0.85                   // share of the estimate that is sent from then until the queue is seen empty
)

// pausing is a moment in which only audio is sent, because the latest report shows the start of a queue. If the next
// report shows none, the packets that waited leave at once, a few milliseconds late. Otherwise they would have waited
// in that queue, and delayed audio.
type pausing struct {
	on    bool
	began time.Duration
	last  time.Duration // end of the latest pause
}

// updatePause starts and ends a pause.
func (c *Control) updatePause(now time.Duration) {
	d := &c.pause
	switch {
	case !d.on && c.surgeFrom(0, pauseQueue) && !c.drain.on && !c.probe.on && c.phase != Shared && (d.last == 0 || now-d.last > stopOnce):
		d.on, d.began = true, now
	case d.on && (c.drain.on || c.phase == Shared || now-d.began > stopWait || !c.surgeFrom(0, pauseQueue)):
		d.on, d.last = false, now
	}
}

// surgeFrom reports whether the sample back places before the latest shows a growing queue that is longer than least
// and the noise.
func (c *Control) surgeFrom(back uint64, least time.Duration) bool {
	if c.fromRTT || !c.warm() || c.n < back+2 || c.sample(back).SentAt < c.changedAt {
		return false
	}
	s, before := c.sample(back), c.sample(back+1)
	return s.Delay-c.base.Delay() > least+3*time.Duration(c.noise) && s.Delay > before.Delay
}

// surging reports whether a queue grows so fast that two reports prove it.
func (c *Control) surging() bool {
	if !c.surgeFrom(0, minQueue) || !c.surgeFrom(1, pauseQueue) {
		return false
	}
	delivered, sent, _ := c.between(1)
	return delivered < stopSurge*sent*(1-c.ownLoss)
}

// refine updates the estimate while the queue still stands: the packets sent before the drain still leave it. Round trips
// only lower it, because their samples count a lost packet as delivered until the peer requests it.
func (c *Control) refine() {
	if c.queue <= c.threshold() {
		return
	}
	estimate := max(trustShare*c.drainRate(), floorRate)
	if c.fromRTT {
		estimate = min(estimate, c.estimate)
	}
	if c.estimate = estimate; c.drain.before > 0 {
		c.estimate = min(c.estimate, c.drain.before)
	}
}

// stop pauses video until the queue of this link should be empty. The queue is calculated: what was sent since the
// packet of the latest report, less what the path has carried since. Video would not arrive earlier if it waited in the
// queue, and audio arrives earlier if it does not.
func (c *Control) stop(now time.Duration) {
	d := &c.drain
	q := c.expectedQueue(now) - stopNear
	if d.until = now + q; d.until > d.began+stopMost {
		d.until = d.began + stopMost
	}
	if d.stop = !c.fromRTT && d.until > now; d.stop {
		d.gain, d.stopped = stopDrain, true
	}
}

// resume ends a pause of video when it is time.
func (c *Control) resume(now time.Duration) {
	c.drain.stop = c.drain.stop && now < c.drain.until
	if c.pause.on && now-c.pause.began > stopWait {
		c.pause.on, c.pause.last = false, now
	}
}

// notDue is later than any time.
const notDue = time.Duration(math.MaxInt64)

// Due returns when resume has to run, or notDue.
func (c *Control) Due() time.Duration {
	switch {
	case c.drain.on && c.drain.stop:
		return c.drain.until
	case c.pause.on:
		return c.pause.began + stopWait
	}
	return notDue
}

// expectedQueue returns the queue that a packet sent now would find.
func (c *Control) expectedQueue(now time.Duration) time.Duration {
	s := c.sample(0)
	inside := time.Duration(8 * float64(s.Left-s.Sent) / c.estimate * float64(time.Second))
	return s.Delay - c.base.Delay() + inside - (now - s.SentAt)
}

// draining is the time in which the link sends less, so that its queue drains.
type draining struct {
	on    bool
	began time.Duration
	from  time.Duration // length of the queue at the start
	gain  float64       // share of the estimate that is sent meanwhile
	again bool          // the queue did not drain the first time
	stop  bool          // only audio is sent, …
	until time.Duration // … until then

	stopped bool // it began with such a pause

	before float64                 // estimate before the cut; 0 if there was no cut
	cuts   [keptCuts]time.Duration // Control.cuts before the cut
}

// drained checks whether the queue has drained, or belongs to other flows.
func (c *Control) drained(now time.Duration) {
	s := c.sample(0)
	if s.SentAt < c.drain.began {
		c.drain.from = max(c.drain.from, c.queue)
		if c.drain.stopped || c.drain.gain < probeDrain {
			c.refine()
		}
		if c.drain.stop {
			c.stop(now)
		}
		return
	}
	q, gain := s.Delay-c.base.Delay(), c.drain.gain
	if c.drain.stopped {
		gain = min(gain, drainGain) // the pause has drained it faster
	}
	switch {
	case q < max(emptyQueue, c.threshold()/3):
		c.drain.on = false
	case s.SentAt-c.drain.began < 200*time.Millisecond+time.Duration(float64(c.drain.from)/(1-gain)):
	case c.queue > c.drain.from*6/10 && c.rebase(now):
	case c.queue > c.drain.from*6/10 && c.fromRTT && !c.drain.again: // perhaps the estimate was too high
		c.estimate = max(trustShare*useShare*min(c.estimate, c.delivered), floorRate)
		c.drain = draining{on: true, began: now, from: c.queue, gain: drainGain, again: true}
	case c.queue > c.drain.from*6/10:
		c.drain.on = false
		c.enterShared(now)
	default: // it drains slowly
		c.drain.began, c.drain.from, c.drain.gain, c.drain.stopped = now, c.queue, drainGain, false
		if c.delivered < arrivedShare*c.sent*(1-c.ownLoss) {
			c.estimate = max(min(c.estimate, c.delivered), floorRate)
		}
	}
}
