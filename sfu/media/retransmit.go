package media

import (
	"encoding/binary"
	"time"

	"github.com/pion/rtcp"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/media/srtp"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/media/layers"
)

// reportInterval is the time between sender reports.
const reportInterval = time.Second

// Bounds on retransmissions to a client, as a share of the bytes sent.
const (
	budgetShare   = 4        // one byte of retransmissions for each 4 sent
	budgetInitial = 32 << 10 // bytes
	budgetMax     = 256 << 10
)

// nackBudget limits the bytes of retransmissions. The zero value has the initial budget.
type nackBudget struct{ earned, spent uint64 }

func (b *nackBudget) earn(bytes int) {
	b.earned += uint64(bytes)
	if left := budgetInitial + b.earned/budgetShare - b.spent; left > budgetMax {
		b.spent += left - budgetMax
	}
}

func (b *nackBudget) spend(bytes int) bool {
	if b.spent+uint64(bytes) > budgetInitial+b.earned/budgetShare {
		return false
	}
	b.spent += uint64(bytes)
	return true
}

// reportState creates sender reports (RFC 3550 §6.4.1) from those of the publisher: the wall clock time of the latest
// packet by the publisher's clock, and the packet's outgoing timestamp. No node's clock is involved, so a publisher's
// audio and video stay in sync on any route.
type reportState struct {
	packets, octets           uint32
	stream                    *rtpstream.Stream
	inTimestamp, outTimestamp uint32        // of the latest packet
	fresh                     bool          // packets were sent since the last report
	reported                  bool          // a report was sent, and offset has not changed since
	last                      time.Duration // when the last report was sent
	offset                    uint32        // outgoing minus incoming timestamps at the last report
	ntpMiddle                 uint32        // middle 32 bits of the NTP timestamp in the last report
}

func (r *reportState) sent(p *rtpstream.Packet, out, offset uint32, bytes int) {
	r.packets++
	r.octets += uint32(bytes)
	r.stream, r.inTimestamp, r.outTimestamp, r.fresh = p.Stream, p.Timestamp, out, true
	if offset != r.offset {
		r.offset, r.reported = offset, false // a report at once after a switch
	}
}

// due returns a report if one is due and the publisher has sent its clock.
func (r *reportState) due(now time.Duration, ssrc, clockRate uint32) (sr rtcp.SenderReport, ok bool) {
	if !r.fresh || r.reported && now-r.last < reportInterval || clockRate == 0 {
		return sr, false
	}
	clock := r.stream.Clock()
	if clock == nil {
		return sr, false
	}
	since := int64(int32(r.inTimestamp-clock.RTPTimestamp)) << 32 / int64(clockRate) // 32.32 fixed point seconds
	ntp := clock.NTP + uint64(since)
	r.fresh, r.reported, r.last, r.ntpMiddle = false, true, now, uint32(ntp>>16)
	return rtcp.SenderReport{SSRC: ssrc, NTPTime: ntp, RTPTime: r.outTimestamp, PacketCount: r.packets, OctetCount: r.octets}, true
}

// retransmit sends a packet again: on the RTX stream (RFC 4588) if there is one, otherwise unchanged. It returns the
// approximate size. Only the downlink's worker calls it.
func (s *Sender) retransmit(sequenceNumber uint16, to *outBatch) (bytes int) {
	s.metrics.nacksReceived.Inc()
	if bytes = s.resend(sequenceNumber, to); bytes > 0 {
		s.metrics.nacksAnswered.Inc()
	}
	return bytes
}

// resend is retransmit without counting a NACK.
func (s *Sender) resend(sequenceNumber uint16, to *outBatch) (bytes int) {
	b, out := s.bound.Load(), s.writer.Load()
	if b == nil || out == nil {
		return 0
	}
	to.open(out)
	if b.RTXSSRC == 0 {
		if bytes, ok := s.retransmitPadding(sequenceNumber, b, to); ok {
			return bytes
		}
	}
	s.mu.Lock()
	encoding, extSeq, ok := s.rewriter.Origin(sequenceNumber)
	ok = ok && !s.givenUpLocked(int(encoding))
	s.mu.Unlock()
	var p *rtpstream.Packet
	if ok {
		p = s.input.Load().media.Stream(encoding).Cached(extSeq)
	}
	if p == nil || len(p.Payload()) == 0 {
		if p != nil {
			p.Release()
		}
		s.metrics.drops[dropNACKGone].Inc()
		return 0
	}
	defer p.Release()
	if s.skipsRepair(p) {
		s.metrics.drops[dropNACKLate].Inc()
		return 0
	}
	bytes = len(p.Payload()) + rtxOverhead
	s.mu.Lock()
	w, ok := s.rewriter.Again(sequenceNumber, p)
	if ok && !s.nackBudget.spend(len(p.Payload())) {
		s.mu.Unlock()
		s.metrics.drops[dropNACKBudget].Inc()
		return 0
	}
	if !ok || s.closed || !s.stageRetransmission(to, b, p, w, sequenceNumber) {
		s.mu.Unlock()
		s.metrics.drops[dropNACKGone].Inc()
		return 0
	}
	s.total.Retransmits++
	s.mu.Unlock()
	return bytes
}

// rtxOverhead is the size of a retransmission without its payload.
const rtxOverhead = 12 + 2 + 8 + srtp.MaxTagBytes

// givenUpLocked reports whether an encoding was given up because it exceeds the client's bandwidth, or the source is
// paused.
func (s *Sender) givenUpLocked(encoding int) bool {
	current := s.rewriter.Current()
	return s.kind == mesh.Video && (current == layers.NoEncoding || encoding > current && encoding > s.choice.Limit.Encoding)
}

// roundTrip returns the round-trip time from the client's reports; 0 if unknown.
func (s *Sender) roundTrip() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.rtt
}

// stageRetransmission stages a retransmission. Without RTX it reuses the nonce of the original, so the packet must be
// identical bit for bit. That can be verified only for packets since the first NACK; it returns false for others.
func (s *Sender) stageRetransmission(to *outBatch, b *Binding, p *rtpstream.Packet, w rtpstream.Rewritten, sequenceNumber uint16) bool {
	if b.SSRC != s.sealed.ssrc || b.RTXSSRC != s.sealed.rtxSSRC {
		return false
	}
	marker := s.choice.gate.Last(p)
	if b.RTXSSRC == 0 {
		if s.sealed.log == nil {
			s.sealed.log = &sealLog{}
			return false
		}
		original, ok := s.sealed.log.find(sealIndex(w))
		if ok {
			x := to.rewrite(b, p, w, marker)
			x.log, x.expected = s.sealed.log, original
		}
		return ok
	}
	again := *b
	again.SSRC, again.PayloadType = b.RTXSSRC, b.RTXPayloadType
	x := to.begin(b.RTXSSRC, s.rtxIndex)
	to.plain, x.twccOffset = again.appendHeader(to.plain, p, w, marker, to.to.bandwidth.usesTWCC())
	binary.BigEndian.PutUint16(to.plain[x.head+2:], uint16(s.rtxIndex))
	x.payload = len(to.plain)
	to.plain = binary.BigEndian.AppendUint16(to.plain, sequenceNumber)
	to.plain = w.AppendPayload(to.plain, p)
	to.stage()
	s.rtxIndex++
	return true
}

// noteReport reads loss and round-trip time from a reception report on the stream (RFC 3550 §6.4.1).
func (s *Sender) noteReport(r rtcp.ReceptionReport, now time.Duration) {
	b := s.bound.Load()
	if b == nil || r.SSRC != b.SSRC {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.confirmStream()
	s.countReportLocked(r, b)
	s.total.FractionLost = float64(r.FractionLost) / 256
	if r.FractionLost > 0 {
		s.lossAt = now
	}
	if r.LastSenderReport != 0 && r.LastSenderReport == s.report.ntpMiddle {
		held := time.Duration(r.Delay) * time.Second / 65536
		if rtt := now - s.report.last - held; rtt >= 0 {
			s.rtt = rtt
		}
	}
}
