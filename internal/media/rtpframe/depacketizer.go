package rtpframe

import (
	"bytes"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/media/videoheader"
)

// depacketizer turns the packets of a whole picture into a frame. It is pure.
type depacketizer struct {
	mime      string
	encrypted bool
}

// appendFrame appends the frame to b, which is empty. keyframe is set if the frame itself confirms the packets' marks.
func (d depacketizer) appendFrame(b []byte, pic picture) (frame []byte, keyframe, ok bool) {
	switch d.mime {
	case VP8:
		b, ok = appendVP8(b, pic.packets)
		keyframe = pic.keyframe && isVP8Keyframe(b)
		return b, keyframe, ok && keyframe == pic.keyframe
	case VP9:
		b, ok = appendVP9(b, pic.packets, d.encrypted)
		return b, pic.keyframe && (d.encrypted || videoheader.VP9(b) != videoheader.Size{}), ok
	case AV1:
		b, ok = appendAV1(b, pic.packets)
		return b, ok && pic.keyframe && sequenceHeader(b) != nil, ok
	}
	syntax := unitSyntaxOf(d.mime)
	b, ok = syntax.appendUnits(b, pic.packets)
	return b, ok && pic.keyframe && syntax.isKeyframe(b), ok
}

// describe completes the header of a track from its first keyframe, and reports whether that has a readable header.
func (d depacketizer) describe(i *Header, keyframe []byte, pic picture) (ok bool) {
	var s videoheader.Size
	switch d.mime {
	case VP8:
		s = videoheader.VP8(keyframe)
	case VP9:
		if s = (videoheader.Size{Width: i.Width, Height: i.Height}); !d.encrypted {
			s = videoheader.VP9(keyframe)
		}
	case AV1:
		i.CodecPrivate, s = videoheader.AV1(sequenceHeader(keyframe))
	case H264:
		i.CodecPrivate, s = videoheader.AVC(avcUnits.find(keyframe, avcSPS), avcUnits.find(keyframe, avcPPS))
	case H265:
		i.CodecPrivate, s = videoheader.HEVC(hevcUnits.find(keyframe, hevcVPS), hevcUnits.find(keyframe, hevcSPS), hevcUnits.find(keyframe, hevcPPS))
	}
	if !s.Valid() {
		return false
	}
	if layers := pic.last.Stream.Structure(); layers != nil && layers.HasSizes && (pic.last.Spatial > 0 || d.encrypted) {
		if top := layers.Sizes[pic.last.Spatial%rtpstream.MaxSpatial]; top.Width > 0 && top.Height > 0 {
			s = videoheader.Size{Width: uint32(top.Width), Height: uint32(top.Height)}
		}
	}
	i.Width, i.Height = s.Width, s.Height
	return true
}

// appendVP8 appends the payloads without their descriptors (RFC 7741 §4.2).
func appendVP8(b []byte, packets []held) ([]byte, bool) {
	for _, h := range packets {
		if payload := h.Payload(); len(payload) > 0 {
			d, err := rtpstream.ParseVP8(payload)
			if err != nil {
				return b, false
			}
			b = append(b, payload[d.Size:]...)
		}
	}
	return b, packets[len(packets)-1].Marker
}

// isVP8Keyframe looks for the start code and the size after the frame tag (RFC 6386 §9.1).
func isVP8Keyframe(b []byte) bool {
	return len(b) >= 10 && bytes.Equal(b[3:6], []byte{0x9d, 0x01, 0x2a})
}

// appendVP9 appends the frames of a picture's spatial layers (RFC 9628 §4.2), several as a superframe. An upper layer without its
// end was cut off on purpose by a congested link, and is left out.
func appendVP9(b []byte, packets []held, encrypted bool) ([]byte, bool) {
	sizes, end, open := make([]int, 0, maxLayers), 0, false
	for _, h := range packets {
		payload := h.Payload()
		if len(payload) == 0 {
			continue
		}
		d, err := rtpstream.ParseVP9(payload)
		if err != nil || d.Start == open || len(sizes) == maxLayers {
			return b, false
		}
		b, open = append(b, payload[d.Size:]...), !d.End
		if d.End && len(b) > end {
			sizes, end = append(sizes, len(b)-end), len(b)
		}
	}
	b = b[:end]
	if len(sizes) > 1 || encrypted && end > 0 && b[end-1]&superframeMask == superframeMarker { // or it could pass for an index
		b = AppendSuperframeIndex(b, sizes)
	}
	return b, true
}
