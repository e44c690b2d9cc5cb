package bwe

import "time"

// Probing: while the client wants more than the estimate, short bursts are sent at a higher rate. The estimate rises to
// the rate that arrives without a queue. A burst is short enough to cause only a short queue if the path carries no
// more than estimated.
const (
	probeGain        = 3.0 // of the estimate, while no congestion was seen
	probeFullGain    = 1.6 // … otherwise
	probeSuccesses   = 2   // successful probes in a row after which the path no longer counts as full
	probeQueue       = 50 * time.Millisecond
	probePackets     = 5 // minimum number of packets
	probePacketBytes = 50
	probeMaxTime     = 150 * time.Millisecond

	probeFirst   = time.Second             // first wait after congestion or a failed probe
	probeBackoff = 1.5                     // growth of the wait with each failure
	maxProbeWait = 5 * time.Second         // longest wait
	poorInterval = 2500 * time.Millisecond // longest wait if the estimate is below poorRate
	poorRate     = 150_000                 // bits per second that are needed for any useful video

	probeStartTimeout    = 300 * time.Millisecond // a probe that was not sent by then is cancelled
	probeFeedbackTimeout = time.Second            // and two round trips, after which no feedback is expected
	maxInconclusive      = 3                      // inconclusive probes in a row that are repeated soon
	probeMinGain         = 1.03                   // of the estimate must arrive for the probe to succeed
	probeMinArrived      = 0.9                    // of the probe's rate must arrive, or the path counts as full

	wishMargin = 1.15 // of the wanted rate, which Divide needs to select the last steps
)

// Probe is a short burst that tests whether the path carries more than the estimate. From the moment it is returned,
// the pacer sends at Rate until Bytes of UDP payload have left. When no media waits, retransmissions or padding fill
// the rate. All packets of the burst, including media, are reported to Sent with ID. About ten packets of similar size
// work best.
type Probe struct {
	ID    uint8 // never 0
	Rate  Bitrate
	Bytes int
	Lasts time.Duration // maximum duration, with audio in addition to Rate; 0: until Bytes have left
}

// probing is the state of the latest probe, and the time of the next one.
type probing struct {
	on          bool
	id          uint8
	began       time.Duration
	rate        float64
	left        int           // bytes still to send
	first, last uint64        // its first and last packet; 0 before it starts
	ended       time.Duration // when its last packet was sent

	next      time.Duration
	gap       time.Duration // latest wait
	successes int           // successful probes in a row

	inconclusive int // inconclusive probes in a row: too few packets arrived, they were sent too slowly, or something other than a queue delayed them
}

// postpone ends a failed probe and delays the next one.
func (p *probing) postpone(now time.Duration) {
	p.gap = min(max(probeFirst, time.Duration(probeBackoff*float64(p.gap))), maxProbeWait)
	p.on, p.successes, p.next = false, 0, now+p.gap
}

// hasten allows the next probe soon, as the client wants more than before.
func (p *probing) hasten(now time.Duration) {
	p.gap = 0
	p.next = min(p.next, now+probeFirst/2)
}

func (p *probing) sent(n uint64, bytes int, at time.Duration, id uint8) {
	if !p.on || id != p.id {
		return
	}
	if p.first == 0 {
		p.first = n
	}
	p.last, p.ended = n, at
	p.left -= bytes
}

// tick ends a probe whose feedback is no longer expected.
func (p *probing) tick(now, rtt time.Duration) {
	switch {
	case !p.on:
	case p.first == 0 && now-p.began > probeStartTimeout:
		p.on, p.next = false, now+probeStartTimeout
	case p.first != 0 && now-p.ended > probeFeedbackTimeout+2*rtt:
		p.postpone(now)
	}
}

// Probe returns a probe to start now, if one is due. Call it after each Tick, Feedback and Wish. A probe that is not
// sent has no effect.
func (e *Estimator) Probe(now time.Duration) (p Probe, ok bool) {
	switch {
	case e.hasFeedback:
	case e.remb.rate > 0:
		return e.padForREMB(now)
	case e.settledBefore != e.history.next: // sent media will cause feedback; a probe is needed only if nothing is sent
		return Probe{}, false
	}
	q := &e.probe
	early := now < q.next
	if e.estimate < poorRate {
		early = now < min(q.next, q.ended+poorInterval)
	}
	if q.on || early || e.Bursty() || e.drain.on || e.share.on || e.lossTrial.until != 0 || e.silenceFactor < 1 {
		return Probe{}, false
	}
	want := wishMargin * e.wish
	if e.remb.rate > 0 {
		want = min(want, e.remb.rate)
	}
	want = min(want/e.payloadShare, float64(e.cfg.Ceiling))
	if want < 1.05*e.estimate || e.view.queue > e.threshold() {
		return Probe{}, false
	}
	gain := probeGain
	if e.seenFull && e.estimate > poorRate {
		gain = probeFullGain
	}
	rate := min(gain*e.estimate, max(want, 1.2*e.estimate))
	excess := 1 - e.estimate/rate
	bytes := min(probeQueue.Seconds()*e.estimate/excess, probeMaxTime.Seconds()*rate) / 8
	q.id = max(q.id+1, 1)
	q.on, q.began, q.first, q.last, q.rate = true, now, 0, 0, rate
	q.left = max(int(bytes)-10*headBytes, probePackets*probePacketBytes, int(e.view.largest)) // always several packets
	e.stats.Probes++
	return Probe{ID: q.id, Rate: Bitrate(e.payloadShare * rate), Bytes: q.left}, true
}

// finishProbe evaluates the probe once feedback covers its last packet.
func (e *Estimator) finishProbe(now time.Duration) {
	p := &e.probe
	if !p.on || p.first == 0 || p.left > 0 && now-p.ended < probeStartTimeout || e.newestReceived < p.last {
		return
	}
	received, lowerBound, sent := e.measureProbe(p.first, p.last)
	more := probeMinGain * e.estimate
	if sent < more || lowerBound < more && e.likelyDelayed() {
		if p.inconclusive++; p.inconclusive > maxInconclusive {
			p.inconclusive = 0
			p.postpone(now)
		} else {
			p.on, p.next = false, now+probeStartTimeout
		}
		return
	}
	p.inconclusive = 0
	complete, successes := received >= probeMinArrived*sent, p.successes+1
	proven := lowerBound
	if !complete {
		proven, successes = carriedShare*proven, 0
	}
	if proven < more {
		p.postpone(now)
	} else {
		e.estimate = proven
		p.on, p.successes, p.gap, p.next = false, successes, 0, now
		if !complete {
			p.next = now + probeFirst/2
		}
	}
	e.seenFull = !complete || e.seenFull && successes < probeSuccesses // a single success may have hit the exact capacity
	if e.view.queue > e.threshold() {
		e.startDrain(now, false)
	}
}

// likelyDelayed reports whether a probe was probably delayed because the node or the client got no processor time: delays on this path
// vary, and no queue remains afterwards. If the path is full after all, the next probe fails too.
func (e *Estimator) likelyDelayed() bool {
	return e.delayNoise > lowNoise && e.view.queue < minQueue/3 && e.view.loss == 0
}

// measureProbe returns the rate at which the packets from first to last arrived, a lower bound of that rate that allows for noise, and the
// rate at which they were sent. It measures from the least delayed packet of the first third to that of the last third. All are 0 if too
// few packets arrived.
func (e *Estimator) measureProbe(first, last uint64) (receivedRate, lowerBound, sentRate float64) {
	if !e.history.has(first) || !e.history.has(last) || first == last {
		return 0, 0, 0
	}
	third := max(1, (last-first+1)/3)
	from, to := e.leastDelayed(first, first+third-1), e.leastDelayed(last-third+1, last)
	if from == 0 || to == 0 {
		return 0, 0, 0
	}
	in, out := int64(0), int64(0)
	for n := from + 1; n <= to; n++ {
		p := e.history.get(n)
		in += int64(p.bytes)
		if p.fate == received {
			out += int64(p.bytes)
		}
	}
	a, b := e.history.get(from), e.history.get(to)
	if a.delay()-b.delay() > min(minQueue, (b.at-a.at)/2) { // the start was delayed, so the rest arrived faster than it was sent
		return 0, 0, 0
	}
	planned := time.Duration(8 * float64(in) / e.probe.rate * float64(time.Second)) // a burst within the probe proves no more than the probe's rate
	sendTime, arrivalTime := max(b.at-a.at, planned), max(b.arrival()-a.arrival(), time.Millisecond)
	sentRate = rate(in, sendTime)
	noise := min(e.delayNoise, a.delay()-e.base.delay()) // the measured time may be too short by this much
	return min(rate(out, arrivalTime), sentRate), min(rate(out, arrivalTime+noise), sentRate), sentRate
}

// leastDelayed returns the packet with the least delay, or 0 if none arrived.
func (e *Estimator) leastDelayed(first, last uint64) (n uint64) {
	for i := first; i <= last; i++ {
		p := e.history.get(i)
		if p.fate == received && (n == 0 || p.delay() < e.history.get(n).delay()) {
			n = i
		}
	}
	return n
}
