package media

import (
	"encoding/binary"
	"errors"
	"time"

	"github.com/pion/rtcp"

	"github.com/meridian-sfu/meridian/internal/media/srtp"
)

// minRTCPBytes is the size of the shortest RTCP packet with an SSRC.
const minRTCPBytes = 8

// maxRTCPSenders bounds the SSRCs from which a client sends RTCP. It may use any of its streams' SSRCs.
const maxRTCPSenders = maxInStreams

// takeRTCP is accept for RTCP. The goroutine that reads the socket decrypts each packet and handles its contents:
//
//	packet ─▶ replay ─▶ decrypted in place ─┬─ transport-wide feedback, REMB ─▶ bandwidth
//	                                        ├─ NACK ─▶ nackQueue of the downlink (nackqueue.go)
//	                                        ├─ PLI, FIR, reception reports ─▶ the sender of that SSRC
//	                                        └─ sender report ─▶ the client's own stream
func (in *Uplink) takeRTCP(sealed []byte, now time.Duration) {
	o := in.rtcpOpener.Load()
	if o == nil {
		in.forwarder.metrics.drops[dropUnwanted].Inc()
		return
	}
	in.down.bandwidth.prefetchUnreported()
	switch plain, err := o.Open(sealed, now); {
	case err == nil:
		in.listReports(in.reports.Add(1))
		if !in.takeCompound(plain, now) {
			in.forwarder.metrics.drops[dropMalformed].Inc()
		}
	case errors.Is(err, srtp.ErrReplayed):
		in.forwarder.metrics.drops[dropReplayed].Inc()
	case errors.Is(err, srtp.ErrForged):
		in.forwarder.metrics.drops[dropForged].Inc()
	default:
		in.forwarder.metrics.drops[dropMalformed].Inc()
	}
}

// takeCompound handles the packets of a compound RTCP packet (RFC 3550 §6.1). It returns false if one is malformed.
func (in *Uplink) takeCompound(b []byte, now time.Duration) bool {
	for len(b) > 0 {
		if len(b) < minRTCPBytes || b[0]>>6 != 2 {
			return false
		}
		size := 4 * (int(binary.BigEndian.Uint16(b[2:])) + 1)
		if size < 4 || size > len(b) || !in.takeRTCPPacket(b[:size], now) {
			return false
		}
		b = b[size:]
	}
	return true
}

// takeRTCPPacket handles one RTCP packet, and ignores unknown types. It returns false if the packet is malformed.
func (in *Uplink) takeRTCPPacket(b []byte, now time.Duration) bool {
	g, kind, format := in.down, rtcp.PacketType(b[1]), b[0]&0x1f
	feedback := kind == rtcp.TypeTransportSpecificFeedback || kind == rtcp.TypePayloadSpecificFeedback
	if feedback && format == rtcp.FormatTCC { // REMB has the same format number
		g.bandwidth.takeFeedback(b)
		g.queueReportedLosses(b, now)
		return true
	}
	if b[0]&0x20 != 0 { // padding, its last byte is its length
		padding := int(b[len(b)-1])
		if padding == 0 || padding > len(b)-4 {
			return false
		}
		b = b[:len(b)-padding]
	}
	switch {
	case kind == rtcp.TypeSenderReport:
		const head = 28 // bytes before the reception reports
		if len(b) < head+24*int(format) {
			return false
		}
		in.noteSenderReport(&rtcp.SenderReport{
			SSRC: binary.BigEndian.Uint32(b[4:]), NTPTime: binary.BigEndian.Uint64(b[8:]), RTPTime: binary.BigEndian.Uint32(b[16:]),
		})
		g.noteReports(b[head:], int(format), now)
	case kind == rtcp.TypeReceiverReport:
		const head = 8
		if len(b) < head+24*int(format) {
			return false
		}
		g.noteReports(b[head:], int(format), now)
	case feedback && len(b) < 12:
		return false
	case kind == rtcp.TypeTransportSpecificFeedback && format == rtcp.FormatTLN:
		g.queueNACK(binary.BigEndian.Uint32(b[8:]), b[12:], now)
	case kind == rtcp.TypePayloadSpecificFeedback && format == rtcp.FormatPLI:
		g.notePictureLoss(binary.BigEndian.Uint32(b[8:]), now)
	case kind == rtcp.TypePayloadSpecificFeedback && format == rtcp.FormatFIR:
		for b = b[12:]; len(b) >= 8; b = b[8:] { // SSRC, count, nothing: RFC 5104 §4.3.1.1
			g.notePictureLoss(binary.BigEndian.Uint32(b), now)
		}
	}
	return true
}

// Finding the sender of an SSRC takes time proportional to the number of senders. A client may use a tenth of a
// processor for that, and a tenth of a second at once: a single packet can name 180 SSRCs, and the goroutine that reads
// the socket of many clients does the search.
const (
	searchCost     = 10 * 10 * time.Nanosecond
	maxSearchBurst = time.Second
)

// senderOf returns the sender with an SSRC that the client named, or nil.
func (g *Downlink) senderOf(ssrc uint32, now time.Duration) *Sender {
	p := g.senders.Load()
	if p == nil {
		return nil
	}
	g.search.Lock()
	ok := g.search.limit.Allow(time.Duration(len(*p))*searchCost, maxSearchBurst, now)
	g.search.Unlock()
	if !ok {
		g.forwarder.metrics.drops[dropReport].Inc()
		return nil
	}
	for _, s := range *p {
		if b := s.bound.Load(); b != nil && b.SSRC == ssrc {
			s.confirmStream()
			return s
		}
	}
	return nil
}

// notePictureLoss handles a PLI or FIR for an SSRC.
func (g *Downlink) notePictureLoss(ssrc uint32, now time.Duration) {
	if s := g.senderOf(ssrc, now); s != nil {
		s.recoverPicture(now)
	}
}

// noteReports handles n reception reports of 24 bytes each.
func (g *Downlink) noteReports(b []byte, n int, now time.Duration) {
	for ; n > 0; n-- {
		var r rtcp.ReceptionReport
		if r.Unmarshal(b) == nil { // it is long enough
			if s := g.senderOf(r.SSRC, now); s != nil {
				s.noteReport(r, now)
			}
		}
		b = b[24:]
	}
}
