package input

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/meridian-sfu/meridian/internal/ratelimit"
	"github.com/meridian-sfu/meridian/services/ingress/internal/frame"
)

const (
	// silenceTimeout is how long a stream may go without a frame, also before its first.
	silenceTimeout = frame.SilenceTimeout
	// probeTime is how long the first frames wait for a second track that may exist.
	probeTime = 2 * time.Second

	maxBitrate    = frame.MaxBitrate
	bitrateBurst  = 3 * time.Second
	maxFrameBytes = 10 << 20
	// frameCost is added to the bytes of each frame, so that the bitrate limit bounds their number too.
	frameCost = 1000
	// The queue is what a file reads ahead. A live stream uses it only while its reader is busy.
	queueFrames = 2048
	queueBytes  = 32 << 20
)

var (
	errClosed        = errors.New("the input was closed")
	errLost          = errors.New("the connection was lost")
	errMalformed     = errors.New("the stream is malformed")
	errFrameTooLarge = fmt.Errorf("%w: a frame has more than %d MiB: lower the bitrate", frame.ErrBitrate, maxFrameBytes>>20)
)

func malformed(what string) error { return fmt.Errorf("%w: %s", errMalformed, what) }

func unsupportedVideo(name string) error {
	return fmt.Errorf("%w: the video is %s: send H.264, H.265, VP8, VP9 or AV1", frame.ErrCodec, name)
}

func unsupportedAudio(name string) error {
	return fmt.Errorf("%w: the audio is %s: send AAC, Opus, MP3 or G.711", frame.ErrCodec, name)
}

// stream is the frame.Input of every protocol. One goroutine demuxes: it declares the tracks and emits their frames into a queue.
// The reader takes them from there, and applies the pace and the timeout.
type stream struct {
	ctx     context.Context
	cancel  context.CancelCauseFunc // ends the demuxer
	closed  chan struct{}
	close   func()
	frames  chan frame.Frame    // closed when the demuxer has returned
	room    *semaphore.Weighted // the bytes that frames may still take
	ready   chan struct{}       // closed when the format is final
	bitrate *ratelimit.Limiter

	// paced is set before the first frame of a file, whose frames then wait for their time.
	paced bool
	pacer pacer // the reader's
	// endless is set if what is paced is live nevertheless.
	endless atomic.Bool
	// divert, if set, takes the frames in place of the queue.
	divert func(frame.Frame) error
	// patience is added to silenceTimeout after the first frame.
	patience atomic.Int64

	mu                   sync.Mutex
	format               frame.Format // guarded by mu, like all below
	wantVideo, wantAudio bool         // the tracks that may exist
	final                bool         // ready is closed
	probe                *time.Timer
}

var _ frame.Input = (*stream)(nil)

func newStream(ctx context.Context) *stream {
	s := &stream{
		frames: make(chan frame.Frame, queueFrames), room: semaphore.NewWeighted(queueBytes), ready: make(chan struct{}), closed: make(chan struct{}),
		bitrate:   ratelimit.New(ratelimit.PerSecond(frame.MaxGrossBitrate/8, bitrateBurst)),
		wantVideo: true, wantAudio: true,
	}
	s.ctx, s.cancel = context.WithCancelCause(ctx)
	s.close = sync.OnceFunc(func() {
		s.cancel(errClosed)
		close(s.closed)
	})
	return s
}

// open runs a demuxer until its format is known. ctx bounds only that wait. The demuxer must return when the stream's own context ends.
func open(ctx context.Context, demux func(*stream) error) (frame.Input, error) {
	s := newStream(context.WithoutCancel(ctx))
	go s.run(demux)
	select {
	case <-s.ready:
		return s, nil
	case <-s.ctx.Done():
	case <-ctx.Done():
		s.Close()
		return nil, context.Cause(ctx)
	case <-time.After(silenceTimeout):
		if len(s.frames) > 0 {
			s.finish()
			return s, nil
		}
		s.cancel(fmt.Errorf("%w: no audio or video arrived within %v: check that the sender has a source", frame.ErrSilent, silenceTimeout))
	}
	select {
	case <-s.ready: // Read tells of the end after the frames.
	default:
		if err := context.Cause(s.ctx); !errors.Is(err, io.EOF) {
			return nil, err
		}
	}
	if len(s.frames) == 0 {
		return nil, fmt.Errorf("%w: the stream ended before its first frame", frame.ErrSilent)
	}
	return s, nil
}

// Live reports whether the source goes on without its reader, unlike a file.
func (s *stream) Live() bool { return !s.paced || s.endless.Load() }

// Format implements frame.Input.
func (s *stream) Format() frame.Format {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.format
}

// Read implements frame.Input. The frames that came before the demuxer's end or error are read first.
func (s *stream) Read() (frame.Frame, error) {
	f, err := s.next()
	if err != nil {
		return f, err
	}
	if s.paced {
		select {
		case <-time.After(s.pacer.until(f, time.Now())):
		case <-s.closed:
		}
		if err := s.count(sizeOf(f) + frameCost); err != nil {
			s.Close()
			return frame.Frame{}, err
		}
	}
	select {
	case <-s.closed:
		return frame.Frame{}, errClosed
	default:
		return f, nil
	}
}

// next takes a frame from the queue. With an error the stream is closed.
func (s *stream) next() (f frame.Frame, err error) {
	patience, ok := silenceTimeout+time.Duration(s.patience.Load()), false
	select {
	case f, ok = <-s.frames:
	case <-s.closed:
	case <-time.After(patience):
		s.cancel(fmt.Errorf("%w: the stream stalled for %v: check the sender and its network", frame.ErrSilent, patience))
	}
	if !ok {
		s.Close()
		return frame.Frame{}, context.Cause(s.ctx)
	}
	s.room.Release(int64(sizeOf(f)))
	return f, nil
}

// skip drops the frames that Read would return within a time, as fast as they come. With an error the stream is closed.
func (s *stream) skip(ctx context.Context, length time.Duration) error {
	defer context.AfterFunc(ctx, s.Close)()
	var pace pacer
	for start, played := time.Now(), time.Duration(0); played < length; {
		f, err := s.next()
		if err != nil {
			return err
		}
		played += max(0, pace.until(f, start.Add(played)))
	}
	return nil
}

// Close implements frame.Input.
func (s *stream) Close() { s.close() }

func (s *stream) run(demux func(*stream) error) {
	err := contain(func() error { return demux(s) })
	s.mu.Lock()
	if s.probe != nil {
		s.probe.Stop()
	}
	s.mu.Unlock()
	s.cancel(ending(err))
	close(s.frames)
}

// ending returns what Read says after a demuxer has returned err. Only nil is an orderly end.
func ending(err error) error {
	switch {
	case err == nil:
		return io.EOF
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), errors.As(err, new(*net.OpError)):
		return errLost
	}
	return err
}

// contain keeps a parser that panics at a stranger's bytes from ending the node.
func contain(parse func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = malformed(fmt.Sprint(p))
		}
	}()
	return parse()
}

// closeWith closes a connection when the stream ends.
func (s *stream) closeWith(c io.Closer) { context.AfterFunc(s.ctx, func() { _ = c.Close() }) }

// expect says which tracks exist, so that the first frame need not wait for the other.
func (s *stream) expect(video, audio bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.wantVideo, s.wantAudio = video, audio
}

// declare adds the track that f describes. One that comes after the format is final is left out.
func (s *stream) declare(f frame.Format) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	have := &s.format
	switch {
	case f.Video != "" && !s.final:
		have.Video = f.Video
	case f.Video != "" && have.Video != "" && have.Video != f.Video:
		return fmt.Errorf("%w: the video changed from %s to %s: start a new stream for that", frame.ErrCodec, have.Video, f.Video)
	case f.Audio != "" && !s.final:
		have.Audio, have.SampleRate, have.Channels, have.AudioConfig = f.Audio, f.SampleRate, f.Channels, bytes.Clone(f.AudioConfig)
	case f.Audio != "" && have.Audio != "" && (have.Audio != f.Audio || f.Audio == frame.AAC && (have.SampleRate != f.SampleRate || have.Channels != f.Channels)):
		return fmt.Errorf("%w: the audio changed from %s (%d Hz, %d channels) to %s (%d Hz, %d channels): start a new stream for that",
			frame.ErrCodec, have.Audio, have.SampleRate, have.Channels, f.Audio, f.SampleRate, f.Channels)
	}
	return nil
}

// count applies the bitrate limit to bytes that have arrived.
func (s *stream) count(n int) error {
	if !s.bitrate.Allow(n, time.Now()) {
		return fmt.Errorf("%w: the stream has more than %d Mbit/s: lower the bitrate, and send a file in real time", frame.ErrBitrate, maxBitrate/1_000_000)
	}
	return nil
}

// emit queues a frame of a declared track, and waits if the queue is full.
func (s *stream) emit(f frame.Frame) error {
	size, format := sizeOf(f), s.Format()
	switch {
	case size > maxFrameBytes:
		return errFrameTooLarge
	case size == 0, f.Audio && format.Audio == "", !f.Audio && format.Video == "":
		return context.Cause(s.ctx)
	case s.divert != nil:
		return s.divert(f)
	case !s.paced: // Its protocol has counted the bytes.
		if err := s.count(frameCost); err != nil {
			return err
		}
	}
	if !s.room.TryAcquire(int64(size)) {
		s.finish()
		if err := s.room.Acquire(s.ctx, int64(size)); err != nil {
			return err
		}
	}
	select {
	case s.frames <- f:
	case <-s.ctx.Done():
		return context.Cause(s.ctx)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.final:
	case (!s.wantVideo || s.format.Video != "") && (!s.wantAudio || s.format.Audio != ""), len(s.frames) == queueFrames:
		s.finishLocked()
	case s.probe == nil:
		s.probe = time.AfterFunc(probeTime, s.finish)
	}
	return nil
}

func sizeOf(f frame.Frame) (size int) {
	for _, unit := range f.Units {
		size += len(unit)
	}
	return size
}

// finish makes the format final.
func (s *stream) finish() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.finishLocked()
}

func (s *stream) finishLocked() {
	if !s.final {
		s.final = true
		close(s.ready)
	}
}
