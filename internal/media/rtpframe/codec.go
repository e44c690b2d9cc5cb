package rtpframe

import "strings"

// MaxFrameBytes is the size of the largest frame.
const MaxFrameBytes = 8 << 20

// The media types of the codecs that an Assembler knows.
const (
	Opus = "audio/opus"
	PCMU = "audio/PCMU"
	PCMA = "audio/PCMA"
	VP8  = "video/VP8"
	VP9  = "video/VP9"
	AV1  = "video/AV1"
	H264 = "video/H264"
	H265 = "video/H265"
)

type codec struct {
	mime string
	rate uint32 // of RTP timestamps, in Hz
}

var codecs = []codec{{Opus, 48000}, {PCMU, 8000}, {PCMA, 8000}, {VP8, 90000}, {VP9, 90000}, {AV1, 90000}, {H264, 90000}, {H265, 90000}}

func codecOf(mime string) (codec, bool) {
	for _, c := range codecs {
		if strings.EqualFold(c.mime, mime) {
			return c, true
		}
	}
	return codec{}, false
}

func (c codec) audio() bool { return strings.HasPrefix(c.mime, "audio/") }
