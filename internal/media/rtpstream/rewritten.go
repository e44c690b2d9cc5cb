package rtpstream

import (
	"encoding/binary"
)

// Rewritten holds the header fields that change when a packet is forwarded. The other fields stay, or belong to the connection.
//
// It has at most four fields, as have its parts, so that the compiler keeps it in registers.
type Rewritten struct {
	ExtSeq    uint64 // the low 16 bits are the sequence number
	Timestamp uint32
	m         payloadOffsets
	vp8       bool
}

// payloadOffsets is the part of a mapping that applies to the counters in a packet's descriptor.
type payloadOffsets struct {
	pid      uint16
	tl0, key uint8
}

// SequenceNumber returns the outgoing sequence number.
func (w Rewritten) SequenceNumber() uint16 { return uint16(w.ExtSeq) }

// AppendPayload appends the outgoing payload of p to b and returns the extended slice.
func (w Rewritten) AppendPayload(b []byte, p *Packet) []byte {
	payload, d := p.Payload(), &p.vp8
	if !w.vp8 || d.receivedSize == 0 {
		return append(b, payload...)
	}
	start := len(b)
	b = append(b, d.outgoing[:]...)[:start+int(d.outgoingSize)]
	w.rewriteVP8(b[start:], d)
	return append(b, payload[d.receivedSize:]...)
}

// rewriteVP8 sets the counters in an outgoing descriptor.
func (w Rewritten) rewriteVP8(b []byte, d *vp8Counters) {
	i := 2
	if d.has&hasPictureID != 0 {
		binary.BigEndian.PutUint16(b[i:], 1<<15|(d.pid+w.m.pid)&pictureIDMask)
		i += 2
	}
	if d.has&hasTL0 != 0 {
		b[i] = d.tl0 + w.m.tl0
		i++
	}
	if d.has&hasKeyIndex != 0 {
		b[i] = b[i]&^keyIndexMask | (d.key+w.m.key)&keyIndexMask
	}
}

// Renumber sets the frame number in a copy of the packet's dependency descriptor.
func (w Rewritten) Renumber(descriptor []byte) {
	if !w.vp8 && len(descriptor) >= 3 {
		binary.BigEndian.PutUint16(descriptor[1:], binary.BigEndian.Uint16(descriptor[1:])+w.m.pid)
	}
}
