package ffmpeg

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"image"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/ffmpeg"
	"github.com/meridian-sfu/meridian/services/recording/track"
)

const (
	maxPixels = 16 << 20

	// A frame carries its wish in its timestamp, which is its milliseconds times wishes plus the number of its size, or plus 0 if it is
	// not shown. So one process serves all tiles of a source, and no change of the layout has to wait for a keyframe.
	wishes = 32
	// The filter sendcmd acts on intervals of time. In front of it, each size moves its frames to an era of its own.
	eraSeconds = 1e9
)

var frameLine = regexp.MustCompile(`showinfo.* n: *\d+ pts: *(\d+) .* s:(\d+)x(\d+) `)

// VideoDecoder decodes the frames of one source, and scales those that are shown.
type VideoDecoder struct {
	*process
	sizes []image.Point

	frames   *track.Writer
	reorders bool  // the codec may have B-frames, whose times go back
	last     int64 // the highest milliseconds of a frame that was written

	log *bufio.Reader
}

// NewVideoDecoder starts a decoder that can fit pictures into the given sizes, of which there are fewer than 32. Close it.
func NewVideoDecoder(ctx context.Context, info track.Info, sizes []image.Point) (*VideoDecoder, error) {
	var commands []string
	for i, size := range sizes {
		commands = append(commands, fmt.Sprintf("%d-%d scale@tile w %d,scale@tile h %d", int64(i+1)*eraSeconds, int64(i+2)*eraSeconds, size.X, size.Y))
	}
	filters := strings.Join([]string{
		fmt.Sprintf("select='mod(pts,%d)'", wishes),
		fmt.Sprintf("setpts='PTS+mod(PTS,%d)*%d'", wishes, int64(eraSeconds*1000)),
		fmt.Sprintf("sendcmd=c='%s'", strings.Join(commands, ";")),
		"scale@tile=64:64:force_original_aspect_ratio=decrease:force_divisible_by=2:out_range=tv:flags=bilinear",
		"format=yuv420p",
		fmt.Sprintf("setpts='mod(PTS,%d)'", int64(eraSeconds*1000)),
		"showinfo=checksum=0", // logs the time and the size of each picture before the picture is written
	}, ",")
	options := ffmpeg.Words("-loglevel level+info -copyts -dts_error_threshold 1e9 -nofind_stream_info -threads 1 -flags low_delay -max_pixels %d", maxPixels)
	if info.Codec == track.VP9 { // ffmpeg's own decoder puts out every spatial layer
		options = append(options, "-c:v", "libvpx-vp9")
	}
	p, err := start(ctx, ffmpeg.LogOutput, options, ffmpeg.Input("matroska", 0), []string{"-vf", filters},
		ffmpeg.Words("-noautoscale -fps_mode passthrough -threads 1 -flush_packets 1 -avioflags direct -f rawvideo pipe:1"))
	if err != nil {
		return nil, err
	}
	ffmpeg.Widen(p.run.Out, 256<<10)
	info.Encrypted, info.Duration = false, 0
	frames, err := track.NewWriter(p.run.In, info)
	if err != nil {
		p.Close()
		return nil, err
	}
	return &VideoDecoder{process: p, sizes: sizes, frames: frames, reorders: info.Reorder() > 0, last: -1, log: bufio.NewReader(p.run.Third)}, nil
}

// Write decodes a frame. Read returns its picture, fitted into size, unless size is zero or the frame is damaged. Frames are
// written in the order of decoding, and read in that of display.
func (d *VideoDecoder) Write(f track.Frame, size image.Point) error {
	at := f.At.Milliseconds()
	if !d.reorders || at >= d.last {
		at = max(d.last+1, at)
		d.last = at
	}
	f.At = time.Duration(at*wishes+int64(slices.Index(d.sizes, size)+1)) * time.Millisecond
	if err := d.frames.Write(f); err != nil {
		return err
	}
	return d.frames.Flush()
}

// Decoded is a picture.
type Decoded struct {
	At   time.Duration // of its frame
	Size image.Point
	Pix  []byte
}

// Read returns the next picture, in buf if that has room. The error is io.EOF after CloseInput and the last picture.
func (d *VideoDecoder) Read(buf []byte) (Decoded, error) {
	for {
		line, err := d.log.ReadSlice('\n')
		if err != nil && !errors.Is(err, bufio.ErrBufferFull) {
			return Decoded{}, d.run.Explain(err)
		}
		if !bytes.Contains(line, []byte(" pts:")) {
			if bytes.Contains(line, []byte("[error]")) || bytes.Contains(line, []byte("[fatal]")) {
				_, _ = d.run.Stderr.Write(line)
			}
			continue
		}
		match := frameLine.FindSubmatch(line)
		if match == nil {
			continue
		}
		var n [3]int64
		for i := range n {
			n[i], _ = strconv.ParseInt(string(match[i+1]), 10, 64)
		}
		if n[1] < 2 || n[2] < 2 || n[1] > 4096 || n[2] > 4096 || n[1]%2 != 0 || n[2]%2 != 0 {
			return Decoded{}, fmt.Errorf("ffmpeg scaled a picture to %dx%d", n[1], n[2])
		}
		p := Decoded{At: time.Duration(n[0]/wishes) * time.Millisecond, Size: image.Pt(int(n[1]), int(n[2]))}
		size := p.Size.X * p.Size.Y * 3 / 2
		p.Pix = slices.Grow(buf[:0], size)[:size]
		_, err = io.ReadFull(d.run.Out, p.Pix)
		return p, d.run.Explain(err)
	}
}
