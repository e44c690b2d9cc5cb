package track

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/matroska"
)

// Limits of what a Reader accepts.
const (
	maxBlockBytes = MaxFrameBytes + 1<<10
	maxTime       = 10 * 365 * 24 * time.Hour
)

// Reader reads the first track of a Matroska or WebM file from front to back. It returns each frame as soon as its last
// byte has arrived, so it can follow a file that grows. It is not safe for concurrent use.
type Reader struct {
	file *matroska.Reader
	info Info
	err  error
}

// NewReader reads the header of a file. The error is io.EOF if the file ends within the header, and wraps
// matroska.ErrFormat or ErrCodec if the file cannot be read.
func NewReader(r io.Reader) (*Reader, error) {
	file, err := matroska.NewReader(r, maxBlockBytes)
	if err != nil {
		return nil, endIfTruncated(err)
	}
	info, err := infoOf(file.Tracks[0])
	if err != nil {
		return nil, err
	}
	if file.Duration < maxTime {
		info.Duration = file.Duration
	}
	return &Reader{file: file, info: info}, nil
}

// Info describes the track.
func (r *Reader) Info() Info { return r.info }

// Next returns the next frame, whose data belongs to the caller. The error is io.EOF after the last whole frame, also
// of a file that was cut, and wraps matroska.ErrFormat for a damaged file. After an error, every call returns it.
func (r *Reader) Next() (Frame, error) {
	for r.err == nil {
		switch b, err := r.file.Next(); {
		case err != nil:
			r.err = endIfTruncated(err)
		case b.Track != r.file.Tracks[0].Number:
		case len(b.Frames) != 1:
			r.err = formatError("a block holds several frames")
		case len(b.Frames[0]) > MaxFrameBytes:
			r.err = formatError("a frame has more than %d bytes", MaxFrameBytes)
		case b.At > maxTime:
			r.err = formatError("a frame is more than ten years after the start")
		case len(b.Frames[0]) > 0:
			return Frame{At: max(b.At, 0), Keyframe: b.Keyframe, Data: b.Frames[0]}, nil
		}
	}
	return Frame{}, r.err
}

func infoOf(t matroska.Track) (Info, error) {
	i := Info{CodecPrivate: t.CodecPrivate, Width: t.Width, Height: t.Height}
	for _, c := range codecs {
		tagged := c.formatTag == 0 || len(t.CodecPrivate) >= 2 && binary.LittleEndian.Uint16(t.CodecPrivate) == c.formatTag
		if i.Encrypted = t.CodecID == c.trackID(true); tagged && (i.Encrypted || t.CodecID == c.id) {
			if i.Codec = c.mime; c.audio() {
				i.Channels = t.Channels
			}
			return i, nil
		}
	}
	return Info{}, codecError(t.CodecID)
}

// endIfTruncated takes a cut for the end: a recording has one if its node failed while it wrote.
func endIfTruncated(err error) error {
	if errors.Is(err, matroska.ErrTruncated) {
		return io.EOF
	}
	return err
}

func formatError(format string, args ...any) error {
	return fmt.Errorf("track: %w: %s", matroska.ErrFormat, fmt.Sprintf(format, args...))
}
