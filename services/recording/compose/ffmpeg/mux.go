package ffmpeg

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/meridian-sfu/meridian/internal/ffmpeg"
)

// Input is a stream for Mux.
type Input struct {
	Format string // "mpegts", "matroska", "ivf" or "mp3"
	Write  func(ctx context.Context, w io.Writer) error
}

// Mux copies one or two inputs into a file of the format "mp4", "webm", "ogg" or "mp3", with an index and a duration. The first lead of the
// inputs is decoded and not played.
func Mux(ctx context.Context, file, format string, lead time.Duration, inputs ...Input) error {
	var args, maps []string
	for i, in := range inputs {
		args, maps = append(args, ffmpeg.Input(in.Format, 3*i)...), append(maps, ffmpeg.Words("-map %d", i)...)
	}
	options := ffmpeg.Words("-c copy -output_ts_offset %dus -max_interleave_delta 0 -f %s", -lead.Microseconds(), format)
	switch format {
	case "mp4":
		options = append(options, ffmpeg.Words("-movflags +faststart -strict experimental")...) // for Opus
	case "webm":
		options = append(options, ffmpeg.Words("-cues_to_front 1")...)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	p, err := start(ctx, ffmpeg.SecondInput, args, maps, options, []string{"-y", "file:" + file})
	if err != nil {
		return err
	}
	defer p.Close()
	var wg sync.WaitGroup
	for i, pipe := range []*os.File{p.run.In, p.run.Third}[:len(inputs)] {
		wg.Go(func() {
			w := bufio.NewWriterSize(pipe, 64<<10)
			if err := cmp.Or(inputs[i].Write(ctx, w), w.Flush()); err != nil && !errors.Is(err, syscall.EPIPE) {
				cancel(err)
			}
			_ = pipe.Close()
		})
	}
	err = p.run.Wait()
	err = cmp.Or(context.Cause(ctx), err)
	cancel(nil)
	wg.Wait()
	if message := p.run.Stderr.String(); err == nil && message != "" { // ffmpeg 5.1 exits with 0 after some errors of writing
		return errors.New("ffmpeg: " + message)
	}
	return err
}
