package rate

import (
	"time"

	"github.com/meridian-sfu/meridian/internal/media/congestion"
)

// Sample is a report, with what this side knows about the packet that it names.
type Sample struct {
	Clock   time.Duration // clock of the receiving side
	Delay   time.Duration // one-way delay plus an unknown constant
	SentAt  time.Duration // when the packet left
	Seq     uint64
	Sent    uint64 // bytes sent before that packet
	Bytes   uint64 // bytes received
	Packets uint64 // packets received without repair
	Left    uint64 // bytes sent when the report arrived
}

// reported returns when a packet left that would have arrived at the time of the report.
func (s *Sample) reported() time.Duration { return s.Clock - s.Delay }

// pathMeter measures the queue, the rates and the loss of a path from samples and round trips. It has no lock and no
// clock.
type pathMeter struct {
	samples [64]Sample // ring of the latest samples
	n       uint64     // samples taken
	fromRTT bool       // samples are made from round trips, since reports are missing

	base      congestion.MinDelay // one-way delay without a queue
	oneWay    congestion.MinDelay // the same for reports, kept while fromRTT is set
	baseRTT   congestion.MinDelay // round trip without a queue
	recentRTT congestion.MinDelay // lowest round trip of recentRTTKeep
	rttGrowth time.Duration       // how much longer the round trip is now

	queue    time.Duration // standing queue: the shortest one in the latest three samples
	noise    float64       // mean change of the delay's growth between reports, halved, in ns; steady growth is not noise
	busyFrom uint64        // sample at which the queue began to stand

	delivered, sent, lossNow float64 // over the last rateWindow
	ownLoss                  float64 // loss while no queue stands
	late                     float64 // loss over about the last second
	most                     float64 // highest recent delivery rate
}

// sample returns the sample that lies back places before the latest one.
func (m *pathMeter) sample(back uint64) *Sample {
	return &m.samples[(m.n-1-back)%uint64(len(m.samples))]
}

// RTT returns the lowest round trip of the last moments, or smoothed if none was measured.
func (m *pathMeter) RTT(smoothed time.Duration) time.Duration {
	if m.recentRTT.Known() {
		return m.recentRTT.Delay()
	}
	return smoothed
}

// takeRTT takes the lowest round trip of the last moments, measured with or without media; 0 means unknown.
func (m *pathMeter) takeRTT(rtt, now time.Duration) {
	if rtt == 0 {
		return
	}
	m.baseRTT.Window = baseRTTKeep
	m.baseRTT.Add(rtt, now)
	m.rttGrowth = rtt - m.baseRTT.Delay()
}

// warm reports whether there are enough samples for conclusions.
func (m *pathMeter) warm() bool {
	return m.n >= warmSamples || m.n >= soonSamples && m.lossNow > muchLoss
}

// SetFromRTT selects samples made from round trips or from reports. Only the base of the round trip applies to both.
func (m *pathMeter) SetFromRTT(on bool, now time.Duration) {
	if m.fromRTT == on {
		return
	}
	m.fromRTT, m.n, m.busyFrom, m.queue, m.noise = on, 0, 0, 0, 0
	if !on {
		m.base = m.oneWay
		return
	}
	m.oneWay, m.base = m.base, congestion.MinDelay{}
	if m.baseRTT.Known() {
		m.base.Add(m.baseRTT.Delay(), now)
	}
}

// measure updates queue, noise, rates and loss with the latest sample.
func (m *pathMeter) measure() {
	s := m.sample(0)
	q := s.Delay - m.base.Delay()
	m.queue = q
	for i := uint64(1); i < 3 && i < m.n; i++ {
		m.queue = min(m.queue, m.sample(i).Delay-m.base.Delay())
	}
	if m.n < 3 {
		m.queue = 0
	}
	if m.n > 2 {
		d := s.Delay - 2*m.sample(1).Delay + m.sample(2).Delay
		m.noise += (float64(max(d, -d))/2 - m.noise) / float64(min(m.n-2, 64))
	}
	if q < emptyQueue || m.n == 1 {
		m.busyFrom = m.n - 1
	}
	from := uint64(0)
	for from+1 < min(m.n, uint64(len(m.samples))-1) && s.Clock-m.sample(from).Clock < rateWindow {
		from++
	}
	m.delivered, m.sent, m.lossNow = m.between(from)
	m.most = max(m.most*0.999, m.delivered)
	m.late += (m.lossNow - m.late) / 32
	if m.queue < emptyQueue && m.rttGrowth < minQueue {
		m.ownLoss = min(m.ownLoss+(m.lossNow-m.ownLoss)/64, maxOwnLoss)
	}
}

// between returns the rates and the loss since the sample that lies back places before the latest one.
func (m *pathMeter) between(back uint64) (delivered, sent, loss float64) {
	a, b := m.sample(back), m.sample(0)
	delivered, sent = m.rates(back, 0)
	if n := b.Seq - a.Seq; n > 0 {
		loss = max(0, 1-float64(b.Packets-a.Packets)/float64(n))
	}
	return delivered, sent, loss
}

// rates returns the rates between two samples, of which first lies further back.
func (m *pathMeter) rates(first, last uint64) (delivered, sent float64) {
	a, b := m.sample(first), m.sample(last)
	if t := (b.Clock - a.Clock).Seconds(); t > 0 {
		delivered = 8 * float64(b.Bytes-a.Bytes) / t
	}
	if t := (b.SentAt - a.SentAt).Seconds(); t > 0 {
		sent = 8 * float64(b.Sent-a.Sent) / t
	}
	return delivered, sent
}

// threshold returns the length from which a queue counts as congestion.
func (m *pathMeter) threshold() time.Duration {
	return min(minQueue+2*time.Duration(m.noise), maxNoiseQueue)
}

// drainRate returns the rate at which packets have left the queue since it began to stand. The first interval does not
// count: packets arrived faster then.
func (m *pathMeter) drainRate() float64 {
	back := min(m.n-1-m.busyFrom, uint64(len(m.samples))-2)
	if back < 2 {
		return m.delivered
	}
	delivered, _, _ := m.between(back - 1)
	return delivered
}

// Newest returns the latest sample, or false before the first one.
func (m *pathMeter) Newest() (s Sample, ok bool) {
	if m.n == 0 {
		return s, false
	}
	return *m.sample(0), true
}

// FromRTT reports whether samples are made from round trips, since reports are missing.
func (m *pathMeter) FromRTT() bool { return m.fromRTT }

// Queue returns the length of the queue that stands on the path.
func (m *pathMeter) Queue() time.Duration { return m.queue }

// Rates returns the bits per second that arrived and that were sent, and the share of packets lost, over the last
// rateWindow.
func (m *pathMeter) Rates() (delivered, sent, loss float64) { return m.delivered, m.sent, m.lossNow }
