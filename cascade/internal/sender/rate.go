package sender

import (
	"fmt"
	"time"

	"github.com/meridian-sfu/meridian/cascade/internal/fec"
	"github.com/meridian-sfu/meridian/cascade/internal/rate"
	"github.com/meridian-sfu/meridian/cascade/internal/stats"
	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

// Constants for the use of rate.Control by a link.
const (
	paddingBytes   = 1000                   // largest size of a padding frame
	paddingTime    = 4 * time.Millisecond   // it takes no more than this at the current rate, so that a probe at a low rate is exact
	paddingMin     = 100                    // smallest size of a padding frame
	unreportedTime = 500 * time.Millisecond // after this time and two round trips without a report, samples are made from round trips
	resumedReports = 8                      // consecutive reports after which these are used again
	minQueueBytes  = 16 << 10               // minimum size of the queue for packets to send
	staleReport    = 1 << 20                // a report does not refer to a packet this far back
	shedPatience   = 150 * time.Millisecond // a base layer may wait this much longer while a queue drains
	shedRest       = 4 << 10                // so few waiting bytes do not matter
)

// rateControl controls the rate at which a link sends. It relates the peer's reports to what was sent. It is guarded by
// Sender.mu.
type rateControl struct {
	on      bool // the rate is controlled
	ctl     rate.Control
	windows rate.Windows
	log     rate.Log
	pool    rtpstream.Pool // of padding

	gate           rate.Gate
	clock          time.Duration
	bytes, packets uint64
	requested      uint64        // packets requested since the latest sample made from a round trip
	since          time.Duration // when the first packet after the latest report left; 0 if there was none
	resumed        int           // consecutive reports
	shedding       bool          // only base layers are sent, because a queue drains
}

// AddRTT takes the round trip of any lane. It reports whether this undoes a cut, so that more may be sent.
func (s *Sender) AddRTT(rtt, now time.Duration) (more bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if more = s.rate.ctl.AddRTT(rtt, now); more {
		s.setPace(now)
		s.shedding()
	}
	return more
}

// WantsRTTProbe reports whether round trips have to be measured at once.
func (s *Sender) WantsRTTProbe() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.rate.ctl.WantsProbe()
}

// AddReport takes a report of the peer. less is set if less may be sent than before or the phase has changed, sense if
// the report is possible.
func (s *Sender) AddReport(r wire.Report, rtt, now time.Duration) (less, sense bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	q := &s.rate
	silent := q.gate.Silent(r)
	news, verdict := q.gate.Pass(r, now)
	q.clock += news.Past
	q.bytes = min(q.bytes+news.Bytes, s.drained)
	q.packets = min(q.packets+news.Packets, s.next-1)
	back := uint64(uint32(s.next) - r.Seq) // modulo 2³²
	switch {
	case verdict == rate.Overtaken:
		return false, true
	case verdict == rate.Refused, back == 0 || back > staleReport || back >= s.next: // of a packet that was never sent
		q.resumed = 0
		return false, false
	}
	if silent {
		return false, true
	}
	q.since = 0
	if q.resumed++; q.ctl.FromRTT() && q.resumed < resumedReports {
		return false, true
	}
	guessed := q.ctl.FromRTT()
	q.ctl.SetFromRTT(false, now)
	mark, ok := q.log.Find(s.next - back)
	if !ok {
		return false, true
	}
	if guessed { // samples made from round trips have counted some of these packets already
		q.bytes, q.packets = min(q.bytes, mark.Bytes), min(q.packets, s.next-back)
	}
	return s.addSample(rate.Sample{
		Clock: q.clock, Delay: q.clock - time.Duration(r.Age)*time.Microsecond - mark.At, SentAt: mark.At,
		Seq: s.next - back, Sent: mark.Bytes, Bytes: q.bytes, Packets: q.packets, Left: s.drained,
	}, q.ctl.RTT(rtt), now), true
}

// SampleFromRTT makes a sample from a round trip if the peer sends no reports: a packet sent a round trip ago that the
// peer has not requested has arrived. The delay includes the queue on the way back.
func (s *Sender) SampleFromRTT(rtt, now time.Duration) (less bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	q := &s.rate
	mark, ok := q.log.Before(now - rtt)
	if rtt == 0 || !ok {
		return false
	}
	q.resumed = 0
	q.ctl.SetFromRTT(true, now)
	last, known := q.ctl.Newest()
	if known && mark.Seq <= last.Seq {
		return false
	}
	if known {
		n := mark.Seq - last.Seq
		lost := min(q.requested, n)
		q.packets += n - lost
		q.bytes += uint64(float64(mark.Bytes-last.Sent) * float64(n-lost) / float64(n))
	}
	q.requested = 0
	return s.addSample(rate.Sample{Clock: now, Delay: rtt, SentAt: now - rtt, Seq: mark.Seq, Sent: mark.Bytes, Bytes: q.bytes, Packets: q.packets, Left: s.drained}, rtt, now)
}

// addSample passes a sample to the rate control and adapts the pacer. It reports whether less may be sent than before
// or the phase has changed.
func (s *Sender) addSample(sample rate.Sample, rtt, now time.Duration) (less bool) {
	q := &s.rate
	before, phase := q.ctl.Budget(), q.ctl.Phase()
	q.ctl.Report(sample, rtt, now)
	s.setPace(now)
	after := q.ctl.Budget()
	return s.shedding() || q.on && (phase != q.ctl.Phase() || after != 0 && after < before)
}

// shedding decides whether only base layers are sent: while video waits for a queue to drain, and until the packets
// that waited have left. It reports whether this has changed. s.mu is held.
func (s *Sender) shedding() (changed bool) {
	q := &s.rate
	drains, onlyAudio := q.ctl.Draining()
	shed := q.on && drains && (onlyAudio || q.shedding && s.sched.bytes > shedRest)
	changed = shed != q.shedding
	q.shedding, s.sched.shedding = shed, shed
	return changed
}

// LimitRate turns the rate control on. The first argument has no effect: every peer understands padding.
func (s *Sender) LimitRate(_ bool, now time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.rate.on = true
	s.setPace(now)
}

// setPace adapts the pacer and the queue to the estimate. s.mu is held.
func (s *Sender) setPace(now time.Duration) {
	if !s.rate.on {
		s.pace.Set(0, now)
		s.sched.maxBytes = s.queueBytes
		return
	}
	s.pace.Set(s.rate.ctl.Pace(), now)
	s.sched.maxBytes = min(max(int(float64(s.rate.ctl.Room())/8*s.videoDelay.Seconds()), minQueueBytes), s.queueBytes)
}

// Unreported reports whether media has been sent for a while without a report from the peer.
func (s *Sender) Unreported(rtt, now time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.rate.since != 0 && now-s.rate.since > unreportedTime+2*rtt
}

// sent notes a packet that leaves. Sender.mu is held.
func (q *rateControl) sent(seq, drained uint64, now time.Duration) {
	if q.since == 0 {
		q.since = now
	}
	q.log.Add(rate.Mark{Seq: seq, Bytes: drained, At: now})
}

// draining reports whether a queue of this link drains. Dispensable packets are not repaired meanwhile.
func (q *rateControl) draining() bool {
	on, _ := q.ctl.Draining()
	return q.on && on
}

// repairLoss returns an upper bound for the loss that repair should cover.
func (q *rateControl) repairLoss() float64 {
	if !q.on {
		return 1
	}
	return q.ctl.RepairLoss()
}

// repairRoom returns how many bits per second repair may take beyond its share of the media. On a path that was
// congested, this is what media leaves; while layers are withheld, it is 0.
func (s *Sender) repairRoom() float64 {
	q := &s.rate
	switch {
	case !q.on || q.ctl.Phase() == rate.Unlimited:
		return fec.RepairRate
	case q.draining() || q.ctl.Withholds():
		return 0
	}
	return min(max(float64(q.ctl.Budget())-8*s.cache.budget.Media, 0), fec.RepairRate)
}

// pad fills the rate that media does not use with padding while the path is probed. s.mu is held.
func (s *Sender) pad(now time.Duration) {
	if !s.rate.on || !s.rate.ctl.Pads() {
		return
	}
	for s.sched.empty() && s.pace.Ready(now, false) && s.room(now, false) {
		p := s.rate.pool.Get()
		size := min(max(int(float64(s.rate.ctl.Pace())/8*paddingTime.Seconds()), paddingMin), paddingBytes)
		clear(p.Buffer()[:size])
		s.pace.Spend(size)
		s.stats.Padding.Add(uint64(size))
		s.enqueue(item{pkt: p, half: halfPadding, size: size, class: wire.ClassRest}, s.pick(now, nil, false))
	}
}

// RateState is the state of the rate control, for layer planning and status.
type RateState struct {
	Phase    rate.Phase
	Estimate rate.Bitrate // 0 when there is no limit
	Budget   rate.Bitrate // 0 when there is no limit
	Shed     bool         // only base layers are sent
	Queue    time.Duration
	Repair   uint64 // bytes of repair sent so far
	Drained  uint64 // all bytes sent so far
}

// RateState returns the state of the rate control.
func (s *Sender) RateState() RateState {
	s.mu.Lock()
	defer s.mu.Unlock()
	q := &s.rate
	st := RateState{Phase: rate.Unlimited, Queue: q.ctl.Queue(), Repair: s.stats.Overhead.Load(), Drained: s.drained}
	if q.on && q.ctl.Phase() != rate.Unlimited {
		st.Phase, st.Estimate, st.Budget, st.Shed = q.ctl.Phase(), q.ctl.Estimate(), q.ctl.Budget(), q.shedding
	}
	return st
}

// Want sets the rate that everything would take, 0 if nothing is withheld, the rate after one step up, and the rate of
// audio.
func (s *Sender) Want(all, next, audio rate.Bitrate) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.rate.ctl.Want(all, next, audio)
}

// LimitByWindows limits the rate if the congestion windows of the lanes do. It reports whether less may be sent than
// before.
func (s *Sender) LimitByWindows(wanting bool, now time.Duration) (less bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	drops := s.stats.Drops[stats.DropExpired].Load() + s.stats.Drops[stats.DropQueueFull].Load()
	rate, short := s.rate.windows.Look(drops, s.drained, wanting, now)
	return short && s.limitLocked(rate, now)
}

// LimitTo limits the rate as if the congestion windows allowed no more. It reports whether less may be sent than
// before.
func (s *Sender) LimitTo(most float64, now time.Duration) (less bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.limitLocked(most, now)
}

func (s *Sender) limitLocked(most float64, now time.Duration) (less bool) {
	before := s.rate.ctl.Budget()
	s.rate.ctl.LimitToWindows(most, now)
	s.setPace(now)
	after := s.rate.ctl.Budget()
	return before == 0 || after < before
}

// DelayReports makes the reports of the peer seem to be late from now on. For tests.
func (s *Sender) DelayReports(by time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.rate.clock += by
}

// Describe returns the state of the rate control in words. For tests.
func (s *Sender) Describe(now time.Duration) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	newest, _ := s.rate.ctl.Newest()
	return fmt.Sprintf("%v, by a packet sent %d ms ago; shed %v, %d bytes wait",
		&s.rate.ctl, (now-newest.SentAt)/time.Millisecond, s.rate.shedding, s.sched.bytes)
}
