package bwe

import (
	"time"

	"github.com/meridian-sfu/meridian/internal/media/congestion"
)

// If other traffic keeps the queue filled whatever our rate, the estimate rises by some packets per round trip and falls by a factor after
// a loss, like TCP's congestion window (RFC 5681).
const (
	sharePackets = 2.5                   // increase per round trip
	shareMinRTT  = 20 * time.Millisecond // bounds of the round-trip time for the increase
	shareMaxRTT  = 150 * time.Millisecond
	shareSlack   = 1.5             // the estimate rises to this multiple of the rate that arrives
	shareTrial   = 4 * time.Second // after this time without a loss the queue is drained, to test whether it consists of our packets
)

// sharing is the state while other traffic fills the queue.
type sharing struct {
	on bool
	congestion.Competition
}

// updateShare adapts the estimate while other traffic fills the queue.
func (e *Estimator) updateShare(now time.Duration) {
	h, v := &e.share, &e.view
	if h.Over(v.queue <= e.threshold(), now) {
		*h = sharing{}
		e.probe.next = now
		return
	}
	if now-h.CutAt > shareTrial { // the other traffic may have ended without emptying the queue
		*h = sharing{}
		e.startDrain(now, true)
		return
	}
	newest := e.history.get(e.newestReceived).at
	if v.loss*float64(v.known) > 1.5 && v.loss > e.lossTrial.pathLoss*1.5 {
		if h.Lost(newest-rateWindow, now) {
			e.estimate = congestion.Backoff * min(e.estimate, v.acked)
		}
		return
	}
	rtt := min(max(e.feedbackDelay(), shareMinRTT), shareMaxRTT)
	more := h.Growth(sharePackets, rtt, time.Second/4, now)
	if most := min(shareSlack*v.acked, wishMargin*e.wish/e.payloadShare); e.estimate < most {
		e.estimate = min(most, e.estimate+more)
	}
}
