package track

import (
	"fmt"
	"io"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpframe"
)

// output is the file of a Recorder. It begins with the first frame.
type output struct {
	info   Info // of video: completed by the first keyframe
	create func(FileInfo) (io.WriteCloser, error)
	start  time.Duration // FileInfo.At
	file   io.WriteCloser
	writer *Writer
	err    error
}

var _ rtpframe.Sink = (*output)(nil)

func newOutput(c Config, codec *codec) output {
	info := Info{Codec: codec.mime, Encrypted: c.Encrypted}
	switch {
	case codec.mime == Opus && c.Stereo:
		info.Channels = 2
	case codec.audio():
		info.Channels = 1
	case c.Width > 0 && c.Height > 0:
		info.Width, info.Height = c.Width, c.Height
	default: // Matroska needs a size
		info.Width, info.Height = 640, 360
	}
	return output{info: info, create: c.Create}
}

func (o *output) begun() bool { return o.writer != nil }

// Begin implements rtpframe.Sink.
func (o *output) Begin(at time.Duration, h rtpframe.Header) bool {
	if o.err != nil {
		return false
	}
	o.info.CodecPrivate, o.info.Width, o.info.Height = h.CodecPrivate, h.Width, h.Height
	file, err := o.create(FileInfo{At: at, Ext: o.info.Ext(), Codec: o.info.Codec})
	if err != nil {
		o.err = fmt.Errorf("track: create the file: %w", err)
		return false
	}
	o.file, o.start = file, at
	o.writer, o.err = NewWriter(file, o.info)
	return o.err == nil
}

// Write implements rtpframe.Sink.
func (o *output) Write(f rtpframe.Frame) bool {
	if o.err != nil {
		return false
	}
	f.At -= o.start
	err := o.writer.Write(Frame(f))
	o.err = o.writer.file.Err()
	return err == nil
}

func (o *output) flush() {
	if o.begun() && o.err == nil {
		o.err = o.writer.Flush()
	}
}

func (o *output) close() {
	if o.file == nil {
		return
	}
	if err := o.file.Close(); err != nil && o.err == nil {
		o.err = fmt.Errorf("track: close the file: %w", err)
	}
}
