package pipeline

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/ffmpeg"
	"github.com/meridian-sfu/meridian/internal/media/matroska"
)

const (
	maxHeldFrames = 2000
	maxHeldBytes  = 32 << 20
	maxWait       = 3 * time.Second // of a frame for ffmpeg

	// An ffmpeg hangs if it has put out nothing for this long and this many frames.
	hungAfter  = 15 * time.Second
	hungFrames = 100

	maxCrashes  = 5               // of one track, within crashWindow
	crashWindow = 2 * time.Minute // longer than that many hangs
)

// maxOutputs is the number of pipes that ffmpeg can write.
var maxOutputs = map[bool]int{false: MaxLayers, true: 1}[runtime.GOOS == "windows"]

var errHung = errors.New("ffmpeg has stopped putting out frames")

// job is what an ffmpeg does.
type job struct {
	header  matroska.Header
	args    []string
	outputs int
	// read passes on one output until it ends. It may read all outputs in step, and return nil for the others.
	read func(outputs []*bufio.Reader, i int, emit func(output)) error
}

// block is a frame for ffmpeg.
type block struct {
	stamp time.Duration
	key   bool
	data  []byte
}

// output is a frame from ffmpeg, or at last the reason for its end: io.EOF after finish.
type output struct {
	from  *converter
	layer int
	stamp time.Duration
	data  []byte
	level uint8
	err   error
}

// converter is a running ffmpeg, for which Run's goroutine never waits.
type converter struct {
	blocks chan block
	stop   context.CancelCauseFunc

	waiting      []waitingBlock // in blocks, after those that have left it
	waitingBytes int
	answered     bool          // it has had an output
	unanswered   int           // blocks since the latest output
	askedAt      time.Duration // when the first of them was written
}

type waitingBlock struct {
	since time.Duration
	bytes int
}

// convert starts an ffmpeg. Its frames and its end arrive in p.outputs.
func (p *pipeline) convert(j job) *converter {
	ctx, stop := context.WithCancelCause(p.ctx)
	c := &converter{blocks: make(chan block, 2*maxHeldFrames), stop: stop}
	emit := func(o output) {
		o.from = c
		select {
		case p.outputs <- o:
		case <-p.ctx.Done():
		}
	}
	p.wg.Go(func() {
		defer stop(nil)
		emit(output{err: cmp.Or(c.run(ctx, j, emit), io.EOF)})
	})
	return c
}

func (c *converter) run(ctx context.Context, j job, emit func(output)) error {
	if err := ffmpeg.Available(); err != nil {
		return err
	}
	// Damaged frames are no reason to fail, and the header says all about the input.
	process, err := ffmpeg.StartWithOutputs(ctx, j.outputs, ffmpeg.Words("-copyts -max_error_rate 1 -dts_error_threshold 1e9 -nofind_stream_info"), j.args)
	if err != nil {
		return err
	}
	process.Yield()
	ctx, cancel := context.WithCancel(ctx)
	var writer, readers sync.WaitGroup
	writer.Go(func() {
		defer process.CloseInput()
		file := matroska.NewWriter(process.In, j.header)
		for file.Flush() == nil {
			select {
			case b, ok := <-c.blocks:
				if !ok {
					return
				}
				_ = file.Write(b.stamp, b.key, b.data) // Flush returns its error too.
			case <-ctx.Done():
				return
			}
		}
	})
	var outputs []*bufio.Reader
	for _, pipe := range process.Outputs {
		outputs = append(outputs, bufio.NewReader(pipe))
	}
	for i := range outputs {
		readers.Go(func() {
			if err := j.read(outputs, i, emit); err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
				c.stop(err)
			}
		})
	}
	readers.Wait()
	if err = process.Wait(); ctx.Err() != nil {
		err = fmt.Errorf("%w: %s", context.Cause(ctx), process.Stderr.String())
	}
	cancel()
	process.Close()
	writer.Wait()
	return err
}

// write queues a block. The caller checks behind first.
func (c *converter) write(b block, now time.Duration) {
	select {
	case c.blocks <- b:
		c.waiting, c.waitingBytes = append(c.waiting, waitingBlock{now, len(b.data)}), c.waitingBytes+len(b.data)
	default:
	}
	if c.unanswered++; c.unanswered == 1 {
		c.askedAt = now
	}
	if c.unanswered > hungFrames && now-c.askedAt > hungAfter {
		c.stop(errHung)
	}
}

// behind reports whether too much waits for ffmpeg, and then drops all of it.
func (c *converter) behind(now time.Duration) bool {
	for len(c.waiting) > len(c.blocks) {
		c.waiting, c.waitingBytes = c.waiting[1:], c.waitingBytes-c.waiting[0].bytes
	}
	if len(c.waiting) == 0 || now-c.waiting[0].since <= maxWait && c.waitingBytes <= maxHeldBytes && len(c.waiting) <= maxHeldFrames {
		return false
	}
	for {
		select {
		case <-c.blocks:
		default:
			return true
		}
	}
}

// finish lets ffmpeg put out the rest, and end. Nothing may be written afterwards.
func (c *converter) finish() {
	if c != nil {
		close(c.blocks)
	}
}

// kill ends ffmpeg without waiting. Some of its output may still arrive.
func (c *converter) kill() {
	if c != nil {
		c.stop(nil)
	}
}

// crashes has the times at which the ffmpeg of a track ended unasked.
type crashes []time.Duration

// add returns an error if another start is of no use.
func (c *crashes) add(now time.Duration, err error) error {
	if errors.Is(err, ffmpeg.ErrMissing) {
		return err
	}
	if *c = append(slices.DeleteFunc(*c, func(at time.Duration) bool { return now-at > crashWindow }), now); len(*c) >= maxCrashes {
		return fmt.Errorf("ffmpeg ended %d times within two minutes: %w", len(*c), err)
	}
	return nil
}

// framed returns the arguments of an output that readFrames reads. Containers hold a frame back until the next one, or lack some codecs.
func framed(output int) []string {
	return ffmpeg.Words("-f tee [f=framecrc:flush_packets=1]%s|[f=data:flush_packets=1]%[1]s", ffmpeg.Output(output))
}

// readFrames reads frames, each of which follows a line "stream, DTS, PTS, duration, size, checksum". Times count in 1/rate seconds.
func readFrames(r *bufio.Reader, rate int64, each func(output) error) error {
	for {
		line, err := r.ReadSlice('\n')
		if err != nil {
			return err
		}
		if line[0] == '#' {
			continue
		}
		fields := append(strings.Fields(strings.ReplaceAll(string(line), ",", " ")), "", "", "", "", "")
		pts, badTime := strconv.ParseInt(fields[2], 10, 64)
		size, badSize := strconv.Atoi(fields[4])
		if badTime != nil || badSize != nil || size < 0 || size > maxHeldBytes {
			return fmt.Errorf("ffmpeg put out %.60q in place of a frame", line)
		}
		o := output{stamp: time.Duration(pts/rate)*time.Second + time.Duration(pts%rate*int64(time.Second)/rate), data: make([]byte, size)}
		if _, err := io.ReadFull(r, o.data); err != nil {
			return err
		}
		if err := each(o); err != nil {
			return err
		}
	}
}
