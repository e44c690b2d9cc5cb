package bwe

import (
	"math"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/congestion"
)

// Estimator estimates the bandwidth to one client. It is not safe for concurrent use. All times are of one monotonic
// clock with any origin.
type Estimator struct {
	// These fields are read for each packet that is sent, and are adjacent for the cache.
	cfg            Config
	remb           remb
	history        history
	newestReceived uint64  // newest packet that arrived
	estimate       float64 // bits per second of IP packets, as headers matter for small packets
	seenFull       bool    // congestion was seen at about the estimate
	hasFeedback    bool    // transport-wide feedback has arrived

	wish float64 // rate of everything the client wants, in UDP payload
	need float64 // see Need

	clock          clock
	base           baseDelay
	feedbackAt     time.Duration // when the latest feedback arrived
	feedbackGap    time.Duration // mean time between two messages
	unanswered     time.Duration // for which the client was heard while feedback was overdue
	heardAt        time.Duration // see Heard
	resentAt       time.Duration // see Resent
	feedbackNumber uint8         // of the latest feedback
	rtt            time.Duration
	view           view
	viewAt         time.Duration // when view was computed
	delayNoise     time.Duration // variation of the path's delay without a queue
	queueNoise     time.Duration // variation of the minimum delay between feedback messages; low for a queue that grows evenly
	latestQueues   [2]time.Duration

	payloadShare  float64 // recent share of UDP payload in these packets
	silenceFactor float64 // share of the estimate that remains without feedback
	settledBefore uint64  // no feedback is awaited for packets before this one
	bursts        bursts
	catchUps      congestion.CatchUps
	drain         drain
	share         sharing
	lossTrial     lossTrial
	probe         probing
	stats         Stats
}

// New returns an Estimator that starts with cfg.Start. It panics if cfg is invalid (Config.Validate).
func New(cfg Config) *Estimator {
	if err := cfg.Validate(); err != nil {
		panic(err)
	}
	return &Estimator{cfg: cfg, estimate: float64(cfg.Start), payloadShare: 0.97, silenceFactor: 1}
}

// Sent records a packet that leaves now. n is its unwrapped transport-wide sequence number, always one more than the
// last; bytes its UDP payload; probe the Probe.ID it belongs to, or 0. It allocates only while the history grows.
func (e *Estimator) Sent(n uint64, bytes int, at time.Duration, probe uint8) {
	e.history.add(n, sentPacket{at: at, bytes: uint16(min(bytes+headBytes, math.MaxUint16)), probe: probe}, e.keepTime())
	if probe != 0 {
		e.probe.sent(n, bytes, at, probe)
	}
}

// Resent records that a packet leaves again under its earlier number. Packets that are reported as lost and then arrive may be such copies, so
// they remain in Stats.Lost.
func (e *Estimator) Resent(at time.Duration) { e.resentAt = at }

// Feedback handles a transport-wide feedback message, an RTCP packet (RTPFB, FMT 15) with its header. If the message is
// malformed, it returns an error and changes nothing. It does not allocate.
func (e *Estimator) Feedback(raw []byte, now time.Duration) error {
	f, err := parseFeedback(raw)
	if err != nil {
		e.stats.Malformed++
		return err
	}
	passed := e.bursts.decay(now)
	e.noteLostFeedback(&f, now)
	newer, clean := e.recordArrivals(&f, now)
	if !newer {
		return nil
	}
	e.noteAnswer(now)
	e.feedbackAt, e.feedbackNumber, e.hasFeedback, e.silenceFactor = now, f.number, true, 1
	if clean && now-e.viewAt < calmInterval && e.isCalm() {
		return nil
	}
	e.view, e.viewAt = e.computeView(e.emptyThreshold()), now
	e.updateAverages()
	if e.Bursty() {
		e.followBursts(passed, now)
	} else {
		e.control(now)
	}
	e.clamp()
	return nil
}

// calmInterval is how often the latest packets are measured on a calm path. Browsers send feedback every 50 ms, and each measurement reads
// the packets of at least half a second.
const calmInterval = 380 * time.Millisecond

// isCalm reports whether the path carried everything that the client wants without a queue or loss, so that only a change of the path could
// change the estimate.
func (e *Estimator) isCalm() bool {
	return !e.drain.on && !e.share.on && !e.probe.on && e.lossTrial.since == 0 && e.lossTrial.until == 0 &&
		e.view.queue < e.emptyThreshold() && e.view.loss == 0 && e.payloadShare*e.estimate >= e.wish
}

// recordArrivals records the arrivals in a message. It reports whether one of the packets is newer than all that arrived before, and whether
// all packets arrived without meeting a queue.
func (e *Estimator) recordArrivals(f *feedback, now time.Duration) (newer, clean bool) {
	if e.history.first == e.history.next {
		return false, false
	}
	add, same := e.clock.unwrap(f.arrival, now)
	if !same {
		e.forgetDelays()
	}
	clean = same
	base, known, forgot := e.base.delay(), same, !same
	empty := base + e.emptyThreshold()
	for n := e.history.extend(f.base); f.count > 0; {
		arrival, packets, arrived := f.next()
		if !arrived {
			marked := e.history.markLost(n, n+uint64(packets))
			e.stats.Reported, e.stats.Lost = e.stats.Reported+marked, e.stats.Lost+marked
			clean = false
		} else if e.history.has(n) && e.history.get(n).fate != received {
			p := e.history.get(n)
			delay := arrival + add - p.at
			if known && e.isImpossible(delay-base, now-p.at) {
				if forgot { // once for each message, which bounds its cost
					n++
					continue
				}
				e.forgetDelays()
				known, forgot, clean = false, true, false
			}
			if !known {
				base, known = delay, true
			}
			if p.fate == unknown {
				e.stats.Reported++
			} else if p.at > e.resentAt { // It was only overtaken.
				e.stats.Lost--
			}
			p.arrived(arrival + add)
			e.base.add(p.delay(), now)
			clean = clean && p.delay() < empty
			if n > e.newestReceived || !e.history.has(e.newestReceived) {
				e.newestReceived, newer = n, true
				e.noteService(p, delay-base, now)
				e.catchUps.Add(delay-base, now)
			}
		}
		n += uint64(packets)
	}
	return newer, clean
}

// impossibleMargin covers the errors of timestamps, and the drift of clocks.
const impossibleMargin = 200 * time.Millisecond

// isImpossible reports whether a packet cannot have met this queue: none is longer than the time until the packet's feedback came, and no path
// becomes shorter by more than its round trip. Then this arrival or the earlier ones were those of other packets. A browser that has resumed from
// another node reports the times at which that node's packets of the same numbers arrived (libwebrtc, PacketArrivalTimeMap).
func (e *Estimator) isImpossible(queue, untilFeedback time.Duration) bool {
	return queue > untilFeedback+impossibleMargin || -queue > max(e.rtt, untilFeedback)+impossibleMargin
}

// forgetDelays is called when new delays cannot be compared with the earlier ones.
func (e *Estimator) forgetDelays() {
	e.base, e.newestReceived = baseDelay{}, 0
	e.history.resetFates()
}

// updateAverages updates the slowly changing properties of the path.
func (e *Estimator) updateAverages() {
	e.payloadShare += (e.view.payload - e.payloadShare) / 16
	rtt := e.feedbackDelay()
	if e.rtt == 0 || rtt < e.rtt {
		e.rtt = rtt
	}
	e.rtt += (rtt - e.rtt) / 16
	ownQueue := max(e.drain.until, e.probe.ended) // until then our own packets caused a queue
	if e.view.low < max(e.emptyThreshold(), lowNoise) && !e.drain.on && e.history.get(e.newestReceived).at > ownQueue+rateWindow {
		e.delayNoise += (max(0, e.view.high-e.view.low-e.packetTime())/2 - e.delayNoise) / 16
	}
	q := e.view.queue
	if !e.drain.on && e.history.get(e.newestReceived).at > ownQueue {
		e.queueNoise += ((q-2*e.latestQueues[0]+e.latestQueues[1]).Abs()/2 - e.queueNoise) / 16
	}
	e.latestQueues = [2]time.Duration{q, e.latestQueues[0]}
}

// feedbackDelay returns the time from sending the newest packet that arrived to its feedback.
func (e *Estimator) feedbackDelay() time.Duration {
	return e.feedbackAt - e.history.get(e.newestReceived).at
}

// Estimate returns the bandwidth for all media of the client, without probes. It includes a reserve for retransmissions
// and large frames.
func (e *Estimator) Estimate() Bitrate {
	rate := e.currentRate()
	rate -= max(reserve*rate, min(minReserve, maxReserve*rate))
	return Bitrate(max((1-min(e.view.loss, highLoss))*e.payloadShare*rate, float64(e.cfg.Floor)))
}

// Open reports whether the path may carry much more than the estimate, because no congestion was seen at that rate.
func (e *Estimator) Open() bool { return !e.seenFull && e.silenceFactor == 1 }

// Unproven reports whether the estimate is still Config.Start, without evidence that the path carries more or less.
func (e *Estimator) Unproven() bool {
	return !e.seenFull && e.remb.rate == 0 && e.estimate <= float64(e.cfg.Start)
}

// Flight returns the number of bytes sent after the newest packet that is known to have arrived. It is an upper bound of the bytes in
// flight.
func (e *Estimator) Flight() (bytes int) {
	for n := max(e.newestReceived+1, e.history.first); n < e.history.next; n++ {
		bytes += int(e.history.get(n).bytes)
	}
	return bytes
}

// currentRate returns the estimate, reduced while feedback is missing.
func (e *Estimator) currentRate() float64 {
	return max(e.silenceFactor*e.estimate, float64(e.cfg.Floor))
}

// clamp keeps the estimate within the configuration and the latest REMB.
func (e *Estimator) clamp() {
	most := float64(e.cfg.Ceiling)
	if e.remb.rate > 0 {
		most = min(most, e.remb.rate/e.payloadShare)
	}
	e.estimate = max(min(e.estimate, most), float64(e.cfg.Floor))
}

// Pace returns the current rate for the pacer: more than the estimate while no congestion was seen, about the estimate afterwards, and a
// fraction of it while a queue drains. Audio need not be paced. Call it when packets wait, and after each Tick.
func (e *Estimator) Pace(now time.Duration) Bitrate {
	rate := e.currentRate()
	switch {
	case e.drain.on && now < e.drain.until:
		rate *= drainPace
	case e.Bursty():
		rate = max(rate*(burstyPace-float64(max(e.view.queue-lowQueue, 0))/float64(videoQueue)), drainPace*rate, minBurstyPace)
	case !e.seenFull && e.silenceFactor == 1:
		rate *= freePace
	default:
		rate *= fullPace
	}
	return Bitrate(max(e.payloadShare*rate, float64(e.cfg.Floor)))
}

// Wish sets the rate of everything the client wants, which is Divided.Wish. Probes test up to that rate, and none are
// sent if the estimate covers it. Call it after every division.
func (e *Estimator) Wish(b Bitrate, now time.Duration) {
	if w := float64(b); w > 1.1*e.wish && w > e.payloadShare*e.estimate {
		e.probe.hasten(now)
	}
	e.wish = float64(b)
}

// Need sets the rate at which no video would be paused, from Divided.Least, or 0 if none is. On a bursty path without a queue, the estimate
// rises to it quickly.
func (e *Estimator) Need(b Bitrate) { e.need = float64(b) }

// Tick handles timeouts. Call it at least every 100 ms, even if nothing is sent.
func (e *Estimator) Tick(now time.Duration) {
	e.expireREMB(now)
	e.probe.tick(now, e.rtt)
	e.resetAfterPause(now)
	e.backOffWhenSilent(now)
}

// restAfter is the pause in sending, in addition to two round trips, after which no queue of ours remains.
const restAfter = time.Second

// resetAfterPause allows new probes after a pause in sending. Draining, sharing and silence end only with feedback, which requires packets:
// without this reset a client whose last video was paused would never get video again.
func (e *Estimator) resetAfterPause(now time.Duration) {
	if e.history.first == e.history.next || e.settledBefore == e.history.next || now-e.history.get(e.history.next-1).at < restAfter+2*e.rtt {
		return
	}
	e.settledBefore = e.history.next
	e.estimate = max(e.currentRate(), min(e.estimate, poorRate)) // keep the reduced rate until a probe succeeds
	e.silenceFactor = 1
	e.view.queue = 0
	e.drain, e.share = drain{}, sharing{}
	e.bursts.until, e.unanswered = 0, 0
	e.lossTrial.since, e.lossTrial.until = 0, 0
}

// backOffWhenSilent reduces the rate while packets are sent and no feedback arrives.
func (e *Estimator) backOffWhenSilent(now time.Duration) {
	first, awaited := e.firstAwaited()
	if !awaited {
		return
	}
	patience := silentAfter + 2*e.rtt
	waited := now - max(e.history.get(first).at, e.feedbackAt)
	for e.silenceFactor = 1; waited > patience && e.silenceFactor > minSilenceFactor; waited -= patience {
		e.silenceFactor /= 2
	}
}
