package linktest

import (
	"encoding/binary"
	"time"

	"github.com/meridian-sfu/meridian/cascade/internal/wire"
)

// RTP returns an RTP packet of a given length.
func RTP(seq uint16, bytes int) []byte {
	b := make([]byte, bytes)
	b[0], b[1], b[2], b[3] = 0x80, 96, byte(seq>>8), byte(seq)
	return b
}

// MediaFrame returns the frame of an RTP packet.
func MediaFrame(flow, linkSeq uint32, rtp []byte) []byte {
	return wire.AppendMedia(nil, &wire.Header{Flow: flow, LinkSeq: linkSeq, Class: wire.ClassRest, AudioLevel: 255}, rtp, true)
}

// SlidingFrame returns the frame of a parity symbol over a sliding window.
func SlidingFrame(base uint32, packets, index int, symbol []byte) []byte {
	body := wire.AppendParity(nil, wire.ParityHeader{Base: base, Packets: packets, Index: index % 256, Span: 255 * time.Millisecond}, symbol)
	return append(wire.AppendHead(nil, wire.TypeSliding, len(body), true), body...)
}

// FullNACK returns a NACK with the maximum number of packets, from a number on and at a distance from each other.
func FullNACK(seq, apart uint32) []byte {
	b := wire.AppendHead(nil, wire.TypeNack, 8*wire.MaxNackEntries, false)
	for i := range uint32(wire.MaxNackEntries) {
		b = binary.BigEndian.AppendUint32(b, seq+i*apart)
		b = append(b, 0xff, 0xff, 0xff, 0xff)
	}
	return b
}

// RTPPacket returns an RTP packet of a stream.
func RTPPacket(octets, seq uint16, timestamp, ssrc uint32, payload ...byte) []byte {
	b := binary.BigEndian.AppendUint16(nil, octets)
	b = binary.BigEndian.AppendUint16(b, seq)
	b = binary.BigEndian.AppendUint32(b, timestamp)
	return append(binary.BigEndian.AppendUint32(b, ssrc), payload...)
}
