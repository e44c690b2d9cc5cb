package wire

import "github.com/meridian-sfu/meridian/internal/media/rtpstream"

// shortSeq masks the part of a link sequence number that a short header holds. Half of its range, eight million
// packets, is more than a link sends between two probes, which carry the whole number.
const shortSeq = 1<<24 - 1

// FitsShort reports whether a short header can express all fields.
func (h *Header) FitsShort() bool {
	if h.Total != 0 || h.Spatial != 0 || h.Withheld != 0 || h.Past {
		return false
	}
	if h.Class == ClassAudio {
		return !h.Keyframe && !h.Marker && h.Encoding == 0 && h.Temporal == 0 && h.AudioLevel <= 127
	}
	return h.Temporal < 8 && h.AudioLevel == rtpstream.NoAudioLevel && !h.Quiet
}

// AppendShort appends a media frame whose header fits a short one: six octets instead of nine.
//
//	 0                   1                   2                   3
//	 0 1 2 3 4 5 6 7 8 9 0 1 2 3 4 5 6 7 8 9 0 1 2 3 4 5 6 7 8 9 0 1
//	+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+
//	|Ver| Type  |L|R|         [Length]              | Flow ID (8…32) …
//	+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+
//	|     link sequence number, 24 lower bits       |K|M|B|Enc| TID |  RTP bytes of video …
//	+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+
//	                                                |Q| audio level |  RTP bytes of audio …
//	                                                +-+-+-+-+-+-+-+-+
//
// K, M, R, Q, Enc and TID are as in the long header; B is set for the base class. Audio has its own class, encoding 0
// and no marker. No packet was withheld before this one.
func AppendShort(b []byte, h *Header, rtp []byte, last bool) []byte {
	kind := uint8(TypeAudio)
	if h.Class != ClassAudio {
		kind = TypeVideo
	}
	return append(h.appendShortHead(b, kind, len(rtp), last), rtp...)
}

// appendShortHead appends the frame up to its RTP bytes.
func (h *Header) appendShortHead(b []byte, kind uint8, rtpBytes int, last bool) []byte {
	tail := bit(h.Quiet, 7) | h.AudioLevel
	if h.Class != ClassAudio {
		tail = bit(h.Keyframe, 7) | bit(h.Marker, 6) | bit(h.Class == ClassBase, 5) | h.Encoding&3<<3 | h.Temporal&7
	}
	at := len(b)
	b = AppendHead(b, kind, varintBytes(h.Flow)+4+rtpBytes, last)
	b[at] |= bit(h.Retransmission, 0)
	b = appendVarint(b, h.Flow)
	return append(b, byte(h.LinkSeq>>16), byte(h.LinkSeq>>8), byte(h.LinkSeq), tail)
}

// parseShort parses the body of a frame with a short header.
func parseShort(f Frame, h *Header) (rtp []byte, err error) {
	var b []byte
	if h.Flow, b, err = parseVarint(f.Body); err != nil {
		return nil, err
	}
	if len(b) < 4 {
		return nil, ErrShort
	}
	h.LinkSeq, h.Short, h.Retransmission = uint32(b[0])<<16|uint32(b[1])<<8|uint32(b[2]), true, f.resent
	tail := b[3]
	if f.Audio() {
		h.Quiet, h.AudioLevel = tail&0x80 != 0, tail&0x7f // ClassAudio is 0
	} else {
		h.Keyframe, h.Marker, h.Encoding, h.Temporal = tail&0x80 != 0, tail&0x40 != 0, tail>>3&3, tail&7
		h.Class, h.AudioLevel = ClassRest, rtpstream.NoAudioLevel
		if tail&0x20 != 0 {
			h.Class = ClassBase
		}
	}
	b = b[4:]
	if h.Flow >= MaxFlowIDs || len(b) == 0 || len(b) > rtpstream.MaxPacketBytes {
		return nil, ErrField
	}
	return b, nil
}

// Complete restores the whole link sequence number: the one nearest to the highest so far.
func (h *Header) Complete(highest uint64) {
	if h.Short {
		ahead := int32((h.LinkSeq-uint32(highest))<<8) >> 8
		h.LinkSeq, h.Short = uint32(highest)+uint32(ahead), false
	}
}
