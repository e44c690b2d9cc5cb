package wire

import (
	"encoding/binary"
	"errors"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

// A datagram on a lane holds one or more frames, one after the other. Each begins with the same octet:
//
//	 0 1 2 3 4 5 6 7
//	+-+-+-+-+-+-+-+-+
//	|Ver| Type  |L|R|   L: 16 bits of length follow; without it the frame reaches to the end of the datagram
//	+-+-+-+-+-+-+-+-+
//	|  [Length 16]  …
//
// R belongs to the frames with a short header, see AppendShort; it is 0 in all others.
//
// A version or type that is not known ends the parsing of the datagram with an error.
const (
	FrameVersion = 1

	TypeMedia    = 1 // a whole RTP packet
	TypeFragment = 2 // one half of an RTP packet that does not fit a datagram
	TypeNack     = 3
	TypeProbe    = 4
	TypeAnswer   = 5
	TypeReport   = 7  // a rate report
	TypePadding  = 8  // nothing, to see whether the path carries more
	TypeVideo    = 10 // a packet of video behind a short header
	TypeAudio    = 11 // the same of audio
	TypeSliding  = 12 // a parity symbol over a sliding window

	TypeContextVideo = 13 // a packet of video behind a short header, with a compressed RTP header
	TypeContextAudio = 14 // the same of audio

	retiredTypes = 1<<6 | 1<<9 // releases before 0.2 sent blocks of parity with these types

	HeadBytes = 3 // octet and length
)

// Errors of the frame parsers. The receiving side counts such frames and drops them.
var (
	ErrShort   = errors.New("cascade: frame shorter than its head")
	ErrVersion = errors.New("cascade: frame of an unknown version")
	ErrType    = errors.New("cascade: frame of an unknown type")
	ErrLength  = errors.New("cascade: frame longer than its datagram")
	ErrContext = errors.New("cascade: frame of a context nobody proposed")
	ErrField   = errors.New("cascade: frame with a field out of range")
)

// Frame is one frame of a datagram without its head.
type Frame struct {
	Type   uint8
	resent bool
	Body   []byte
}

// Media reports whether the frame carries media, or a symbol that may recover it.
func (f *Frame) Media() bool {
	return f.Type == TypeMedia || f.Type == TypeFragment || f.Short() || f.Parity()
}

// Parity reports whether the frame carries a parity symbol.
func (f *Frame) Parity() bool { return f.Type == TypeSliding }

// Short reports whether the frame has a short header.
func (f *Frame) Short() bool { return f.Type == TypeVideo || f.Type == TypeAudio || f.Compressed() }

// Compressed reports whether the RTP header is compressed as well.
func (f *Frame) Compressed() bool { return f.Type == TypeContextVideo || f.Type == TypeContextAudio }

// Audio reports whether the short header is that of audio.
func (f *Frame) Audio() bool { return f.Type == TypeAudio || f.Type == TypeContextAudio }

// Next splits the first frame from b.
func Next(b []byte) (f Frame, rest []byte, err error) {
	if len(b) == 0 {
		return f, nil, ErrShort
	}
	head := b[0]
	b = b[1:]
	f.Type, f.resent = head>>2&0x0f, head&1 != 0
	if head>>6 != FrameVersion || f.resent && !f.Short() {
		return f, nil, ErrVersion
	}
	if f.Type < TypeMedia || f.Type > TypeContextAudio || retiredTypes&(uint(1)<<f.Type) != 0 {
		return f, nil, ErrType
	}
	if head&2 == 0 {
		f.Body = b
		return f, nil, nil
	}
	if len(b) < 2 {
		return f, nil, ErrShort
	}
	n := int(binary.BigEndian.Uint16(b))
	b = b[2:]
	if n > len(b) {
		return f, nil, ErrLength
	}
	f.Body = b[:n]
	return f, b[n:], nil
}

// AppendHead starts a frame with a body of bodyBytes. The last frame of a datagram needs no length.
func AppendHead(b []byte, kind uint8, bodyBytes int, last bool) []byte {
	head := FrameVersion<<6 | kind<<2
	if last {
		return append(b, head)
	}
	return binary.BigEndian.AppendUint16(append(b, head|2), uint16(bodyBytes))
}

// MaxFlowIDs bounds the flow IDs that a peer uses. Flow IDs are QUIC variable-length integers (RFC 9000 §16) of one, two
// or four bytes; those below this take two at most.
const MaxFlowIDs = 1 << 14

// NoFlow is the flow ID of packets without media. No flow has it.
const NoFlow = 0

func appendVarint(b []byte, v uint32) []byte {
	switch {
	case v < 1<<6:
		return append(b, byte(v))
	case v < 1<<14:
		return binary.BigEndian.AppendUint16(b, uint16(v)|0x4000)
	default:
		return binary.BigEndian.AppendUint32(b, v&0x3fffffff|0x80000000)
	}
}

func parseVarint(b []byte) (v uint32, rest []byte, err error) {
	if len(b) == 0 {
		return 0, nil, ErrShort
	}
	switch n := 1 << (b[0] >> 6); {
	case n == 8:
		return 0, nil, ErrField
	case n > len(b):
		return 0, nil, ErrShort
	case n == 1:
		return uint32(b[0]), b[1:], nil
	case n == 2:
		return uint32(binary.BigEndian.Uint16(b)) & 0x3fff, b[2:], nil
	default:
		return binary.BigEndian.Uint32(b) & 0x3fffffff, b[4:], nil
	}
}

// Class is the priority of a packet; 0 is the most urgent one. ClassRetransmission is used in queues only. On the wire,
// a retransmission is marked by a flag and keeps its class.
type Class uint8

// All classes, in order of priority.
const (
	ClassAudio Class = iota
	ClassRetransmission
	ClassBase // keyframes and base layers
	ClassRest
	NumClasses
)

// Header is the link header in front of an RTP packet or of one half of it.
type Header struct {
	Flow           uint32
	LinkSeq        uint32 // only the lower 24 bits if Short is set
	Keyframe       bool   // rtpstream.Packet.Keyframe
	Marker         bool
	Retransmission bool // sent before under the same link sequence number
	Class          Class
	Encoding       uint8 // 0 to 3
	Withheld       uint8 // rtpstream.Packet.Withheld, of video 254 at most

	// Of video.
	Spatial  uint8 // 0 to 7
	Temporal uint8 // 0 to 15
	Past     bool  // rtpstream.Packet.Past

	// Of audio.
	AudioLevel uint8 // −dBov, or rtpstream.NoAudioLevel
	Quiet      bool  // rtpstream.Packet.Quiet

	Short  bool   // parsed from a short header: LinkSeq is not complete yet
	Second bool   // of a fragment: the second half
	Total  uint16 // of a fragment: bytes of the whole RTP packet; 0 in a whole packet
}

// noneWithheld stands for 0 in the header of a video packet.
const noneWithheld = 255

// MaxHeaderBytes is the maximum size of a media or fragment frame without its RTP bytes.
const MaxHeaderBytes = HeadBytes + 4 + 4 + 3 + 2

// AppendMedia appends a media or fragment frame with its RTP bytes.
//
//	 0                   1                   2                   3
//	 0 1 2 3 4 5 6 7 8 9 0 1 2 3 4 5 6 7 8 9 0 1 2 3 4 5 6 7 8 9 0 1
//	+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+
//	|Ver| Type  |L|0|         [Length]              | Flow ID (8…32) …
//	+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+
//	|                     link sequence number                      |
//	+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+
//	|K|M|R|S|Cls|Enc|P| SID |  TID  |   withheld    |   of video
//	+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+
//	|Q|M|R|S|Cls|Enc|   withheld    |  audio level  |   of audio
//	+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+
//	| fragments only: [bytes of the whole RTP packet]  |  RTP bytes …
//
// K keyframe, M marker, R retransmission, S second half, P past, Q quiet; Cls class; Enc encoding; SID and TID spatial
// and temporal layer. Withheld is how many packets of the stream directly before this one were left out on purpose. For
// video, 255 stands for none.
func AppendMedia(b []byte, h *Header, rtp []byte, last bool) []byte {
	kind, n := uint8(TypeMedia), 7+varintBytes(h.Flow)+len(rtp)
	if h.Total != 0 {
		kind, n = TypeFragment, n+2
	}
	b = AppendHead(b, kind, n, last)
	b = appendVarint(b, h.Flow)
	b = binary.BigEndian.AppendUint32(b, h.LinkSeq)
	return append(h.appendTail(b), rtp...)
}

// appendTail appends the fields between the link sequence number and the RTP bytes.
func (h *Header) appendTail(b []byte) []byte {
	flags := bit(h.Marker, 6) | bit(h.Retransmission, 5) | bit(h.Second, 4) |
		byte(h.Class&3)<<2 | h.Encoding&3
	if h.Class == ClassAudio {
		b = append(b, flags|bit(h.Quiet, 7), h.Withheld, h.AudioLevel)
	} else {
		withheld := min(h.Withheld, noneWithheld-1)
		if withheld == 0 {
			withheld = noneWithheld
		}
		b = append(b, flags|bit(h.Keyframe, 7), bit(h.Past, 7)|min(h.Spatial, 7)<<4|min(h.Temporal, 15), withheld)
	}
	if h.Total != 0 {
		b = binary.BigEndian.AppendUint16(b, h.Total)
	}
	return b
}

// ParseMedia parses the body of a media or fragment frame, with a long or a short header. The RTP bytes alias the body.
// If the RTP header is compressed, they start with what is left of it.
func ParseMedia(f Frame, h *Header) (rtp []byte, err error) {
	*h = Header{}
	if f.Short() {
		return parseShort(f, h)
	}
	var b []byte
	if h.Flow, b, err = parseVarint(f.Body); err != nil {
		return nil, err
	}
	if len(b) < 7 {
		return nil, ErrShort
	}
	h.LinkSeq = binary.BigEndian.Uint32(b)
	flags := b[4]
	h.Marker, h.Retransmission = flags&0x40 != 0, flags&0x20 != 0
	h.Second, h.Class, h.Encoding = flags&0x10 != 0, Class(flags>>2&3), flags&3
	if h.Class == ClassAudio {
		h.Quiet, h.Withheld, h.AudioLevel = flags&0x80 != 0, b[5], b[6]
	} else {
		h.Keyframe, h.AudioLevel = flags&0x80 != 0, rtpstream.NoAudioLevel
		h.Past, h.Spatial, h.Temporal = b[5]&0x80 != 0, b[5]>>4&7, b[5]&15
		if h.Withheld = b[6]; h.Withheld == noneWithheld {
			h.Withheld = 0
		}
	}
	b = b[7:]
	switch {
	case h.Flow >= MaxFlowIDs || h.Class == ClassRetransmission:
		return nil, ErrField
	case f.Type == TypeMedia && h.Second:
		return nil, ErrField
	case f.Type == TypeFragment:
		if len(b) < 2 {
			return nil, ErrShort
		}
		h.Total = binary.BigEndian.Uint16(b)
		b = b[2:]
		if int(h.Total) > rtpstream.MaxPacketBytes || len(b) >= int(h.Total) {
			return nil, ErrField
		}
	}
	if len(b) == 0 || len(b) > rtpstream.MaxPacketBytes {
		return nil, ErrField
	}
	return b, nil
}

func varintBytes(v uint32) int {
	switch {
	case v < 1<<6:
		return 1
	case v < 1<<14:
		return 2
	default:
		return 4
	}
}

func bit(set bool, shift uint) byte {
	if set {
		return 1 << shift
	}
	return 0
}
