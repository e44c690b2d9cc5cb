package media

import (
	"encoding/binary"
	"time"

	"github.com/pion/rtcp"

	"github.com/meridian-sfu/meridian/internal/media/srtp"
)

// sendReport sends a sender report if one is due.
func (s *Sender) sendReport(b *Binding, now time.Duration, to *outBatch) {
	out := s.writer.Load()
	s.mu.Lock()
	sr, ok := s.report.due(now, b.SSRC, s.input.Load().media.Info.ClockRate)
	ok = ok && b.SSRC == s.sealed.ssrc && !s.closed
	s.mu.Unlock()
	if ok {
		to.open(out)
		to.addReport(&sr, s.cname)
	}
}

// appendReport appends a sender report without reception reports (RFC 3550 §6.4.1), and a source description with the
// CNAME (§6.5):
//
//	|V=2  0 |  PT=200   |  length 6   | SSRC | NTP time stamp: 8 B | RTP time stamp | packets | octets |
//	|V=2  1 |  PT=202   |  length     | SSRC | CNAME=1 | length | text | 1 to 4 zeroes
func appendReport(b []byte, sr *rtcp.SenderReport, cname string) []byte {
	cname = cname[:min(len(cname), 255)]
	b = append(b, 0x80, byte(rtcp.TypeSenderReport), 0, 6)
	b = binary.BigEndian.AppendUint32(b, sr.SSRC)
	b = binary.BigEndian.AppendUint64(b, sr.NTPTime)
	b = binary.BigEndian.AppendUint32(b, sr.RTPTime)
	b = binary.BigEndian.AppendUint32(b, sr.PacketCount)
	b = binary.BigEndian.AppendUint32(b, sr.OctetCount)
	words := (8 + 2 + len(cname) + 4) / 4
	b = append(b, 0x81, byte(rtcp.TypeSourceDescription), 0, byte(words-1))
	b = binary.BigEndian.AppendUint32(b, sr.SSRC)
	b = append(b, byte(rtcp.SDESCNAME), byte(len(cname)))
	b = append(b, cname...)
	var zeroes [4]byte
	return append(b, zeroes[:4*words-8-2-len(cname)]...)
}

const (
	maxRTCPBytes   = 1100                 // of a compound packet; a single packet may be larger
	maxReportBytes = 28 + 8 + 2 + 255 + 4 // one sender report with its CNAME
)

// addReport adds a sender report for the client for which the batch is open. All RTCP for a client leaves as one SRTCP
// packet (RFC 3550 §6.1), because each message costs the system as much as sealing ten packets.
func (b *outBatch) addReport(sr *rtcp.SenderReport, cname string) {
	if maxRTCPBytes-len(b.rtcp) < maxReportBytes {
		b.sealRTCP()
	}
	b.rtcp = appendReport(b.rtcp, sr, cname)
}

// addRTCP adds packets for the client for which the batch is open.
func (b *outBatch) addRTCP(packets []rtcp.Packet) {
	for _, p := range packets {
		raw, err := p.Marshal()
		if err != nil {
			continue // a feedback message that is too long for its format
		}
		if len(b.rtcp)+len(raw) > maxRTCPBytes {
			b.sealRTCP()
		}
		b.rtcp = append(b.rtcp, raw...)
	}
}

// sealRTCP seals the collected RTCP.
func (b *outBatch) sealRTCP() {
	if len(b.rtcp) == 0 {
		return
	}
	plain := b.rtcp
	b.rtcp = b.rtcp[:0]
	path := b.to.Destination.Load()
	if path == nil {
		b.metrics.drops[dropWrite].Inc()
		return
	}
	start := b.makeRoom(len(plain) + srtp.RTCPBytes)
	b.sealed = b.to.rtcpSealer.AppendRTCP(b.sealed, plain, &b.scratch, b.to.rtcpIndex.Add(1))
	b.sendAlone(path, start)
}
