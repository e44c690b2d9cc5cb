package rtpstream

import (
	"encoding/binary"
	"errors"
	"sync"
	"sync/atomic"
	"time"
)

// MaxPacketBytes is the largest RTP packet a node accepts: the payload of an Ethernet frame.
const MaxPacketBytes = 1500

// Errors of Packet.Parse for malformed packets from the network. Callers count and drop such packets.
var (
	ErrPacketTooShort = errors.New("rtpstream: packet shorter than its header")
	ErrPacketTooLong  = errors.New("rtpstream: packet longer than MaxPacketBytes")
	ErrBadVersion     = errors.New("rtpstream: RTP version is not 2")
	ErrBadPadding     = errors.New("rtpstream: padding longer than the payload")
)

// Packet is one RTP packet in a pooled, reference-counted buffer. Each holder has one reference. The packet is read-only after the
// first Retain. The producer fills Buffer, calls Parse and sets the layer fields; Stream.Write sets the rest.
type Packet struct {
	Stream *Stream // the stream it arrived on; set by Stream.Write

	ExtSeq       uint64        // unwrapped sequence number; set by Stream.Write
	ExtTimestamp uint64        // unwrapped timestamp; set by Stream.Write
	Arrival      time.Duration // monotonic, since an arbitrary start of the process

	Header
	FrameInfo
	AudioLevel uint8 // −dBov, 0 loudest to 127 silence (RFC 6464); NoAudioLevel if unknown
	Withheld   uint8 // number of packets right before this one that were left out on purpose upstream
	Quiet      bool  // audio without speech, which nobody needs to hear
	Skippable  bool  // Quiet, and counted in Skipped of a later packet, so that a Rewriter need not see it; set by Stream.Write
	Skipped    uint8 // number of Skippable packets since the latest other one; set by Stream.Write
	CatchUps   uint8 // changes when audio is in time again after a stall; set by Stream.Write
	Past       bool  // video from before the present, sent so that new subscribers can start; sinks get it from Stream.Replay only

	size, payload, payloadEnd int
	ext, extEnd               int // header extension block without its 4-byte header
	extProfile                uint16
	refs                      atomic.Int32
	pool                      *Pool
	kind                      uint8 // index into the pool's kinds
	vp8                       vp8Counters
	buf                       []byte // the memory right behind the packet
}

// Header is what Packet.Parse reads from the RTP header.
type Header struct {
	Timestamp      uint32
	SSRC           uint32
	SequenceNumber uint16
	PayloadType    uint8
	Marker         bool
}

// FrameInfo is the position of a packet in a video stream: its picture and layers, and what can be decoded from it on.
type FrameInfo struct {
	Keyframe    bool  // part of the first packet of a keyframe: decoding can start here
	Spatial     uint8 // spatial layer inside the stream, 0 the base
	Temporal    uint8 // temporal layer inside the stream, 0 the base
	Described   bool  // the next five fields are valid
	FrameStart  bool  // first packet of a picture, or of a spatial layer of it
	FrameEnd    bool  // last packet of the same
	Discardable bool  // no other picture is predicted from it
	RiseFrom    uint8 // a receiver that decodes temporal layers up to RiseFrom …
	RiseTo      uint8 // … can decode layers up to RiseTo from here on; no change unless above RiseFrom
}

// NoAudioLevel marks a packet without an audio level.
const NoAudioLevel = 255

// Pool hands out packets. It is safe for concurrent use. The zero value is ready to use.
type Pool struct{ kinds [4]sync.Pool }

// Packets by buffer size. A node caches hundreds of packets per stream, and most are much smaller than the maximum. The first three
// kinds fill Go's allocation size classes of 480, 1024 and 1408 bytes.
type (
	smallPacket struct { // audio
		Packet
		data [smallBytes]byte
	}
	mediumPacket struct { // small pictures
		Packet
		data [mediumBytes]byte
	}
	videoPacket struct { // browsers' packets have at most 1200 bytes
		Packet
		data [videoBytes]byte
	}
	largePacket struct {
		Packet
		data [MaxPacketBytes]byte
	}
)

const (
	smallBytes  = 320
	mediumBytes = 856
	videoBytes  = 1240
)

// Get returns an empty packet with one reference, held by the caller.
func (pl *Pool) Get() *Packet { return pl.GetFor(MaxPacketBytes) }

// GetFor returns an empty packet with room for n bytes and one reference, owned by the caller.
func (pl *Pool) GetFor(n int) *Packet {
	kind := uint8(3)
	switch {
	case n <= smallBytes:
		kind = 0
	case n <= mediumBytes:
		kind = 1
	case n <= videoBytes:
		kind = 2
	}
	p, ok := pl.kinds[kind].Get().(*Packet)
	if !ok {
		p = newPacket(kind)
		p.pool, p.kind = pl, kind
	}
	p.refs.Store(1)
	return p
}

func newPacket(kind uint8) *Packet {
	switch kind {
	case 0:
		p := new(smallPacket)
		p.buf = p.data[:]
		return &p.Packet
	case 1:
		p := new(mediumPacket)
		p.buf = p.data[:]
		return &p.Packet
	case 2:
		p := new(videoPacket)
		p.buf = p.data[:]
		return &p.Packet
	}
	p := new(largePacket)
	p.buf = p.data[:]
	return &p.Packet
}

// Buffer is the whole buffer to read a packet into, of MaxPacketBytes unless the packet is from GetFor. Only the producer may use it, before the first Retain.
func (p *Packet) Buffer() []byte { return p.buf }

// Retain adds a reference, which allows the caller to keep the packet after the current call. The caller must Release it.
func (p *Packet) Retain() *Packet {
	if p.refs.Add(1) <= 1 {
		panic("rtpstream: packet retained after its last release")
	}
	return p
}

// Release drops one reference. The last release returns the packet to its pool. A surplus release panics.
func (p *Packet) Release() {
	switch n := p.refs.Add(-1); {
	case n > 0:
	case n < 0:
		panic("rtpstream: packet released twice")
	default:
		p.reset()
		p.pool.kinds[p.kind].Put(p)
	}
}

func (p *Packet) reset() {
	p.Stream = nil
	p.ExtSeq, p.ExtTimestamp, p.Arrival = 0, 0, 0
	p.resetMetadata()
	p.size, p.payload, p.payloadEnd, p.ext, p.extEnd, p.extProfile = 0, 0, 0, 0, 0, 0
}

// resetMetadata resets the fields that are not read from the packet's own bytes.
func (p *Packet) resetMetadata() {
	p.FrameInfo, p.vp8 = FrameInfo{}, vp8Counters{}
	p.AudioLevel, p.Withheld, p.Quiet, p.Past = NoAudioLevel, 0, false, false
	p.Skippable, p.Skipped = false, 0
}

// Parse reads the header of the first n bytes of Buffer. Layer fields are reset to "unknown".
//
//	 0                   1                   2                   3
//	 0 1 2 3 4 5 6 7 8 9 0 1 2 3 4 5 6 7 8 9 0 1 2 3 4 5 6 7 8 9 0 1
//	+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+
//	|V=2|P|X|  CC   |M|     PT      |       sequence number         |
//	+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+
//	|                           timestamp                           |
//	+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+
//	|           synchronization source (SSRC) identifier            |
//	+=+=+=+=+=+=+=+=+=+=+=+=+=+=+=+=+=+=+=+=+=+=+=+=+=+=+=+=+=+=+=+=+
//
// RFC 3550 §5.1, extension block §5.3.1.
func (p *Packet) Parse(n int) error {
	switch {
	case n > len(p.buf):
		return ErrPacketTooLong
	case n < 12:
		return ErrPacketTooShort
	}
	b := p.buf[:n]
	if b[0]>>6 != 2 {
		return ErrBadVersion
	}
	head := 12 + 4*int(b[0]&0x0f)
	p.ext, p.extEnd, p.extProfile = 0, 0, 0
	if b[0]&0x10 != 0 {
		if head+4 > n {
			return ErrPacketTooShort
		}
		words := int(binary.BigEndian.Uint16(b[head+2:]))
		p.extProfile = binary.BigEndian.Uint16(b[head:])
		p.ext, p.extEnd = head+4, head+4+4*words
		head = p.extEnd
	}
	if head > n {
		return ErrPacketTooShort
	}
	end := n
	if b[0]&0x20 != 0 {
		if end == head {
			return ErrBadPadding
		}
		pad := int(b[n-1])
		if pad == 0 || pad > n-head {
			return ErrBadPadding
		}
		end -= pad
	}
	p.size, p.payload, p.payloadEnd = n, head, end
	p.Marker = b[1]&0x80 != 0
	p.PayloadType = b[1] & 0x7f
	p.SequenceNumber = binary.BigEndian.Uint16(b[2:])
	p.Timestamp = binary.BigEndian.Uint32(b[4:])
	p.SSRC = binary.BigEndian.Uint32(b[8:])
	p.resetMetadata()
	return nil
}

// Restore turns a parsed retransmission into the original packet (RFC 4588 §4): the first two octets of its payload are the
// original sequence number, the rest is the original payload. It returns the errors of Parse.
func (p *Packet) Restore(ssrc uint32, payloadType uint8) error {
	if p.payloadEnd-p.payload < 2 {
		return ErrPacketTooShort
	}
	b := p.buf[:p.size]
	b[1] = b[1]&0x80 | payloadType&0x7f
	copy(b[2:4], b[p.payload:])
	binary.BigEndian.PutUint32(b[8:], ssrc)
	copy(b[p.payload:], b[p.payload+2:])
	return p.Parse(p.size - 2)
}

// Renumber adds shift to the sequence number of a parsed packet.
func (p *Packet) Renumber(shift uint16) {
	p.SequenceNumber += shift
	binary.BigEndian.PutUint16(p.buf[2:], p.SequenceNumber)
}

// Raw returns the packet as received. It must not be modified.
func (p *Packet) Raw() []byte { return p.buf[:p.size] }

// Payload returns the payload without padding. It must not be modified.
func (p *Packet) Payload() []byte { return p.buf[p.payload:p.payloadEnd] }

// Extension returns the header extension element with the given ID (RFC 8285, one- and two-byte form), or nil.
func (p *Packet) Extension(id uint8) []byte {
	b := p.buf[p.ext:p.extEnd]
	switch {
	case p.extProfile == 0xBEDE:
		for len(b) > 0 {
			if b[0] == 0 { // padding
				b = b[1:]
				continue
			}
			got, n := b[0]>>4, int(b[0]&0x0f)+1
			if got == 15 || 1+n > len(b) {
				return nil
			}
			if got == id {
				return b[1 : 1+n]
			}
			b = b[1+n:]
		}
	case p.extProfile&0xfff0 == 0x1000:
		for len(b) > 0 {
			if b[0] == 0 {
				b = b[1:]
				continue
			}
			if len(b) < 2 || 2+int(b[1]) > len(b) {
				return nil
			}
			n := int(b[1])
			if b[0] == id {
				return b[2 : 2+n]
			}
			b = b[2+n:]
		}
	}
	return nil
}
