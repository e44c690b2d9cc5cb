package media

import (
	"encoding/binary"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pion/rtcp"

	"github.com/meridian-sfu/meridian/internal/media/prefetch"
	"github.com/meridian-sfu/meridian/internal/media/srtp"
	"github.com/meridian-sfu/meridian/sfu/bwe"
)

// bandwidth estimates the bandwidth to one client. Every packet has a transport-wide sequence number, the client
// reports which ones arrived and when, and a bwe.Estimator turns that into a rate.
//
//	seal ── number ─▶ client ─ RTCP ─▶ takeFeedback ─ wake ─▶ downlink: divides the estimate (allocation.go), paces, probes
//	          │ Sent                     │ Feedback, REMB
//	          └────▶ bwe.Estimator ◀─────┘
//
// A client that sends no feedback has no limit. It is safe for concurrent use.
type bandwidth struct {
	twcc      atomic.Bool   // the client receives video, and packets get transport-wide sequence numbers where negotiated
	remb      atomic.Bool   // the client sends REMB instead
	tickAt    atomic.Int64  // when tick is due; written with mu held
	pace      atomic.Int64  // bits per second of the pacer; 0 is no pacing
	probing   atomic.Bool   // a probe is in progress
	lossy     atomic.Bool   // the client has sent a NACK for video (lossypath.go)
	bursty    atomic.Bool   // see bwe.Estimator.Bursty
	suffices  atomic.Bool   // the latest division had room for all that the client wants
	windowNow atomic.Uint32 // a bwe.Window
	catchUps  atomic.Uint32 // see bwe.Estimator.CatchUps
	heardAt   atomic.Int64  // when RTP last came from the client
	padding   atomic.Int32  // bytes of padding in each packet of the probe

	clock   clock
	wake    func() // makes the downlink divide the bandwidth again
	metrics *metrics

	mu               sync.Mutex
	estimator        *bwe.Estimator // guarded by mu; nil until the first feedback or numbered packet
	nextNumber       uint64         // guarded by mu; sequence number of the next packet
	firstSentAt      time.Duration  // guarded by mu
	lastSentAt       time.Duration  // guarded by mu
	reports          bool           // guarded by mu; the client has sent feedback
	reportLimit      RateLimit      // guarded by mu; of the client's feedback
	unconfirmedBytes int            // guarded by mu; sent on streams that the client may not know yet
	probe            probe          // guarded by mu
	divided          divided        // guarded by mu
	numbered         *numbered      // guarded by mu; nil unless lossy

	nextRecord prefetch.Region // see bwe.Estimator.NextRecords; owned by the worker
	withheld   bwe.Bitrate     // of audio redundancy for which the estimate has to grow; owned by the worker
}

// clock is implemented by Forwarder. An interface value takes less memory per client than a method value, which is a separate
// allocation.
type clock interface{ Now() time.Duration }

// probe is a bwe.Probe in progress.
type probe struct {
	id    uint8 // 0 is none
	rate  bwe.Bitrate
	left  int           // bytes still to send
	until time.Duration // end of the probe; 0: when all bytes were sent

	from bwe.Bitrate // the estimate when the latest probe began; 0 once the estimate has exceeded it
}

// divided is the result of the latest division.
type divided struct{ estimate, used, audio, wish bwe.Bitrate }

// Until the first feedback, unprovenBytes may be in flight (half of TCP's initial window, RFC 6928), and more leave at
// unprovenPace only. A larger burst could fill a narrow path and delay the signalling messages, which may be 10 kB.
const (
	unprovenBytes = 7_000
	unprovenPace  = 250_000 // bits per second
	unprovenFor   = time.Second
)

// Limits for streams that the client has not confirmed yet (binding.go). It may drop their packets, and the
// SDP answer it waits for is delayed by them. A small keyframe fits.
const (
	maxUnconfirmedBytes = 6_000
	unconfirmedPace     = 200_000 // bits per second
)

// firstReportTimeout is how long a client that negotiated feedback may send none before it counts as a client without
// feedback.
const firstReportTimeout = 3 * time.Second

// unpacedRate is the rate from which on pacing is pointless: a frame of 64 packets leaves within 20 ms.
const unpacedRate = 30_000_000

func (w *bandwidth) init(m *metrics, c clock, wake func()) {
	w.clock, w.wake, w.metrics, w.nextNumber = c, wake, m, 1
}

// needsTick reports whether tick is due and has something to do, such as to begin a probe.
func (w *bandwidth) needsTick(now time.Duration) bool {
	return now >= time.Duration(w.tickAt.Load()) && (w.usesTWCC() || w.remb.Load())
}

// usesTWCC reports whether packets get transport-wide sequence numbers.
func (w *bandwidth) usesTWCC() bool { return w != nil && w.twcc.Load() }

// assignNumbers writes transport-wide sequence numbers into packets that are about to be sealed, in the order in which
// they leave.
func (w *bandwidth) assignNumbers(plain []byte, list []staged) {
	now := w.clock.Now()
	w.mu.Lock()
	defer w.mu.Unlock()
	for i := range list {
		s := &list[i]
		switch {
		case s.twccOffset == 0:
		case s.expected.tag != 0: // a retransmission keeps its number
			binary.BigEndian.PutUint16(plain[s.twccOffset:], s.expected.twccNumber)
			w.estimator.Resent(now)
		default:
			n := w.takeNumberLocked(s.size()+srtp.MaxTagBytes, now)
			binary.BigEndian.PutUint16(plain[s.twccOffset:], n)
			if w.numbered != nil {
				w.numbered.add(n, plain[s.head:])
			}
		}
	}
	w.nextRecord = w.estimator.NextRecords()
}

// enableTWCC is called when the client begins to receive video for which it will send feedback.
func (w *bandwidth) enableTWCC() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.twcc.Swap(true) {
		w.estimator, w.reports = bwe.New(bwe.DefaultConfig()), false // an earlier REMB was about audio
		w.remb.Store(false)
		w.paceLocked(w.clock.Now()) // a replay may begin before the next tick
	}
}

func (w *bandwidth) takeNumberLocked(bytes int, now time.Duration) uint16 {
	if w.nextNumber == 1 {
		w.firstSentAt = now
	}
	n := w.nextNumber
	w.nextNumber, w.lastSentAt = n+1, now
	w.estimator.Sent(n, bytes, now, w.probe.id)
	if w.unprovenLocked(now) {
		w.paceLocked(now)
	}
	w.countProbeLocked(bytes, now)
	return uint16(n)
}

// noteUnconfirmed counts bytes sent on streams that the client has not confirmed. 0 resets the count.
func (w *bandwidth) noteUnconfirmed(bytes int) {
	now := w.clock.Now()
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.estimator == nil {
		return
	}
	if w.unconfirmedBytes += bytes; bytes == 0 {
		w.unconfirmedBytes = 0
	}
	w.paceLocked(now)
}

func (w *bandwidth) countProbeLocked(bytes int, now time.Duration) {
	if w.probe.id != 0 {
		if w.probe.left -= bytes; w.probe.left <= 0 {
			w.endProbeLocked(now)
		}
	}
}

// notePadding counts padding without a transport-wide sequence number towards the probe.
func (w *bandwidth) notePadding(bytes int) {
	now := w.clock.Now()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.countProbeLocked(bytes, now)
}

func (w *bandwidth) endProbeLocked(now time.Duration) {
	w.probe = probe{from: w.probe.from}
	w.probing.Store(false)
	w.paceLocked(now)
}

// cancelProbe ends a probe for which there is nothing to send.
func (w *bandwidth) cancelProbe(now time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.metrics.probesEmpty.Inc()
	w.endProbeLocked(now)
}

func (w *bandwidth) paceLocked(now time.Duration) {
	pace := w.estimator.Pace(now)
	if w.probe.id != 0 {
		pace = w.probe.rate
	}
	if w.unprovenLocked(now) && w.estimator.Flight() > unprovenBytes {
		pace = min(pace, unprovenPace)
	}
	if w.unconfirmedBytes > maxUnconfirmedBytes && !w.reports {
		pace = min(pace, unconfirmedPace)
	}
	if pace >= unpacedRate {
		pace = 0
	}
	w.pace.Store(int64(pace))
}

// bandwidthTick is the longest time without a tick of the estimator. Each feedback brings one.
const bandwidthTick = 50 * time.Millisecond

// Feedback is limited to an average of one message each reportCost, with bursts of 500. Clients send 10 to 100 a
// second. The goroutine that reads the socket of many clients processes them.
const (
	reportCost     = 2 * time.Millisecond
	maxReportBurst = 500 * reportCost
)

// takeFeedback handles transport-wide feedback (RTPFB 15) and REMB (PSFB 15). It returns false for any other RTCP
// packet. Malformed feedback has no effect.
func (w *bandwidth) takeFeedback(raw []byte) bool {
	if len(raw) < 12 || raw[0]&0x1f != rtcp.FormatTCC || raw[1] != byte(rtcp.TypeTransportSpecificFeedback) && raw[1] != byte(rtcp.TypePayloadSpecificFeedback) {
		return false
	}
	now := w.clock.Now()
	w.mu.Lock()
	if !w.reportLimit.Allow(reportCost, maxReportBurst, now) {
		w.mu.Unlock()
		w.metrics.drops[dropReport].Inc()
		return true
	}
	if raw[1] == byte(rtcp.TypeTransportSpecificFeedback) {
		if w.estimator != nil && !w.skipUsedNumbersLocked(raw, now) && w.estimator.Feedback(raw, now) == nil {
			w.reports = true
		}
	} else {
		var remb rtcp.ReceiverEstimatedMaximumBitrate
		if remb.Unmarshal(raw) != nil {
			w.mu.Unlock()
			return false // another application layer feedback message
		}
		if w.twcc.Load() {
			// With transport-wide feedback, browsers base REMB on the few streams without it, so it is far too low.
			w.mu.Unlock()
			return true
		}
		if w.estimator == nil {
			w.estimator = bwe.New(bwe.DefaultConfig())
		}
		w.estimator.REMB(bwe.Bitrate(remb.Bitrate), now)
		w.reports = true
		w.remb.Store(true)
	}
	news := w.tickLocked(now) // while the estimator is in the cache
	w.mu.Unlock()
	if news {
		w.wake()
	}
	return true
}

// skipUsedNumbersLocked reports whether early feedback covers transport-wide sequence numbers that were not sent yet. A client that resumes
// with its peer connection remembers those of its former node, and would report their old arrival times for new packets. So the numbers continue
// behind the client's highest, and the estimate starts again.
func (w *bandwidth) skipUsedNumbersLocked(raw []byte, now time.Duration) bool {
	if len(raw) < 16 || w.nextNumber == 1 || now-w.firstSentAt >= firstReportTimeout {
		return false
	}
	base, count := binary.BigEndian.Uint16(raw[12:]), binary.BigEndian.Uint16(raw[14:])
	ahead := int16(base + count - uint16(w.nextNumber))
	if ahead <= 0 {
		return false
	}
	w.nextNumber += uint64(ahead)
	w.estimator, w.reports = bwe.New(bwe.DefaultConfig()), false
	w.endProbeLocked(now)
	return true
}

// tick lets time pass for the estimator, and reports whether the downlink must divide the bandwidth again. It must be
// called within 50 ms once needsTick is true.
func (w *bandwidth) tick(now time.Duration) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.tickLocked(now)
}

func (w *bandwidth) tickLocked(now time.Duration) bool {
	w.tickAt.Store(int64(now + bandwidthTick))
	if w.estimator == nil {
		return false
	}
	w.estimator.Tick(now)
	return w.updateLocked(now)
}

// updateLocked updates pace, window and probe. It reports whether a probe has begun, or the window or the estimate calls for another division.
func (w *bandwidth) updateLocked(now time.Duration) bool {
	if !w.hasEstimateLocked(now) {
		w.windowNow.Store(uint32(bwe.Wide))
		return w.pace.Swap(0) != 0 || w.divided != divided{}
	}
	began, changed := false, w.updateWindowLocked(now)
	if w.probe.until != 0 && now >= w.probe.until {
		w.endProbeLocked(now)
	}
	if w.probe.id == 0 {
		if p, ok := w.estimator.Probe(now); ok {
			w.probe, began = probe{id: p.ID, rate: p.Rate, left: p.Bytes, from: w.estimator.Estimate()}, true
			if p.Lasts != 0 {
				w.probe.until = now + p.Lasts
				w.probe.rate += w.divided.audio
			}
			w.metrics.probes.Inc()
			w.padding.Store(int32(probePadding(p.Bytes)))
			w.probing.Store(true)
		}
	}
	w.paceLocked(now)
	d, e := w.divided, w.estimator.Estimate()
	if w.probe.from > 0 && e > w.probe.from*21/20 {
		w.probe.from = 0
		w.metrics.probesPassed.Inc()
	}
	switch {
	case began, changed, e < d.used:
		return true
	case d.used >= d.wish: // everything fits
		return d.wish == 0
	}
	return e < d.estimate*19/20 || e > d.estimate*21/20
}

// hasEstimateLocked reports whether there is an estimate that limits what is sent.
func (w *bandwidth) hasEstimateLocked(now time.Duration) bool {
	return w.estimator != nil && (w.reports || w.nextNumber == 1 || now-w.firstSentAt < firstReportTimeout)
}

// unprovenLocked reports whether the estimate is still the initial guess, and feedback is expected soon.
func (w *bandwidth) unprovenLocked(now time.Duration) bool {
	return w.twcc.Load() && w.estimator.Unproven() && (w.nextNumber == 1 || now-w.firstSentAt < unprovenFor)
}

// unproven is unprovenLocked for callers that do not hold mu.
func (w *bandwidth) unproven(now time.Duration) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.estimator != nil && w.unprovenLocked(now)
}

// estimate returns the bandwidth of the client. ok is false if there is no estimate and so no limit.
func (w *bandwidth) estimate(now time.Duration) (b bwe.Bitrate, ok bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.hasEstimateLocked(now) {
		w.divided = divided{}
		return 0, false
	}
	return w.estimator.Estimate(), true
}

// neverFull reports whether no congestion was ever seen on the client's path.
func (w *bandwidth) neverFull() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.estimator != nil && w.estimator.Open()
}

// stats returns the latest division and the state of the estimator. Both are zero without an estimate.
func (w *bandwidth) stats() (d divided, s bwe.Stats) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.estimator != nil {
		s = w.estimator.Stats()
	}
	return w.divided, s
}

// feedbackDelay is how long it takes until feedback arrives for a packet that leaves now, including the queue on the
// path; 0 if unknown.
func (w *bandwidth) feedbackDelay() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.estimator == nil || !w.reports {
		return 0
	}
	s := w.estimator.Stats()
	return s.RTT + s.Queue
}

// replayLimit returns how many bytes of a replay leave within d, replayBytes at most.
func (w *bandwidth) replayLimit(d time.Duration) int { return replayLimit(w.pace.Load(), d) }

func replayLimit(pace int64, d time.Duration) int {
	if pace > 0 {
		return min(replayBytes, int(pace*d.Milliseconds()/8000))
	}
	return replayBytes
}

// wishRoom is the estimate, in percent of the rate that all sources want together, at which a division has room for the
// last step. A division keeps a margin, so probes must aim higher than the wanted rate.
const wishRoom = 120

// noteDivision records the result of a division of the estimate.
func (w *bandwidth) noteDivision(estimate bwe.Bitrate, d bwe.Divided, now time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.divided = divided{estimate, d.Used, d.Audio, d.Wish}
	w.suffices.Store(d.Used >= d.Wish)
	w.estimator.Wish((d.Wish+w.withheld)*wishRoom/100, now)
	need := bwe.Bitrate(0)
	if d.Paused > 0 {
		need = d.Least * wishRoom / 100
	}
	w.estimator.Need(need)
	w.updateLocked(now)
}

// RateLimit limits how often a client may cause an expensive operation (a generic cell rate algorithm). Its value is
// the time at which the whole burst is available again. It is for the packet path, where the lock and the clock arithmetic of package ratelimit cost
// several times as much (BenchmarkAllow there).
type RateLimit time.Duration

// Allow adds the cost of one operation. It returns false, and adds nothing, if that would exceed burst.
func (a *RateLimit) Allow(cost, burst, now time.Duration) bool {
	then := max(time.Duration(*a), now) + cost
	if then-now > burst {
		return false
	}
	*a = RateLimit(then)
	return true
}
