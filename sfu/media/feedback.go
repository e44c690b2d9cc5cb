package media

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/pion/interceptor/pkg/twcc"
	"github.com/pion/rtcp"

	"github.com/meridian-sfu/meridian/internal/media/congestion"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Intervals of the feedback to a publisher.
const (
	twccInterval      = 100 * time.Millisecond // transport-wide feedback, which drives the client's bandwidth estimate
	receptionInterval = time.Second            // receiver reports
)

// feedback creates the feedback to a publisher, except for NACKs and keyframe requests. It is guarded by the mutex of its
// uplink.
type feedback struct {
	ssrc uint32         // the node's, in RTCP
	twcc *twcc.Recorder // nil until the first transport-wide sequence number arrives

	stalls congestion.StallDelay
	delay  time.Duration // see oneWayDelay

	twccAt, receptionAt time.Duration // when each was last sent
	nacks               []uint16      // scratch memory for NACKs
}

// noteArrival records a packet for transport-wide feedback, without the delay that stalls have caused. libwebrtc would take that for congestion,
// fall to the rate that arrived during the stall, and recover by only 8 % a second (aimd_rate_control.cc).
func (in *Uplink) noteArrival(ssrc uint32, p *rtpstream.Packet, now time.Duration) {
	u := &in.feedback
	number := in.extension(p, in.ids.twcc)
	if len(number) != 2 {
		return
	}
	if u.twcc == nil {
		u.twcc = twcc.NewRecorder(u.ssrc)
		in.expectFeedback()
	}
	if sent := in.extension(p, in.ids.sendTime); len(sent) == 3 {
		now -= u.stalls.Add(len(p.Raw()), u.oneWayDelay(sent, now), now)
	}
	u.twcc.Record(ssrc, binary.BigEndian.Uint16(number), now.Microseconds())
}

// sendTimePeriod is the period of abs-send-time, whose 24 bits have 18 for the fraction of a second.
const sendTimePeriod = 64 * time.Second

// oneWayDelay returns the time since an abs-send-time, with an unknown offset. Of the possible values it takes the nearest to the previous one.
func (u *feedback) oneWayDelay(sent []byte, now time.Duration) time.Duration {
	at := time.Duration(int(sent[0])<<16|int(sent[1])<<8|int(sent[2])) * time.Second >> 18
	change := now - at - u.delay
	u.delay += change - change.Round(sendTimePeriod)
	return u.delay
}

// reception counts the packets of a stream for receiver reports (RFC 3550 A.3).
type reception struct {
	begun         bool
	first, newest uint64 // indices
	packets       uint64

	expectedBefore, receivedBefore uint64 // at the previous receiver report

	report   uint32        // middle 32 bits of the NTP timestamp in the client's latest sender report
	reportAt time.Duration // when that arrived
}

func (r *reception) received(index uint64) {
	if !r.begun {
		r.begun, r.first, r.newest = true, index, index
	}
	r.first, r.newest = min(r.first, index), max(r.newest, index)
	r.packets++
}

// block returns the report block of a stream (RFC 3550 §6.4.1).
func (r *reception) block(ssrc uint32, jitter time.Duration, clockRate uint32, now time.Duration) rtcp.ReceptionReport {
	expected := r.newest - r.first + 1
	out := rtcp.ReceptionReport{
		SSRC: ssrc, LastSequenceNumber: uint32(r.newest), Jitter: uint32(jitter.Seconds() * float64(clockRate)),
	}
	if expected > r.packets {
		out.TotalLost = uint32(min(expected-r.packets, 1<<23-1))
	}
	if e, c := expected-r.expectedBefore, r.packets-r.receivedBefore; e > c {
		out.FractionLost = uint8(min((e-c)*256/e, 255))
	}
	if r.report != 0 {
		out.LastSenderReport = r.report
		out.Delay = uint32((now - r.reportAt) * 65536 / time.Second)
	}
	r.expectedBefore, r.receivedBefore = expected, r.packets
	return out
}

// sendFeedback sends the feedback that is due to the client. The worker calls it.
func (in *Uplink) sendFeedback(now time.Duration, to *outBatch) {
	in.mu.Lock()
	packets := in.dueFeedback(now)
	if len(packets) > 0 {
		packets = in.appendREMB(packets, now)
	}
	in.feedbackAt.Store(int64(in.nextFeedback(now)))
	in.mu.Unlock()
	if out := in.out.Load(); len(packets) > 0 && out != nil {
		to.open(out)
		to.addRTCP(packets)
	}
}

// nextFeedback returns the time until which dueFeedback has nothing to do, unless expectFeedback is called.
func (in *Uplink) nextFeedback(now time.Duration) time.Duration {
	waits := func(s *inStream) bool { return len(s.losses.Missing) > 0 || len(s.reordered) > 0 }
	if in.gaps.Losing(now) || slices.ContainsFunc(in.streams, waits) {
		return 0
	}
	u := &in.feedback
	if u.twcc != nil {
		return min(u.twccAt+twccInterval, u.receptionAt+receptionInterval)
	}
	return u.receptionAt + receptionInterval
}

// expectFeedback makes the worker call sendFeedback at its next tick. The caller holds mu.
func (in *Uplink) expectFeedback() { in.feedbackAt.Store(0) }

// hasFeedback reports whether sendFeedback may have something to do. It touches little memory.
func (in *Uplink) hasFeedback(now time.Duration) bool {
	return now >= time.Duration(in.feedbackAt.Load())
}

// dueFeedback returns the NACKs (RFC 4585 §6.2.1), transport-wide feedback and receiver reports that are due.
func (in *Uplink) dueFeedback(now time.Duration) (out []rtcp.Packet) {
	u, losing := &in.feedback, in.gaps.Losing(now)
	for _, s := range in.streams {
		s.deliverReady(now)
		if !losing && len(s.losses.Missing) == 0 {
			continue
		}
		u.nacks = s.losses.DueNACKs(now, s.nackPolicy(losing), u.nacks[:0])
		if losing && s.receiver != nil && !s.repair {
			u.nacks = s.nackEarly(now, s.receiver.Source.Kind == mesh.Audio, u.nacks)
		}
		if len(u.nacks) > 0 {
			in.forwarder.metrics.nacksSent.Add(float64(len(u.nacks)))
			out = append(out, &rtcp.TransportLayerNack{
				SenderSSRC: u.ssrc, MediaSSRC: s.ssrc, Nacks: rtcp.NackPairsFromSequenceNumbers(u.nacks),
			})
		}
	}
	if u.twcc != nil && now-u.twccAt >= twccInterval {
		u.twccAt = now
		if u.twcc.PacketsHeld() > 0 {
			out = append(out, u.twcc.BuildFeedbackPacket()...)
		}
	}
	if now-u.receptionAt < receptionInterval {
		return out
	}
	u.receptionAt = now
	in.reviewCeiling(now)
	rr := &rtcp.ReceiverReport{SSRC: u.ssrc}
	for _, s := range in.streams {
		if s.receiver == nil || s.repair || s.reception.packets == s.reception.receivedBefore {
			continue
		}
		rr.Reports = append(rr.Reports, s.reception.block(s.ssrc, s.stream.Stats().Jitter, s.receiver.Source.ClockRate, now))
		if len(rr.Reports) == 31 { // the maximum in one packet
			out = append(out, rr)
			rr = &rtcp.ReceiverReport{SSRC: u.ssrc}
		}
	}
	if len(rr.Reports) > 0 {
		out = append(out, rr)
	}
	return out
}
