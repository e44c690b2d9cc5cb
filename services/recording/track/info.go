package track

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/matroska"
	"github.com/meridian-sfu/meridian/internal/media/rtpframe"
)

// MaxFrameBytes is the size of the largest frame that is recorded, written or read.
const MaxFrameBytes = rtpframe.MaxFrameBytes

// The media types of the codecs that a file can hold.
const (
	Opus = rtpframe.Opus
	PCMU = rtpframe.PCMU
	PCMA = rtpframe.PCMA
	VP8  = rtpframe.VP8
	VP9  = rtpframe.VP9
	AV1  = rtpframe.AV1
	H264 = rtpframe.H264
	H265 = rtpframe.H265
)

// ErrCodec reports a codec that a file cannot hold.
var ErrCodec = errors.New("the codec cannot be recorded")

// Info describes the only track of a file.
type Info struct {
	Codec         string        // media type. Writer ignores its case, Reader returns one of the constants
	CodecPrivate  []byte        // Writer makes it for audio if it is empty; AV1, H.264 and H.265 need one
	Width, Height uint32        // of the first picture; later keyframes may have another size
	Channels      int           // of audio; 0 means 1
	Encrypted     bool          // the frames are encrypted end to end, and players refuse the file: see Decrypt
	Duration      time.Duration // 0 if unknown, as in the files of a Recorder, which only grow
}

// Frame is a picture or a packet of audio, in Matroska's form: a VP9 picture of several layers is a superframe, an AV1 picture is a
// temporal unit without delimiter, and each NAL unit of H.264 and H.265 follows its length in four bytes.
type Frame struct {
	At       time.Duration // of display, since the start of the file, in whole milliseconds; see Info.Reorder
	Keyframe bool          // always set for audio
	Data     []byte
}

// Audio reports whether the track is sound.
func (i Info) Audio() bool {
	c := codecOf(i.Codec)
	return c != nil && c.audio()
}

// Reorder returns how far the time of a frame may lie before that of an earlier frame. Frames are in the order of decoding, and the
// B-frames of H.264 and H.265 are shown before frames that precede them. For other codecs it is 0.
func (i Info) Reorder() time.Duration {
	if c := codecOf(i.Codec); c != nil && (c.mime == H264 || c.mime == H265) {
		return rtpframe.MaxReorder
	}
	return 0
}

// Ext returns the extension of the file's name: ".webm" if WebM allows the track, else ".mkv".
func (i Info) Ext() string {
	if c := codecOf(i.Codec); c != nil && c.webm && !i.Encrypted {
		return ".webm"
	}
	return ".mkv"
}

// codec is how Matroska names a codec (https://www.matroska.org/technical/codec_specs.html).
type codec struct {
	mime, id  string
	webm      bool
	rate      uint32 // of RTP timestamps and of audio samples, in Hz
	formatTag uint16 // of A_MS/ACM (RFC 2361 appendix A)
}

var codecs = []codec{
	{mime: Opus, id: matroska.Opus, webm: true, rate: 48000},
	{mime: PCMU, id: matroska.ACM, rate: 8000, formatTag: matroska.MuLaw},
	{mime: PCMA, id: matroska.ACM, rate: 8000, formatTag: matroska.ALaw},
	{mime: VP8, id: matroska.VP8, webm: true, rate: 90000},
	{mime: VP9, id: matroska.VP9, webm: true, rate: 90000},
	{mime: AV1, id: matroska.AV1, webm: true, rate: 90000},
	{mime: H264, id: matroska.H264, rate: 90000},
	{mime: H265, id: matroska.H265, rate: 90000},
}

// encryptedID is inserted into the codec ID of an encrypted track: "V_E2EE/VP8". No player knows such a codec. Matroska's own
// ContentEncryption describes another cipher, and ffmpeg decodes such tracks regardless.
const encryptedID = "E2EE/"

func codecOf(mime string) *codec {
	for i := range codecs {
		if strings.EqualFold(codecs[i].mime, mime) {
			return &codecs[i]
		}
	}
	return nil
}

func codecError(name string) error {
	return fmt.Errorf("track: %.40q: %w; Opus, G.711, VP8, VP9, AV1, H.264 and H.265 can", name, ErrCodec)
}

func (c *codec) audio() bool { return c.id[0] == 'A' }

// trackID returns the codec ID of a track.
func (c *codec) trackID(encrypted bool) string {
	if encrypted {
		return c.id[:2] + encryptedID + c.id[2:]
	}
	return c.id
}

// audioPrivate returns the CodecPrivate of an audio track.
func (c *codec) audioPrivate(channels int) []byte {
	if c.mime == Opus {
		return matroska.OpusHead(channels)
	}
	return matroska.WaveFormat(c.formatTag, int(c.rate), channels)
}
