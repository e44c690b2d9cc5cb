package ffmpeg

import (
	"context"

	"github.com/meridian-sfu/meridian/internal/ffmpeg"
)

// ErrMissing reports that there is no usable ffmpeg.
var ErrMissing = ffmpeg.ErrMissing

// Available reports whether a usable ffmpeg is on PATH. The error wraps ErrMissing.
func Available() error { return ffmpeg.Available() }

// AvailableWithMP3 is Available for an ffmpeg that also has to encode MP3.
func AvailableWithMP3() error { return ffmpeg.AvailableWithMP3() }

// process is a running ffmpeg, of which decoders and encoders export only the end.
type process struct{ run *ffmpeg.Process }

func start(ctx context.Context, third ffmpeg.Use, args ...[]string) (*process, error) {
	p, err := ffmpeg.Start(ctx, third, args...)
	if err != nil {
		return nil, err
	}
	return &process{p}, nil
}

// CloseInput says that no more input comes. ffmpeg puts out the rest, and ends.
func (p *process) CloseInput() { p.run.CloseInput() }

// Close ends ffmpeg at once, and waits for that.
func (p *process) Close() { p.run.Close() }
