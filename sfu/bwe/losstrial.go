package bwe

import "time"

// Loss without a queue is either random, or caused by a policer that drops packets above a rate limit. A trial at a lower rate shows the
// cause: only the loss of a policer decreases.
const (
	highLoss       = 0.1                     // lower loss is ignored (draft-ietf-rmcat-gcc-02 §6)
	minLossPackets = 20                      // packets whose fate must be known
	highLossFor    = 500 * time.Millisecond  // before a trial starts
	lossTrialFor   = 1500 * time.Millisecond // duration of a trial
)

// lossTrial is the state of a trial, and of the loss that may cause one.
type lossTrial struct {
	since    time.Duration // when the loss became high; 0 if it is not
	until    time.Duration // end of the trial; 0 without one
	before   float64       // the estimate before the trial …
	loss     float64       // … and the loss
	pathLoss float64       // random loss of the path, which did not decrease with the rate
}

// checkLoss starts and ends trials.
func (e *Estimator) checkLoss(now time.Duration) {
	p, v := &e.lossTrial, &e.view
	if p.until != 0 {
		if now < p.until {
			return
		}
		if v.loss > p.loss/2 {
			p.pathLoss = max(p.pathLoss, v.loss)
			e.estimate = max(e.estimate, p.before)
		}
		p.until, p.since = 0, 0
		return
	}
	if v.known < minLossPackets || v.loss < max(highLoss, 1.5*p.pathLoss) {
		p.since = 0
		return
	}
	if p.since == 0 {
		p.since = now
	}
	if now-p.since < highLossFor {
		return
	}
	*p = lossTrial{until: now + lossTrialFor, before: e.estimate, loss: v.loss, pathLoss: p.pathLoss}
	e.estimate = min(e.estimate, carriedShare*v.acked)
	e.seenFull = true
	e.stats.Overuses++
	e.probe.postpone(now)
}
