// Package frame is what the inputs of an ingress hand to its pipeline: encoded video and audio, without protocol or container.
package frame

import (
	"errors"
	"time"
)

// Codec is the MIME type of a codec.
type Codec string

// The codecs that an input may deliver.
const (
	H264 Codec = "video/H264"
	H265 Codec = "video/H265"
	VP8  Codec = "video/VP8"
	VP9  Codec = "video/VP9"
	AV1  Codec = "video/AV1"

	AAC  Codec = "audio/AAC"
	Opus Codec = "audio/opus"
	MP3  Codec = "audio/mpeg"
	PCMA Codec = "audio/PCMA"
	PCMU Codec = "audio/PCMU"
)

// Limits of every input.
const (
	// MaxBitrate is in bits per second.
	MaxBitrate = 50_000_000
	// MaxGrossBitrate is what may arrive: media at MaxBitrate, and the headers of its protocol.
	MaxGrossBitrate = MaxBitrate + MaxBitrate/10
	// SilenceTimeout is how long a stream may go without media, also before its first.
	SilenceTimeout = 10 * time.Second
)

// Errors of a stream that its sender can correct. They are wrapped with the details and the way out.
var (
	ErrCodec   = errors.New("unsupported codec")
	ErrSilent  = errors.New("no media")
	ErrBitrate = errors.New("bitrate too high")
)

// Format describes a stream of at most one video and one audio track. The codec of an absent track is "".
type Format struct {
	Video, Audio Codec

	SampleRate, Channels int
	AudioConfig          []byte // of AAC: the AudioSpecificConfig
}

// Frame is one picture, or one packet of audio. Its receiver owns it.
type Frame struct {
	Audio bool
	// PTS and DTS are on the sender's clock, which both tracks share. They begin anywhere, do not wrap, and may jump.
	// DTS equals PTS if the protocol has none.
	PTS, DTS time.Duration
	// Units are the NAL units of H.264 and H.265 without start codes, or the OBUs of AV1. Other codecs have one unit.
	// Parameter sets that arrive out of band precede each keyframe.
	Units [][]byte
}

// Input is a connected encoder, or a URL that is being pulled.
type Input interface {
	Format() Format
	// Read waits for the next frame, in decoding order. A file is read at the pace of its times. The error is io.EOF after an orderly end.
	Read() (Frame, error)
	// Close ends the connection, and a waiting Read. It may be called many times, from any goroutine.
	Close()
}
