package videoheader

import (
	"bytes"
	"encoding/binary"
	"strings"

	"github.com/pion/rtp/codecs/vp9"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

// maxSide is the largest width or height that a keyframe is believed to have.
const maxSide = 1 << 14

// Size is that of a picture, in pixels.
type Size struct{ Width, Height uint32 }

// Valid reports whether a picture can have the size.
func (s Size) Valid() bool { return min(s.Width, s.Height) > 0 && max(s.Width, s.Height) <= maxSide }

// VP8 returns the size of a keyframe, and nothing for any other frame. Encryption leaves these ten bytes clear.
func VP8(frame []byte) Size {
	if len(frame) < 10 || frame[0]&1 != 0 || !bytes.Equal(frame[3:6], []byte{0x9d, 0x01, 0x2a}) {
		return Size{}
	}
	return Size{uint32(binary.LittleEndian.Uint16(frame[6:]) & 0x3fff), uint32(binary.LittleEndian.Uint16(frame[8:]) & 0x3fff)}
}

// VP9 returns the size of a keyframe, and nothing for any other frame.
func VP9(frame []byte) Size {
	var h vp9.Header
	if h.Unmarshal(frame) != nil || h.FrameSize == nil {
		return Size{}
	}
	return Size{uint32(h.Width()), uint32(h.Height())}
}

// InPayload returns the size that an RTP payload states, which one of the first payloads of a keyframe does.
func InPayload(mime string, payload []byte) (s Size) {
	switch strings.ToLower(mime) {
	case "video/vp8":
		if d, err := rtpstream.ParseVP8(payload); err == nil && d.Start {
			s = VP8(payload[d.Size:])
		}
	case "video/vp9":
		if d, err := rtpstream.ParseVP9(payload); err == nil && d.Start {
			s = VP9(payload[d.Size:])
		}
	case "video/av1":
		_, s = AV1(leadingSequenceHeader(payload))
	case "video/h264":
		const sps, aggregate = 7, 24 // RFC 6184 §5.2
		_, s = AVC(findUnit(payload, 1, func(b byte) byte { return b & 0x1f }, sps, aggregate), nil)
	case "video/h265":
		const sps, aggregate = 33, 48 // RFC 7798 §4.4
		_, s = HEVC(nil, findUnit(payload, 2, func(b byte) byte { return b >> 1 & 0x3f }, sps, aggregate), nil)
	}
	if !s.Valid() {
		return Size{}
	}
	return s
}

// findUnit returns the NAL unit of a type that a payload has alone or in an aggregate, or nil.
func findUnit(payload []byte, headerBytes int, typeOf func(byte) byte, wanted, aggregate byte) []byte {
	switch {
	case len(payload) < headerBytes:
	case typeOf(payload[0]) == wanted:
		return payload
	case typeOf(payload[0]) == aggregate:
		for b := payload[headerBytes:]; len(b) > 2; {
			n := int(binary.BigEndian.Uint16(b))
			if b = b[2:]; n == 0 || n > len(b) {
				return nil
			}
			if typeOf(b[0]) == wanted {
				return b[:n]
			}
			b = b[n:]
		}
	}
	return nil
}

// leadingSequenceHeader returns the OBU with which a payload of AV1 begins if that is a sequence header, or nil. Further OBUs may
// follow it (RTP Payload Format For AV1 §4.4).
func leadingSequenceHeader(payload []byte) []byte {
	const continues, sequenceHeader = 0x80, 1
	if len(payload) < 2 || payload[0]&continues != 0 {
		return nil
	}
	obu := payload[1:]
	if elements := payload[0] >> 4 & 3; elements != 1 { // its length precedes it
		_, used := binary.Uvarint(obu)
		obu = obu[max(used, 0):]
	}
	if len(obu) == 0 || obu[0]>>3&15 != sequenceHeader {
		return nil
	}
	return obu
}
