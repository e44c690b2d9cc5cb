package wire

import (
	"encoding/binary"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

// Sizes of RTP headers (RFC 3550 §5.1).
const (
	RTPHeaderBytes     = 12
	contextHeaderBytes = 5 // what is left of the RTP header with a context

	Contexts     = 4           // contexts of one encoding that can be told apart
	contextRange = 1 << 22     // range of RTP timestamps that a context serves: 46 s at 90 kHz
	contextBack  = 1 << 20     // … of which this part lies before its first packet, for late packets
	ContextRenew = 3 * 1 << 20 // … and from here on a new context is proposed
)

// Context holds the fields of an RTP header that stay the same within an encoding. The receiver of the packets
// proposes it, and the sender then leaves these fields out (the term is that of RFC 5795). It does not depend on other
// packets, so the loss of one packet does not affect the next.
type Context struct {
	ID        uint8  // below Contexts
	Octets    uint16 // the first two of the header, without marker
	SSRC      uint32
	Timestamp uint32 // start of its range
}

const rtpMarker = 0x80

// NewContext returns a context for an RTP packet and those after it.
func NewContext(id uint8, rtp []byte) *Context {
	return &Context{
		ID:        id % Contexts,
		Octets:    binary.BigEndian.Uint16(rtp) &^ rtpMarker,
		SSRC:      binary.BigEndian.Uint32(rtp[8:]),
		Timestamp: binary.BigEndian.Uint32(rtp[4:]) - contextBack,
	}
}

// Serves reports whether the header of a packet follows from the context, its sequence number and the offset of its
// timestamp in the range.
func (c *Context) Serves(rtp []byte) (offset uint32, ok bool) {
	if len(rtp) < RTPHeaderBytes {
		return 0, false
	}
	offset = binary.BigEndian.Uint32(rtp[4:]) - c.Timestamp
	return offset, binary.BigEndian.Uint16(rtp)&^rtpMarker == c.Octets && binary.BigEndian.Uint32(rtp[8:]) == c.SSRC && offset < contextRange
}

// AppendContext appends a media frame with a short header. Of the RTP header, it contains only what the context does
// not provide:
//
//	 0                   1                   2                   3
//	 0 1 2 3 4 5 6 7 8 9 0 1 2 3 4 5 6 7 8 9 0 1 2 3 4 5 6 7 8 9 0 1
//	+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+
//	|  short header of video or audio, up to the RTP bytes …
//	+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+
//	|ID |    RTP timestamp, from the context's on   | RTP sequence  |
//	+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+
//	|  number       |  what follows the twelve octets of the RTP header …
//	+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+
//
// The offset of the timestamp has 22 bits. The marker is that of the short header; audio has none. All other fields
// come from the context. If the RTP header cannot be restored this way, nothing is appended and the result is false.
func AppendContext(b []byte, h *Header, c *Context, rtp []byte, last bool) ([]byte, bool) {
	offset, ok := c.Serves(rtp)
	if !ok || rtp[1]&rtpMarker != 0 != h.Marker {
		return b, false
	}
	kind := uint8(TypeContextAudio)
	if h.Class != ClassAudio {
		kind = TypeContextVideo
	}
	b = h.appendShortHead(b, kind, contextHeaderBytes+len(rtp)-RTPHeaderBytes, last)
	b = append(b, c.ID<<6|byte(offset>>16), byte(offset>>8), byte(offset), rtp[2], rtp[3])
	return append(b, rtp[RTPHeaderBytes:]...), true
}

// CompressedHeader holds the fields of an RTP header that are sent if a context provides the others.
type CompressedHeader struct {
	Context  uint8
	offset   uint32
	sequence uint16
}

// ParseContext parses a compressed RTP header.
func ParseContext(b []byte, cut *CompressedHeader) (rest []byte, err error) {
	if len(b) < contextHeaderBytes {
		return nil, ErrShort
	}
	if len(b)-contextHeaderBytes > rtpstream.MaxPacketBytes-RTPHeaderBytes {
		return nil, ErrField
	}
	first := binary.BigEndian.Uint32(b)
	cut.Context, cut.offset, cut.sequence = b[0]>>6, first>>8&(contextRange-1), binary.BigEndian.Uint16(b[3:])
	return b[contextHeaderBytes:], nil
}

// Restore writes the complete RTP packet to dst, which must have room for it, and returns its length.
func (c *Context) Restore(dst []byte, cut CompressedHeader, marker bool, rest []byte) int {
	binary.BigEndian.PutUint16(dst, c.Octets)
	if marker {
		dst[1] |= rtpMarker
	}
	binary.BigEndian.PutUint16(dst[2:], cut.sequence)
	binary.BigEndian.PutUint32(dst[4:], c.Timestamp+cut.offset)
	binary.BigEndian.PutUint32(dst[8:], c.SSRC)
	return RTPHeaderBytes + copy(dst[RTPHeaderBytes:], rest)
}
