package fec

import (
	"math"
	"time"
)

// Limits of parity.
const (
	minRTT      = 60 * time.Millisecond // on a shorter path, a NACK is early enough
	MinLoss     = 0.0005
	randomShare = 0.2   // maximum of parity bytes for each byte of media, if packets are lost one by one: small windows need it
	burstShare  = 0.229 // … and if they are lost in bursts, where it never suffices
)

// Plan is the loss for which a link needs parity. The zero plan has none.
type Plan struct {
	loss  float64 // share of packets lost, 0 to 1
	burst float64 // mean number of packets lost in a row, at least 1
}

// PlanFor returns the plan for a path with this round trip, loss and mean burst.
func PlanFor(rtt time.Duration, loss, burst float64) Plan {
	if rtt <= minRTT || loss <= MinLoss {
		return Plan{}
	}
	return Plan{loss: loss, burst: max(1, burst)}
}

func (p Plan) needed() bool { return p.loss > 0 }

// Bursty returns 0 if packets are lost one by one, up to 1 if they are lost in bursts.
func (p Plan) Bursty() float64 {
	return min(max((p.burst-1.2)/0.6, 0), 1) // packets of repair in between make bursts look shorter than they are
}

// share returns how many bytes of parity may be sent for each byte of media.
func (p Plan) share() float64 {
	return randomShare + p.Bursty()*(burstShare-randomShare)
}

// window returns the length of a sliding window on a large link.
func (p Plan) window() time.Duration {
	return slideAge - time.Duration(p.Bursty()*float64(slideAge-slideBurstAge))
}

// Until the loss of a path is known, for a second at most, it is assumed to be 1 %, or what it was on the last link.
// This protects the first second of a call on a long path.
const (
	priorLoss    = 0.01
	priorPackets = 3000
	priorTime    = time.Second
	priorShare   = 0.8 // share of the loss on the last link that is assumed
)

// A small link has parity as for a poor path until its loss is known better: few packets say little, and the bytes are
// available.
const (
	startLoss  = 0.03
	startBurst = 3
	startTime  = 10 * time.Second // it takes this long to recognise bursts
)

// PathLoss computes the loss to expect from the reports of the peer: the mean over about ten seconds while the reports
// agree with it, else the latest report. It has no lock and no clock.
type PathLoss struct {
	Known  Plan          // loss on an earlier link to the same peer
	since  time.Duration // when the first packet had been sent, or 0
	before uint64        // packets sent until the previous round
	recent float64       // number of packets that the report of the peer covers

	packets, lost, bursts float64 // of the mean
}

const (
	pathKeep   = 0.99
	pathRecent = 0.97 // like the loss meter of the peer
	pathWorse  = 4    // standard deviations by which a report may be above the mean …
	pathBetter = 4    // … or below it
	fewPackets = 100
)

// Update takes a report and the number of packets sent so far, and returns the loss and the burst to expect. It is
// called every round.
func (p *PathLoss) Update(loss, burst float64, sent uint64, now time.Duration) (float64, float64) {
	if p.since == 0 && sent > 0 {
		p.since = now
	}
	fresh := float64(sent - p.before)
	p.before = sent
	p.recent = p.recent*pathRecent + fresh
	p.average(loss, max(burst, 1), fresh)
	if p.since == 0 || (sent < priorPackets && now-p.since < priorTime) {
		return max(loss, priorLoss, priorShare*p.Known.loss), max(burst, p.Known.burst)
	}
	if p.lost == 0 {
		return 0, 1
	}
	loss = p.lost / p.packets
	return loss + 0.6*math.Sqrt(loss/max(p.packets, fewPackets)), p.lost / p.bursts // a margin, because the true loss may be higher
}

// AtStart returns the loss and the burst that parity should expect, in place of those of Update. spare says how many of
// the bytes for repair the media leaves, 0 to 1.
func (p *PathLoss) AtStart(loss, burst, spare float64, now time.Duration) (float64, float64) {
	if p.lost == 0 || now-p.since >= startTime {
		return loss, burst
	}
	return max(loss, spare*startLoss), max(burst, 1+spare*(startBurst-1))
}

// Mean returns the mean, once the path is known.
func (p *PathLoss) Mean(now time.Duration) (mean Plan, known bool) {
	if p.since == 0 || now-p.since < priorTime {
		return Plan{}, false
	}
	if p.lost > 0 {
		mean = Plan{loss: p.lost / max(p.packets, fewPackets), burst: p.lost / p.bursts}
	}
	return mean, true
}

// average adds a report to the mean, or starts a new mean.
func (p *PathLoss) average(loss, burst, fresh float64) {
	expect := p.lost / max(p.packets, 1)
	deviation := math.Sqrt(max(loss, expect) * burst / max(p.recent, fewPackets))
	if loss-expect > pathWorse*deviation || expect-loss > pathBetter*deviation {
		p.packets, p.lost, p.bursts = p.recent, p.recent*loss, p.recent*loss/burst
		return
	}
	p.packets = p.packets*pathKeep + fresh
	p.lost = p.lost*pathKeep + fresh*loss
	p.bursts = p.bursts*pathKeep + fresh*loss/burst
}
