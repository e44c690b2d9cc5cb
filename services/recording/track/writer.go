package track

import (
	"fmt"
	"io"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/matroska"
)

// Writer writes a file of one track, and only appends. It is not safe for concurrent use.
type Writer struct{ file *matroska.Writer }

// NewWriter returns a Writer. The header is written with the first Flush. It returns ErrCodec for an unknown codec.
func NewWriter(w io.Writer, i Info) (*Writer, error) {
	c := codecOf(i.Codec)
	if c == nil {
		return nil, codecError(i.Codec)
	}
	t := matroska.Track{CodecID: c.trackID(i.Encrypted), CodecPrivate: i.CodecPrivate, Width: i.Width, Height: i.Height}
	if c.audio() {
		t.SampleRate, t.Channels = int(c.rate), max(i.Channels, 1)
		if len(t.CodecPrivate) == 0 {
			t.CodecPrivate = c.audioPrivate(t.Channels)
		}
	}
	if c.mime == Opus {
		t.SeekPreRoll = 80 * time.Millisecond // RFC 7845 §4.6
	}
	return &Writer{matroska.NewWriter(w, matroska.Header{Track: t, WebM: i.Ext() == ".webm", Duration: i.Duration})}, nil
}

// Write adds a frame, and keeps no reference to its data. It flushes when 4 MB have gathered.
func (w *Writer) Write(f Frame) error {
	switch {
	case f.At < 0:
		return fmt.Errorf("track: a frame is at %v, before the start of its file", f.At)
	case len(f.Data) == 0 || len(f.Data) > MaxFrameBytes:
		return fmt.Errorf("track: a frame has %d bytes, and must have 1 to %d", len(f.Data), MaxFrameBytes)
	}
	return w.file.Write(f.At, f.Keyframe, f.Data)
}

// Flush writes what has gathered, in one call. After an error, every call returns that error.
func (w *Writer) Flush() error { return w.file.Flush() }
