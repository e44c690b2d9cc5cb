package media

import (
	"encoding/binary"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/srtp"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// This file creates the padding for bandwidth probes (bwe.Probe) when there is not enough media to send: packets that
// consist of padding only (RFC 3550 §5.1). They go on an RTX stream, where they use no sequence numbers of the media.
//
// For a client without RTX they go into a video stream, where they have sequence numbers, under these rules:
//
//   - They are sent between two pictures. Depacketizers take packets with one timestamp and no gap for one picture,
//     which ends with the marker bit (RFC 7741, RFC 6184, RFC 9628). A stream without markers gets no padding.
//   - They are retransmitted when they are lost. Until then a client cannot tell them from a part of a picture, and one
//     that relies on sequence numbers alone (H.264) would stop.
//   - Audio streams get none: decoders conceal an empty packet like a lost one.

// maxProbePadding is the maximum padding of a probe packet. Its length must fit into a byte, together with the padding
// for equal packet sizes.
const maxProbePadding = 255 - maxPadding

// A probe has at least probePackets packets, as the arrival of only a few says little about the rate. The header, the
// transport-wide number and the tag of each take probeOverhead bytes.
const (
	probePackets  = 12
	probeOverhead = 12 + 8 + srtp.MaxTagBytes
)

// probePadding returns the bytes of padding in each packet of a probe of the given size.
func probePadding(bytes int) int {
	return min(max(bytes/probePackets-probeOverhead, 1), maxProbePadding)
}

// sendProbePadding sends padding at the rate of the current probe. It reports whether the probe continues.
func (g *Downlink) sendProbePadding(now time.Duration, buf *scratch) bool {
	if !g.bandwidth.probing.Load() {
		return false
	}
	by, soon := g.paddingSender()
	for g.pacer.ready() {
		if by == nil || !by.pad(buf.out) {
			if g.padWaitSince == 0 {
				g.padWaitSince = now
			}
			if soon && now-g.padWaitSince < maxPictureTime {
				return true
			}
			g.padWaitSince = 0
			g.bandwidth.cancelProbe(now)
			return false
		}
		g.padWaitSince = 0
		if !g.bandwidth.probing.Load() { // padding without transport-wide numbers counts immediately
			return false
		}
	}
	return true
}

// maxPictureTime is how long a probe waits for the end of an unfinished picture.
const maxPictureTime = 100 * time.Millisecond

// paddingSender returns a sender that can send padding now, or nil. soon reports whether one can once its picture is
// complete.
func (g *Downlink) paddingSender() (by *Sender, soon bool) {
	list := g.senders.Load()
	if list == nil {
		return nil, false
	}
	for _, s := range *list {
		b := s.bound.Load()
		switch {
		case s.kind != mesh.Video || !s.active.Load() || b == nil || b.TWCCID == 0 && !g.bandwidth.remb.Load():
		case b.RTXSSRC != 0:
			return s, false
		default:
			soon = true
			if by == nil && s.canPad() {
				by = s
			}
		}
	}
	return by, soon
}

// canPad reports whether the newest picture was sent completely, or none is being sent.
func (s *Sender) canPad() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.rewriter.CanPad(s.pictureEnd)
}

// paddingPacket is a packet of padding.
type paddingPacket struct {
	ssrc        uint32
	payloadType uint8
	bytes       uint8  // 1 to maxProbePadding
	index       uint64 // its lower 16 bits are the sequence number
	ts          uint32
	log         *sealLog // see staged
	expected    sealLogEntry
}

// pad sends one packet of padding.
func (s *Sender) pad(to *outBatch) bool {
	b, out := s.bound.Load(), s.writer.Load()
	if b == nil || out == nil {
		return false
	}
	to.open(out)
	s.mu.Lock()
	if s.closed || b.SSRC != s.sealed.ssrc || b.RTXSSRC != s.sealed.rtxSSRC {
		s.mu.Unlock()
		return false
	}
	p := paddingPacket{ssrc: b.RTXSSRC, payloadType: b.RTXPayloadType, bytes: uint8(s.down.bandwidth.padding.Load()), index: s.rtxIndex, ts: s.report.outTimestamp}
	ok := true
	if b.RTXSSRC != 0 {
		s.rtxIndex++
	} else {
		ok = s.placePaddingLocked(&p, b)
	}
	s.mu.Unlock()
	if !ok {
		return false
	}
	bytes := to.pad(b.TWCCID, p)
	s.down.pacer.spend(bytes + srtp.MaxTagBytes)
	s.metrics.probed.Add(float64(bytes))
	if b.TWCCID == 0 {
		s.down.bandwidth.notePadding(bytes + srtp.MaxTagBytes)
	}
	return true
}

// placePaddingLocked takes a sequence number for padding between two pictures of the video stream.
func (s *Sender) placePaddingLocked(p *paddingPacket, b *Binding) bool {
	w, ok := s.rewriter.Pad(s.pictureEnd, p.bytes)
	if !ok {
		return false
	}
	s.pictureEnd = w.ExtSeq
	s.report.packets++
	if s.sealed.log == nil { // the client will send a NACK for a lost one
		s.sealed.log = &sealLog{}
	}
	p.ssrc, p.payloadType, p.index, p.ts, p.log = b.SSRC, b.PayloadType, sealIndex(w), w.Timestamp, s.sealed.log
	return s.sealed.Take(p.index)
}

// retransmitPadding answers a NACK if the packet was padding in the video stream. It returns the bytes sent, and
// whether the packet was padding.
func (s *Sender) retransmitPadding(sequenceNumber uint16, b *Binding, to *outBatch) (bytes int, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	w, n, ok := s.rewriter.PadAgain(sequenceNumber)
	if !ok {
		return 0, false
	}
	p := paddingPacket{ssrc: b.SSRC, payloadType: b.PayloadType, bytes: n, index: sealIndex(w), ts: w.Timestamp, log: s.sealed.log}
	may := !s.closed && b.SSRC == s.sealed.ssrc && p.log != nil
	if may {
		p.expected, may = p.log.find(p.index)
	}
	switch {
	case !may:
		s.metrics.drops[dropNACKGone].Inc()
		return 0, true
	case !s.nackBudget.spend(int(n)):
		s.metrics.drops[dropNACKBudget].Inc()
		return 0, true
	}
	s.total.Retransmits++
	return to.pad(b.TWCCID, p) + srtp.MaxTagBytes, true
}

// appendPadding appends n bytes of padding, 1 to 255. The last byte is n.
func appendPadding(b []byte, n int) []byte {
	for range n - 1 {
		b = append(b, 0)
	}
	return append(b, byte(n))
}

// pad stages a packet of padding and returns its size. It has room for a transport-wide number if number, the ID of
// that extension, is not 0.
func (b *outBatch) pad(number uint8, p paddingPacket) int {
	s := b.begin(p.ssrc, p.index)
	s.padding, s.log, s.expected = p.bytes, p.log, p.expected
	b.plain = append(b.plain, 0xa0, p.payloadType)
	b.plain = binary.BigEndian.AppendUint16(b.plain, uint16(p.index))
	b.plain = binary.BigEndian.AppendUint32(b.plain, p.ts)
	b.plain = binary.BigEndian.AppendUint32(b.plain, p.ssrc)
	if number != 0 {
		x := extensionBlock{header: s.head}
		b.plain = x.append(b.plain, number, twccPlaceholder[:])
		s.twccOffset = len(b.plain) - len(twccPlaceholder)
		b.plain = x.end(b.plain)
	}
	s.payload = len(b.plain)
	b.plain = appendPadding(b.plain, int(p.bytes))
	b.stage()
	return s.size()
}
