package media

import (
	"encoding/binary"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Binding has the negotiated parameters of an outgoing stream.
type Binding struct {
	SSRC           uint32
	RTXSSRC        uint32 // 0 without RTX
	PayloadType    uint8
	RTXPayloadType uint8
	TWCCID         uint8 // ID of the header extension for transport-wide sequence numbers; 0 without
	NoiseType      uint8 // payload type of comfort noise beside Opus (flush.go); 0 without
	RED            Redundancy
	Extensions     [3]ExtensionMap // forwarded header extensions; unused entries are zero
	Playout        PlayoutExtension
	PlayoutID      uint8 // ID of that extension if the node may choose the delay (playout.go); otherwise 0
}

// ExtensionMap maps the ID of a forwarded header extension from the publisher to the subscriber. Longer values than
// maxBytes are omitted.
type ExtensionMap struct {
	From, To uint8
	MaxBytes int
}

// ExtensionID returns the ID of a header extension in a list, or 0.
func ExtensionID(list []mesh.HeaderExtension, uri string) uint8 {
	for _, x := range list {
		if x.URI == uri {
			return x.ID
		}
	}
	return 0
}

// unconfirmedStream is a stream that the client may not know yet. With a single peer connection the node starts to send
// as soon as it has answered an offer, unless that was the first: the client connects after it has read that answer.
// Until the client has read the answer, it drops the packets, and would report them as lost on the path. So the stream
// has no transport-wide sequence numbers until the client mentions it in its RTCP, or says what it wants of the source.
type unconfirmedStream struct {
	withoutTWCC, withTWCC *Binding // binding without and with transport-wide numbers
	since                 time.Duration
}

// unconfirmedTimeout is how long a client may not mention a stream. Clients report on video about once a second.
const unconfirmedTimeout = 2 * time.Second

// beginUnconfirmed sends without transport-wide numbers until confirmStream.
func (s *Sender) beginUnconfirmed(now time.Duration) {
	whole := s.bound.Load()
	if whole == nil || whole.TWCCID == 0 {
		return
	}
	bare := *whole
	bare.TWCCID = 0
	if s.bound.CompareAndSwap(whole, &bare) {
		s.unconfirmed.Store(&unconfirmedStream{&bare, whole, now})
	}
}

// confirmStream records that the client knows the stream.
func (s *Sender) confirmStream() {
	if u := s.unconfirmed.Swap(nil); u != nil {
		s.replays.droppedFirst.Store(true)
		s.down.bandwidth.noteUnconfirmed(0)
		s.bound.CompareAndSwap(u.withoutTWCC, u.withTWCC)
	}
}

// expireUnconfirmed confirms the stream after unconfirmedTimeout.
func (s *Sender) expireUnconfirmed(now time.Duration) {
	if u := s.unconfirmed.Load(); u != nil && now-u.since >= unconfirmedTimeout {
		s.confirmStream()
	}
}

// maxHeaderBytes is the size of the largest outgoing header: fixed part, extension header, a dependency descriptor of
// 255 bytes, two extensions of 16, playout delay, transport-wide sequence number, and up to 3 bytes of padding.
const maxHeaderBytes = 12 + 4 + (2 + 255) + 2*(2+16) + (2 + 3) + (2 + 2) + 3

// MaxDependencyBytes is the maximum size of a dependency descriptor. Other extensions are shorter.
const MaxDependencyBytes = 255

// appendHeader appends the outgoing RTP header (RFC 3550 §5.1) of p with the forwarded extensions (RFC 8285). The first
// extension decides the form for all: one-byte if its value fits. If number is true and transport-wide sequence numbers
// were negotiated, the header has room for one at dst[at:]; otherwise at is 0.
func (b *Binding) appendHeader(
	dst []byte, p *rtpstream.Packet, w rtpstream.Rewritten, marker, number bool,
) (header []byte, at int) {
	start := len(dst)
	second := b.typeOf(p)
	if marker {
		second |= 0x80
	}
	dst = append(dst, 0x80, second)
	dst = binary.BigEndian.AppendUint16(dst, w.SequenceNumber())
	dst = binary.BigEndian.AppendUint32(dst, w.Timestamp)
	dst = binary.BigEndian.AppendUint32(dst, b.SSRC)
	x := extensionBlock{header: start}
	for _, m := range b.Extensions {
		if m.From == 0 {
			break
		}
		value := p.Extension(m.From)
		if len(value) == 0 || len(value) > m.MaxBytes {
			continue
		}
		before := len(dst)
		dst = x.append(dst, m.To, value)
		if m.MaxBytes == MaxDependencyBytes && len(dst) > before {
			w.Renumber(dst[len(dst)-len(value):])
		}
	}
	if b.Playout.ID != 0 {
		dst = x.append(dst, b.Playout.ID, b.Playout.Value[:])
	}
	if number && b.TWCCID != 0 {
		dst = x.append(dst, b.TWCCID, twccPlaceholder[:])
		at = len(dst) - len(twccPlaceholder)
	}
	return x.end(dst), at
}

// twccPlaceholder stands for the transport-wide sequence number until the packet is about to leave.
var twccPlaceholder [2]byte

// extensionBlock writes a block of header extensions.
type extensionBlock struct {
	header, begin int  // offsets in the packet; begin is 0 before the first element
	long          bool // two-byte form
}

// append appends an extension. It omits a value that is too long for the block's form.
func (x *extensionBlock) append(dst []byte, id uint8, value []byte) []byte {
	if x.begin == 0 {
		dst[x.header] |= 0x10
		profile := uint16(0xBEDE)
		if x.long = len(value) > 16; x.long {
			profile = 0x1000
		}
		dst = binary.BigEndian.AppendUint32(dst, uint32(profile)<<16)
		x.begin = len(dst)
	}
	switch {
	case x.long:
		dst = append(dst, id, byte(len(value)))
	case len(value) > 16:
		return dst
	default:
		dst = append(dst, id<<4|byte(len(value)-1))
	}
	return append(dst, value...)
}

// end pads the block to 32 bits and sets its length.
func (x *extensionBlock) end(dst []byte) []byte {
	if x.begin == 0 {
		return dst
	}
	for (len(dst)-x.begin)%4 != 0 {
		dst = append(dst, 0)
	}
	binary.BigEndian.PutUint16(dst[x.begin-2:], uint16((len(dst)-x.begin)/4))
	return dst
}

// PlayoutDelay is how long a client should wait before it displays a picture, in steps of 10 ms up to 40.95 s. A Min
// without a Max is a lower bound only. The zero value leaves the delay to the client.
type PlayoutDelay struct{ Min, Max time.Duration }

// PlayoutExtension is the header extension for a PlayoutDelay. Its ID is 0 if none is sent.
//
//	 0                   1                   2
//	 0 1 2 3 4 5 6 7 8 9 0 1 2 3 4 5 6 7 8 9 0 1 2 3
//	+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+
//	|       Min / 10 ms     |       Max / 10 ms     |
//	+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+
type PlayoutExtension struct {
	ID    uint8
	Value [3]byte
}

const (
	maxPlayoutUnits   = 1<<12 - 1
	browserMaxPlayout = 10 * time.Second // more than browsers wait by themselves
)

// Encode returns the value of the header extension.
func (d PlayoutDelay) Encode() (v [3]byte) {
	if d.Min > 0 && d.Max <= 0 {
		d.Max = browserMaxPlayout
	}
	low := min(max(d.Min/(10*time.Millisecond), 0), maxPlayoutUnits)
	high := min(max(d.Max/(10*time.Millisecond), low), maxPlayoutUnits)
	return [3]byte{byte(low >> 4), byte(low<<4) | byte(high>>8), byte(high)}
}
