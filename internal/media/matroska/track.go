package matroska

import (
	"encoding/binary"
	"time"
)

// Codec IDs.
const (
	VP8  = "V_VP8"
	VP9  = "V_VP9"
	AV1  = "V_AV1"
	H264 = "V_MPEG4/ISO/AVC"
	H265 = "V_MPEGH/ISO/HEVC"
	Opus = "A_OPUS"
	AAC  = "A_AAC"
	MP3  = "A_MPEG/L3"
	ACM  = "A_MS/ACM" // its CodecPrivate names the codec: see WaveFormat
)

// Format tags of ACM (RFC 2361 appendix A).
const (
	ALaw  = 6
	MuLaw = 7
)

// Track is a TrackEntry (RFC 9559 §5.1.4.1).
type Track struct {
	CodecID       string // begins with V_ for video and A_ for audio
	CodecPrivate  []byte
	Width, Height uint32
	SampleRate    int // in Hz
	Channels      int

	SeekPreRoll time.Duration // only written

	// Only read:
	Number     uint64
	CodecDelay time.Duration
	Encoded    bool // the frames are compressed or encrypted by the container
}

// OpusHead returns the CodecPrivate of Opus (RFC 7845 §5.1). It has no pre-skip, since a track may begin in the middle
// of a stream.
func OpusHead(channels int) []byte {
	b := append([]byte("OpusHead"), 1, byte(channels), 0, 0)
	return append(binary.LittleEndian.AppendUint32(b, 48000), 0, 0, 0)
}

// WaveFormat returns the CodecPrivate of ACM with samples of 8 bits: a WAVEFORMATEX.
func WaveFormat(tag uint16, sampleRate, channels int) []byte {
	le := binary.LittleEndian
	b := le.AppendUint16(le.AppendUint16(nil, tag), uint16(channels))
	b = le.AppendUint32(le.AppendUint32(b, uint32(sampleRate)), uint32(sampleRate*channels))
	return append(le.AppendUint16(b, uint16(channels)), 8, 0, 0, 0)
}
