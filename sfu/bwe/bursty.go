package bwe

import (
	"math"
	"time"
)

// A mobile network, and a client that lacks CPU time, deliver nothing for a while and then much at once. No short probe or queue says what such a
// path carries. Its estimate follows the bytes that it delivers in the time in which packets wait for it, and window.go bounds the queue.
const (
	firstBurstGap = 200 * time.Millisecond // without an arrival while a packet waits, which makes a path bursty, …
	laterBurstGap = 70 * time.Millisecond  // … and which keeps it so …
	burstyFor     = 12 * time.Second       // … for this time
	burstRatio    = 10                     // The packet after the one that ends a gap arrives so many times faster.
	foreignAfter  = 3 * time.Second        // A queue that has stood so long despite the window is that of other traffic.
	evenAfter     = time.Second            // A slow path that serves a queue for so long without a burst is throttled, and has no room to try video.

	serviceMemory  = 700 * time.Millisecond // time constant of the measured rate
	longestService = 200 * time.Millisecond // A longer gap says no more about the rate after it.

	lowQueue     = 40 * time.Millisecond // Below it the estimate rises, …
	highQueue    = 80 * time.Millisecond // … and above it falls, so that the queue drains within a second.
	safeShare    = 0.55                  // of the measured rate, to which the estimate rises at once
	provenGrowth = 1.0                   // per second, up to the measured rate
	trialGrowth  = 0.15                  // per second, beyond it
	trialGain    = 2.0                   // highest multiple of the measured rate, which waiting for the radio's slots makes too low

	// While video is paused, the measured rate is little more than that of audio, however wide the path has become.
	idleAfter  = 200 * time.Millisecond // without a packet that met a queue, …
	idleGrowth = 4.0                    // … the estimate rises this much per second, until no video is paused

	burstyPace    = 1.3     // of the estimate; less with a queue
	minBurstyPace = 200_000 // bits per second at which a small keyframe is not old before it has left
)

// bursts measures how a path serves the packets that wait for it.
type bursts struct {
	until    time.Duration // The path counts as bursty until then.
	lowAt    time.Duration // The queue was last short then, or explained by a gap.
	waitedAt time.Duration // A packet last waited for longer than lowQueue then.

	arrival  time.Duration // of the latest packet
	gap      time.Duration // for which that was the first to wait
	gapBytes uint16

	bytes     float64       // delivered recently, …
	busy      time.Duration // … and the time that this took
	decayedAt time.Duration
}

// noteService records the arrival of the newest packet, which has waited in a queue.
func (e *Estimator) noteService(p *sentPacket, queue, now time.Duration) {
	b := &e.bursts
	service := max(min(p.arrival()-b.arrival, queue), 0)
	fast := service.Seconds()*poorRate < 8*float64(p.bytes) // On a slower path, a single packet of other traffic causes such a gap.
	if fast && b.gap >= laterBurstGap && queue > service && burstRatio*service*time.Duration(b.gapBytes) <= b.gap*time.Duration(p.bytes) {
		if now < b.until {
			b.until = now + burstyFor
		} else if (b.gap-firstBurstGap).Seconds()*e.estimate >= 8*float64(b.gapBytes) { // beyond the packet's transmission
			b.until, b.lowAt = now+burstyFor, now
		}
	}
	if service >= longestService || queue < videoQueue {
		b.lowAt = now
	}
	if queue > lowQueue {
		b.waitedAt = now
	}
	if e.estimate < poorRate && now-max(b.lowAt, b.until-burstyFor) > evenAfter {
		b.until = 0
	}
	b.arrival, b.gap, b.gapBytes = p.arrival(), service, p.bytes
	b.bytes, b.busy = b.bytes+float64(p.bytes), b.busy+min(service, longestService)
}

// decay lets time pass, and returns how much.
func (b *bursts) decay(now time.Duration) time.Duration {
	passed := max(now-b.decayedAt, 0)
	keep := float64(serviceMemory) / float64(serviceMemory+passed)
	b.bytes, b.busy, b.decayedAt = keep*b.bytes, time.Duration(keep*float64(b.busy)), now
	return passed
}

// Bursty reports whether the path has lately delivered in bursts.
func (e *Estimator) Bursty() bool {
	return e.feedbackAt < e.bursts.until && e.feedbackAt-e.bursts.lowAt < foreignAfter
}

// followBursts is control for a bursty path.
func (e *Estimator) followBursts(passed, now time.Duration) {
	e.drain, e.share, e.probe.on, e.seenFull = drain{}, sharing{}, false, true
	e.checkLoss(now)
	served := rate(int64(e.bursts.bytes), max(e.bursts.busy, time.Millisecond))
	switch queue := e.view.queue; {
	case queue > highQueue:
		e.estimate = min(e.estimate, served*max(1-queue.Seconds(), 0.5))
	case queue < lowQueue && e.lossTrial.until == 0:
		growth := trialGrowth
		if e.estimate < served {
			growth = provenGrowth
		}
		step := min(passed, rateWindow).Seconds()
		grown := max(e.estimate*math.Exp(growth*step), safeShare*served)
		if now-e.bursts.waitedAt > idleAfter {
			grown = max(grown, min(e.estimate*math.Exp(idleGrowth*step), wishMargin*e.need/e.payloadShare))
		}
		e.estimate = min(grown, trialGain*served, max(e.estimate, wishMargin*e.wish/e.payloadShare))
	}
}
