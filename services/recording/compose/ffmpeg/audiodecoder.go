package ffmpeg

import (
	"bufio"
	"context"
	"io"
	"time"

	"github.com/bluenviron/mediacommon/v2/pkg/codecs/opus"

	"github.com/meridian-sfu/meridian/internal/ffmpeg"
	"github.com/meridian-sfu/meridian/services/recording/track"
)

// The format of samples.
const (
	SampleRate  = 48000
	SampleBytes = 4 // of both channels
)

// AudioDecoder decodes the packets of one source. Each packet for which Samples is positive yields that many samples.
type AudioDecoder struct {
	*process
	codec   string
	packets *track.Writer
	written int64 // samples
	samples *bufio.Reader
}

// NewAudioDecoder starts a decoder. Unless it is prompt, it holds samples back until more come or its input is closed. Close it.
func NewAudioDecoder(ctx context.Context, codec string, prompt bool) (*AudioDecoder, error) {
	info, options := track.Info{Codec: codec, Channels: 1}, ffmpeg.Words("-threads 1 -probesize 32 -analyzeduration 1")
	if codec == track.Opus { // ffmpeg's own decoder conceals no losses, and delays SILK by some samples
		info.Channels, options = 2, append(options, "-nofind_stream_info", "-c:a", "libopus")
	}
	flush := 0
	if prompt {
		flush = 1
	}
	p, err := start(ctx, ffmpeg.Unused, options, ffmpeg.Input("matroska", 0), ffmpeg.Words("-ar %d -ac 2 -flush_packets %d -f s16le pipe:1", SampleRate, flush))
	if err != nil {
		return nil, err
	}
	packets, err := track.NewWriter(p.run.In, info)
	if err != nil {
		p.Close()
		return nil, err
	}
	return &AudioDecoder{process: p, codec: codec, packets: packets, samples: bufio.NewReaderSize(p.run.Out, 64<<10)}, nil
}

// Write queues a packet for Flush.
func (d *AudioDecoder) Write(packet []byte) error {
	at := time.Duration(d.written/(SampleRate/1000)) * time.Millisecond
	d.written += int64(Samples(d.codec, packet))
	return d.packets.Write(track.Frame{At: at, Data: packet})
}

// Flush hands the queued packets to ffmpeg.
func (d *AudioDecoder) Flush() error { return d.packets.Flush() }

// Read fills buf with the next samples. The error is io.EOF after CloseInput and the last samples.
func (d *AudioDecoder) Read(buf []byte) error {
	_, err := io.ReadFull(d.samples, buf)
	return d.run.Explain(err)
}

// Samples returns the length of a packet in samples at SampleRate, or 0 if a decoder would refuse it.
func Samples(codec string, packet []byte) int {
	const maxSamples = 120 * SampleRate / 1000
	n := len(packet) * SampleRate / 8000 // G.711
	if codec == track.Opus {
		if !validOpus(packet) {
			return 0
		}
		n = int(opus.PacketDuration2(packet))
	}
	if n > maxSamples {
		return 0
	}
	return n
}

// validOpus checks the lengths in a packet by the rules R1 to R7 of RFC 6716 §3.4.
func validOpus(b []byte) bool {
	const maxFrameBytes = 1275
	if len(b) == 0 {
		return false
	}
	code, b := b[0]&3, b[1:]
	frames, variable := min(int(code), 1)+1, code == 2
	if code == 3 {
		if len(b) == 0 {
			return false
		}
		padded := b[0]&0x40 != 0
		frames, variable, b = int(b[0]&0x3f), b[0]&0x80 != 0, b[1:]
		for padded {
			if len(b) == 0 || min(int(b[0]), 254) >= len(b) {
				return false
			}
			padded, b = b[0] == 255, b[1:len(b)-min(int(b[0]), 254)]
		}
	}
	if frames == 0 {
		return false
	}
	if !variable {
		return len(b)%frames == 0 && len(b)/frames <= maxFrameBytes
	}
	sum := 0
	for range frames - 1 {
		switch {
		case len(b) >= 1 && b[0] < 252:
			sum, b = sum+int(b[0]), b[1:]
		case len(b) >= 2:
			sum, b = sum+int(b[0])+4*int(b[1]), b[2:]
		default:
			return false
		}
	}
	return sum <= len(b) && len(b)-sum <= maxFrameBytes
}
