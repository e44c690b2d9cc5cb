package ffmpeg

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"image"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/ffmpeg"
)

// Codec is what an Encoder makes.
type Codec string

// The codecs, and the form of their packets.
const (
	H264 Codec = "h264" // without B-frames; an access unit with start codes, and SPS and PPS before each keyframe
	VP8  Codec = "vp8"
	AAC  Codec = "aac" // LC; a raw data block
	Opus Codec = "opus"
	MP3  Codec = "mp3" // a frame with its header, which needs no bits of earlier frames
	PCM  Codec = "pcm" // samples as they were written
)

// Video reports whether the codec is one of pictures.
func (c Codec) Video() bool { return c == H264 || c == VP8 }

// PacketSamples returns the length of each packet of an audio codec at SampleRate.
func (c Codec) PacketSamples() int64 { return c.PacketSamplesAt(SampleRate) }

// PacketSamplesAt returns the length of each packet of an audio codec, in samples of the rate that it is encoded at.
func (c Codec) PacketSamplesAt(rate int) int64 {
	switch {
	case c == AAC:
		return 1024
	case c == MP3 && rate < 32000: // MPEG-2 has one granule in a frame
		return 576
	case c == MP3:
		return 1152
	}
	return 960
}

// Priming returns the number of samples that the encoder of an audio codec puts before the first.
func (c Codec) Priming() int64 {
	switch c {
	case AAC:
		return 1024
	case MP3:
		return 1105
	case PCM:
		return 0
	}
	return 312
}

// VideoSettings configure an encoder of pictures.
type VideoSettings struct {
	Size           image.Point
	Framerate      int
	Kbps           int    // at most
	KeyframeFrames int    // each picture whose number is a multiple of this is a keyframe
	Profile        string // of H.264: "main" or "high"; otherwise Constrained Baseline
	Quality        int    // the constant rate factor, 1 (best) to 51; 0: the codec's usual one

	Scaled image.Point   // the size that is encoded; zero: Size
	Buffer time.Duration // of the rate control, at Kbps; 0: a second
}

// profileTools has what each profile adds to the fastest preset. x264 names the lowest profile that has the tools in use.
var profileTools = map[string]string{"main": ":cabac=1", "high": ":cabac=1:8x8dct=1"}

// Encoder makes one packet of each picture, or of each PacketSamples samples. Close it.
type Encoder struct {
	*process
	codec   Codec
	rate    int // of sound, in Hz
	packets *bufio.Reader
	began   bool   // the container's header has been read
	pending []byte // H.264: read and not returned; Ogg: the rest of the page's table of segments
}

// NewVideoEncoder starts an encoder of H264 or VP8.
func NewVideoEncoder(ctx context.Context, codec Codec, s VideoSettings) (*Encoder, error) {
	options := ffmpeg.Words("-c:v libx264 -preset ultrafast -crf %d -x264-params aud=1:scenecut=0:deblock=0,0%s -f h264", cmp.Or(s.Quality, 24), profileTools[s.Profile])
	if codec == VP8 {
		options = ffmpeg.Words("-c:v libvpx -deadline realtime -cpu-used -12 -lag-in-frames 0 -auto-alt-ref 0 -crf %d -b:v %dk -f ivf", max(4, cmp.Or(s.Quality, 10)), s.Kbps)
		if s.Quality > 10 { // libvpx takes the factor for a wish, and the least quantizer for a rule
			options = append(options, ffmpeg.Words("-qmin %d", s.Quality)...)
		}
	}
	if s.Scaled != (image.Point{}) && s.Scaled != s.Size {
		options = append(options, ffmpeg.Words("-vf scale=%d:%d:flags=area,setsar=1", s.Scaled.X, s.Scaled.Y)...)
	}
	buffer := int(float64(s.Kbps) * cmp.Or(s.Buffer, time.Second).Seconds())
	e, err := newEncoder(ctx, codec, ffmpeg.Words("-threads 1 -pixel_format yuv420p -video_size %dx%d -framerate %d", s.Size.X, s.Size.Y, s.Framerate),
		ffmpeg.Input("rawvideo", 0), options, ffmpeg.Words("-threads 2 -maxrate %dk -bufsize %dk -g %d -keyint_min %[3]d", s.Kbps, buffer, s.KeyframeFrames),
		ffmpeg.Words("-color_range tv -colorspace smpte170m -color_primaries bt709 -color_trc bt709 -fps_mode passthrough"))
	if err == nil {
		ffmpeg.Widen(e.run.In, 1<<20)
	}
	return e, err
}

// NewAudioEncoder starts an encoder of sound that resamples its input to a rate in Hz. Opus needs SampleRate.
func NewAudioEncoder(ctx context.Context, codec Codec, kbps, rate int) (*Encoder, error) {
	options := strings.Fields(map[Codec]string{
		AAC:  "-c:a aac -aac_coder fast -f adts",
		Opus: "-c:a libopus -frame_duration 20 -compression_level 5 -page_duration 20000 -f ogg",
		MP3:  "-c:a libmp3lame -reservoir 0 -write_xing 0 -id3v2_version 0 -f mp3",
		PCM:  "-f s16le",
	}[codec])
	e, err := newEncoder(ctx, codec, ffmpeg.Words("-ar %d -ac 2", SampleRate), ffmpeg.Input("s16le", 0), options, ffmpeg.Words("-ar %d -b:a %dk", rate, kbps))
	if err == nil {
		e.rate = rate
	}
	return e, err
}

func newEncoder(ctx context.Context, codec Codec, args ...[]string) (*Encoder, error) {
	p, err := start(ctx, ffmpeg.Unused, ffmpeg.Words("-probesize 32 -analyzeduration 1"), slices.Concat(args...), ffmpeg.Words("-flush_packets 1 pipe:1"))
	if err != nil {
		return nil, err
	}
	return &Encoder{process: p, codec: codec, packets: bufio.NewReaderSize(p.run.Out, 64<<10)}, nil
}

// Write encodes a picture or samples. If it fails, Read tells why.
func (e *Encoder) Write(b []byte) error {
	_, err := e.run.In.Write(b)
	return err
}

// Read returns the next packet. The error is io.EOF after CloseInput and the last packet.
func (e *Encoder) Read() (packet []byte, err error) {
	switch e.codec {
	case H264:
		packet, err = e.accessUnit()
	case VP8:
		packet, err = e.ivfFrame()
	case AAC:
		packet, err = e.adtsFrame()
	case MP3:
		packet, err = e.mp3Frame()
	case PCM:
		packet, err = e.take(int(PCM.PacketSamples()) * SampleBytes)
	case Opus:
		packet, err = e.oggPacket()
		for ; err == nil && !e.began; packet, err = e.oggPacket() {
			e.began = bytes.HasPrefix(packet, []byte("OpusTags")) // the last header (RFC 7845 §3)
		}
	}
	return packet, e.run.Explain(err)
}

func (e *Encoder) take(n int) ([]byte, error) {
	b := make([]byte, n)
	_, err := io.ReadFull(e.packets, b)
	return b, err
}

// accessUnit returns the bytes from one access unit delimiter to the next.
func (e *Encoder) accessUnit() ([]byte, error) {
	delimiter := []byte{0, 0, 0, 1, 9}
	for searched := 1; ; {
		if i := bytes.Index(e.pending[min(searched, len(e.pending)):], delimiter); i >= 0 {
			unit := bytes.Clone(e.pending[:searched+i])
			e.pending = append(e.pending[:0], e.pending[searched+i:]...)
			return unit, nil
		}
		searched = max(1, len(e.pending)-len(delimiter))
		e.pending = slices.Grow(e.pending, 64<<10)
		n, err := e.run.Out.Read(e.pending[len(e.pending):cap(e.pending)])
		e.pending = e.pending[:len(e.pending)+n]
		if errors.Is(err, io.EOF) && len(e.pending) > 0 && e.run.Wait() == nil {
			unit := e.pending
			e.pending = nil
			return unit, nil
		}
		if err != nil {
			return nil, err
		}
	}
}

// ivfFrame reads a frame: its length in 4 bytes, its time in 8, and its data. The file's header has 32 bytes.
func (e *Encoder) ivfFrame() ([]byte, error) {
	if !e.began {
		if _, err := e.take(32); err != nil {
			return nil, err
		}
		e.began = true
	}
	header, err := e.take(12)
	if err != nil {
		return nil, err
	}
	return e.take(int(binary.LittleEndian.Uint32(header)))
}

// adtsFrame reads a header of 7 bytes, whose bits 30 to 42 are the length with the header, and returns what follows.
func (e *Encoder) adtsFrame() ([]byte, error) {
	header, err := e.take(7)
	if err != nil {
		return nil, err
	}
	return e.take(max(0, int(binary.BigEndian.Uint32(header[3:])>>13&0x1fff)-len(header)))
}

// mp3Frame reads a frame. The third byte of its header has the index of the bit rate in its upper half, and the padding in bit 1
// (ISO/IEC 11172-3 §2.4.2.3, and 13818-3 for the lower sample rates).
func (e *Encoder) mp3Frame() ([]byte, error) {
	header, err := e.packets.Peek(3)
	if err != nil {
		return nil, err
	}
	kbps := [16]int{0, 32, 40, 48, 56, 64, 80, 96, 112, 128, 160, 192, 224, 256, 320}
	if e.rate < 32000 {
		kbps = [16]int{0, 8, 16, 24, 32, 40, 48, 56, 64, 80, 96, 112, 128, 144, 160}
	}
	if header[0] != 0xff || kbps[header[2]>>4] == 0 {
		return nil, errors.New("ffmpeg put out no frame of MP3")
	}
	return e.take(int(MP3.PacketSamplesAt(e.rate))/8*kbps[header[2]>>4]*1000/e.rate + int(header[2]>>1&1))
}

// oggPacket joins segments until one is shorter than 255 bytes. A page has a header of 27 bytes, the last of which counts the
// segments, then their lengths, and then their data.
func (e *Encoder) oggPacket() (packet []byte, err error) {
	for {
		for len(e.pending) == 0 {
			header, err := e.take(27)
			if err == nil {
				e.pending, err = e.take(int(header[26]))
			}
			if err != nil {
				return nil, err
			}
		}
		segment, err := e.take(int(e.pending[0]))
		if packet, e.pending = append(packet, segment...), e.pending[1:]; err != nil || len(segment) < 255 {
			return packet, err
		}
	}
}
