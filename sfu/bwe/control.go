package bwe

import (
	"time"

	"github.com/meridian-sfu/meridian/internal/media/congestion"
)

// Parameters of the congestion control. Rates are relative to the estimate unless stated otherwise.
const (
	carriedShare       = 0.97                   // of the rate that a full path carried becomes the estimate
	growingQueueRatio  = 0.92                   // the queue grows if less than this share of the packets sent leaves it
	minQueue           = 15 * time.Millisecond  // shorter queues are ignored
	standingQueueAfter = 400 * time.Millisecond // a queue that stands this long is drained, even if it does not grow
	lowNoise           = 8 * time.Millisecond   // if a packet within rateWindow waited less, the path was empty: delays of the others are noise
	flatDelay          = 4 * time.Millisecond   // a delay that varies less, apart from noise, is a longer path

	reserve    = 0.05   // of the estimate not used for media, …
	minReserve = 50_000 // … or at least this many bits per second, for keyframes, …
	maxReserve = 0.15   // … but at most this share

	fullPace     = 1.02 // the pacer is slightly faster than the estimate, so that its queue drains
	freePace     = 2.5  // while no congestion was seen
	drainPace    = 0.2  // while a queue drains
	maxDrain     = time.Second
	drainTimeout = 3 * time.Second // a queue that has not drained by then is ignored

	silentAfter      = 500 * time.Millisecond // without feedback the rate is halved, and again after each such period
	minSilenceFactor = 0.1                    // lowest share of the estimate without feedback

	rembKeep = 10 * time.Second // validity of a REMB
)

// threshold returns the delay above which a queue counts as standing. It grows with the noise of the path, and with the
// transmission time of a large packet on a slow path.
func (e *Estimator) threshold() time.Duration {
	return minQueue + max(2*e.delayNoise, 3*e.queueNoise) + e.packetTime()
}

// emptyThreshold returns the delay up to which a packet counts as having met no queue.
func (e *Estimator) emptyThreshold() time.Duration { return e.threshold() / 3 }

// packetTime returns the transmission time of a large packet at the estimated rate.
func (e *Estimator) packetTime() time.Duration {
	return time.Duration(8 * float64(e.view.largest) / e.estimate * float64(time.Second))
}

// control updates the estimate after new feedback.
func (e *Estimator) control(now time.Duration) {
	e.finishProbe(now)
	if e.drain.on {
		e.checkDrain(now)
		return
	}
	if e.share.on {
		e.updateShare(now)
		return
	}
	if e.probe.on && e.probe.first != 0 && e.view.queue < e.threshold()+2*probeQueue { // a probe causes a queue itself
		return
	}
	e.checkLoss(now)
	v := &e.view
	if e.history.get(e.newestReceived).at < e.drain.until || v.queue < e.threshold() {
		if v.queue < e.threshold() && !e.seenFull {
			e.estimate = max(e.estimate, min(v.acked, v.sent)) // the path carried this rate without a queue
		}
		return
	}
	switch {
	case v.carried < growingQueueRatio*v.offered && carriedShare*v.carried < e.estimate:
		e.onCongestion(now, false)
	case v.standing > standingQueueAfter && v.carried > 0:
		e.onCongestion(now, true)
	}
}

// onCongestion lowers the estimate to the rate that left the queue, and starts to drain the queue. In a trial, when the
// cause of the queue is unknown, the estimate is lowered only after the queue has drained.
func (e *Estimator) onCongestion(now time.Duration, trial bool) {
	e.stats.Overuses++
	e.seenFull = true
	e.probe.gap = 0
	e.probe.postpone(now)
	e.startDrain(now, trial)
	if !trial {
		e.estimate = min(e.estimate, carriedShare*e.view.carried)
	}
}

// startDrain reduces the pace until the queue should be empty.
func (e *Estimator) startDrain(now time.Duration, trial bool) {
	e.drain = drain{on: true, trial: trial, since: now, began: now, first: e.history.next, before: e.estimate, carried: e.view.carried}
	e.estimateDrainEnd(now)
}

// drain is the state while a queue drains.
type drain struct {
	on      bool
	trial   bool // the cause of the queue is unknown: a standing queue, but not a growing one
	since   time.Duration
	began   time.Duration // packets sent before went into the queue
	until   time.Duration // when the queue should be empty
	first   uint64        // first packet sent after began
	before  float64       // the estimate at the start
	carried float64       // bits per second that left the queue
	queue   time.Duration // delay at the start; 0 while unknown
}

// estimateDrainEnd estimates when the queue will be empty. The queue also has the packets in flight, minus those that
// have left it since.
func (e *Estimator) estimateDrainEnd(now time.Duration) {
	bytes := int64(0)
	for n := e.newestReceived + 1; n < e.history.next; n++ {
		bytes += int64(e.history.get(n).bytes)
	}
	inside := time.Duration(8 * float64(bytes) / e.estimate * float64(time.Second))
	left := max(0, e.view.queue+inside-(now-e.history.get(e.newestReceived).at))
	e.drain.until = min(now+time.Duration(float64(left)/(1-drainPace)), e.drain.began+maxDrain)
}

// expectedQueue returns the delay that should remain if the queue consisted of our own packets. It counts the packets sent while the queue
// drains, because on a slow path audio alone may keep it filled.
func (e *Estimator) expectedQueue() time.Duration {
	d, bytes := &e.drain, int64(0)
	for n := d.first; n < e.newestReceived; n++ {
		bytes += int64(e.history.get(n).bytes)
	}
	went := time.Duration(8 * float64(bytes) / max(d.carried, 1) * float64(time.Second))
	return d.queue + went - (e.history.get(e.newestReceived).at - d.began)
}

// queueBefore returns the delay of the latest packet before n that arrived, and when that packet was sent.
func (e *Estimator) queueBefore(n uint64) (queue, at time.Duration) {
	for n--; e.history.has(n); n-- {
		if p := e.history.get(n); p.fate == received {
			return p.delay() - e.base.delay(), p.at
		}
	}
	return 0, 0
}

// checkDrain checks whether the queue has drained, and whether it consisted of our own packets.
func (e *Estimator) checkDrain(now time.Duration) {
	d, v := &e.drain, &e.view
	newest := e.history.get(e.newestReceived).at
	if newest < d.began { // packets sent before the drain still leave the queue, and improve the measured rate
		if v.carried > 0 {
			d.carried = v.carried
			if !d.trial {
				e.estimate = min(d.before, carriedShare*v.carried)
			}
		}
		e.estimateDrainEnd(now)
		return
	}
	if d.queue == 0 {
		queue, at := e.queueBefore(d.first)
		d.queue = max(1, queue-(d.began-at))
	}
	switch {
	case v.queue < e.threshold():
		if d.trial && d.carried > 0 {
			e.estimate = min(e.estimate, carriedShare*d.carried)
		}
		*d = drain{until: d.until}
	case v.carried > 0 && v.carried < growingQueueRatio*v.offered && (v.queue > d.queue+e.threshold() || newest > max(d.until, d.began+carriedWindow)):
		e.onCongestion(now, false) // our own queue; the path carries less than estimated
	case newest < d.until:
	case !e.history.has(d.first) || now-d.since > drainTimeout:
		*d = drain{until: now}
	case e.expectedQueue() > e.threshold()/2:
	case v.carried == 0: // too little feedback
	case v.queue < d.queue*8/10: // draining slowly
		d.first, d.began, d.queue = e.newestReceived+1, e.history.get(e.newestReceived).at, v.queue
		e.estimateDrainEnd(now)
	case v.high-v.low < flatDelay+2*e.delayNoise: // a longer path, not a queue
		longer := e.base.delay() + v.low
		e.base = baseDelay{}
		e.base.add(longer, now)
		*d = drain{}
	default:
		*d = drain{}
		e.share = sharing{on: true, Competition: congestion.Compete(now)}
	}
}
