package input

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/ingress/internal/frame"
	"github.com/meridian-sfu/meridian/internal/ratelimit"
	"github.com/meridian-sfu/meridian/internal/wait"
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
	frameCost   = 1000
	queueFrames = 512
	// maxPause is the longest gap in the times of a file that is waited for. A longer one, in either direction, is a jump.
	maxPause = 5 * time.Second
)

var (
	errClosed        = errors.New("the input was closed")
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

// stream is the frame.Input of every protocol. A demuxer declares its tracks and emits their frames, and stream applies the limits.
// Video and audio may each come from a goroutine of their own.
type stream struct {
	ctx     context.Context
	cancel  context.CancelCauseFunc
	frames  chan frame.Frame // closed when the demuxer has returned
	ready   chan struct{}    // closed when the format is final
	bitrate *ratelimit.Limiter

	mu                   sync.Mutex
	format               frame.Format // guarded by mu, like all below
	wantVideo, wantAudio bool         // the tracks that may exist
	began, final         bool         // a frame was emitted; ready is closed
	patience             time.Duration
	silence, probe       *time.Timer
	paced                bool
	origin               time.Time     // when DTS 0 is due, if paced
	latest               time.Duration // the highest DTS since origin was set
}

var _ frame.Input = (*stream)(nil)

// open runs a demuxer until its format is known. ctx bounds only that wait. The demuxer must return when the stream's own context ends.
func open(ctx context.Context, demux func(*stream) error) (frame.Input, error) {
	s := &stream{
		frames: make(chan frame.Frame, queueFrames), ready: make(chan struct{}), wantVideo: true, wantAudio: true, patience: silenceTimeout,
		bitrate: ratelimit.New(ratelimit.PerSecond(maxBitrate/8, bitrateBurst)),
	}
	s.ctx, s.cancel = context.WithCancelCause(context.WithoutCancel(ctx))
	s.silence = time.AfterFunc(silenceTimeout, s.silent)
	go s.run(demux)
	select {
	case <-s.ready:
		return s, nil
	case <-ctx.Done():
		s.Close()
		return nil, context.Cause(ctx)
	case <-s.ctx.Done():
	}
	err := context.Cause(s.ctx)
	if !errors.Is(err, io.EOF) {
		return nil, err
	}
	if len(s.frames) == 0 {
		return nil, fmt.Errorf("%w: the stream ended before its first frame", frame.ErrSilent)
	}
	return s, nil
}

// Format implements frame.Input.
func (s *stream) Format() frame.Format {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.format
}

// Read implements frame.Input. Only an orderly end waits for the frames in the queue.
func (s *stream) Read() (frame.Frame, error) {
	if s.ctx.Err() == nil {
		select {
		case f, ok := <-s.frames:
			if ok {
				return f, nil
			}
		case <-s.ctx.Done():
		}
	}
	err := context.Cause(s.ctx)
	if errors.Is(err, io.EOF) {
		if f, ok := <-s.frames; ok {
			return f, nil
		}
	}
	return frame.Frame{}, err
}

// Close implements frame.Input.
func (s *stream) Close() { s.cancel(errClosed) }

func (s *stream) run(demux func(*stream) error) {
	err := contain(func() error { return demux(s) })
	s.mu.Lock()
	s.silence.Stop()
	if s.probe != nil {
		s.probe.Stop()
	}
	s.mu.Unlock()
	switch {
	case err == nil:
		err = io.EOF
	case errors.Is(err, io.EOF): // Only the demuxer knows whether an end is orderly.
		err = errors.New("the connection was lost")
	}
	s.cancel(err)
	close(s.frames)
}

// contain keeps a parser that panics at a stranger's bytes from ending the node.
func contain(parse func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = panicError{p}
		}
	}()
	return parse()
}

type panicError struct{ value any }

func (e panicError) Error() string { return fmt.Sprintf("%v: %v", errMalformed, e.value) }

func (s *stream) silent() {
	s.mu.Lock()
	began, patience := s.began, s.patience
	s.mu.Unlock()
	if began {
		s.cancel(fmt.Errorf("%w: the stream stalled for %v: check the sender and its network", frame.ErrSilent, patience))
	} else {
		s.cancel(fmt.Errorf("%w: no audio or video arrived within %v: check that the sender has a source", frame.ErrSilent, patience))
	}
}

// closeWith closes a connection when the stream ends.
func (s *stream) closeWith(c io.Closer) { context.AfterFunc(s.ctx, func() { _ = c.Close() }) }

// pace makes emit wait for the time of each frame, and allows longer silences.
func (s *stream) pace(extra time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.paced, s.patience = true, max(s.patience, silenceTimeout+extra)
	s.silence.Reset(s.patience)
}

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

// emit queues a frame of a declared track. A live protocol counts its bytes as they arrive, and a paced one's are counted here.
func (s *stream) emit(f frame.Frame) error {
	size := 0
	for _, unit := range f.Units {
		size += len(unit)
	}
	if size > maxFrameBytes {
		return errFrameTooLarge
	}
	s.mu.Lock()
	known, paced := f.Audio && s.format.Audio != "" || !f.Audio && s.format.Video != "", s.paced
	var pause time.Duration
	if known && paced {
		pause = s.untilDueLocked(f.DTS, time.Now())
	}
	s.mu.Unlock()
	if !known || size == 0 {
		return nil
	}
	if !paced {
		size = 0
	} else if err := wait.Sleep(s.ctx, pause); err != nil {
		return err
	}
	if err := s.count(size + frameCost); err != nil {
		return err
	}
	s.arrived()
	select {
	case s.frames <- f:
		return nil
	case <-s.ctx.Done():
		return context.Cause(s.ctx)
	}
}

func (s *stream) untilDueLocked(dts time.Duration, now time.Time) time.Duration {
	switch due := s.origin.Add(dts); {
	case s.origin.IsZero(), (dts - s.latest).Abs() > maxPause:
		s.origin, s.latest = now.Add(-dts), dts
	case dts > s.latest && now.Sub(due) > time.Second: // After a stall the stream goes on from here, and does not catch up in a burst.
		s.origin = now.Add(-dts)
	}
	s.latest = max(s.latest, dts)
	return min(s.origin.Add(dts).Sub(now), maxPause)
}

// arrived notes a frame, and makes the format final when no other track is to be expected.
func (s *stream) arrived() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.began = true
	s.silence.Reset(s.patience)
	switch {
	case s.final:
	case (!s.wantVideo || s.format.Video != "") && (!s.wantAudio || s.format.Audio != ""), len(s.frames) >= queueFrames-1:
		s.finishLocked()
	case s.probe == nil:
		s.probe = time.AfterFunc(probeTime, func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.finishLocked()
		})
	}
}

func (s *stream) finishLocked() {
	if !s.final {
		s.final = true
		close(s.ready)
	}
}

// ticks converts a time in units of 1/rate seconds.
func ticks(n, rate int64) time.Duration {
	return time.Duration(n/rate)*time.Second + time.Duration(n%rate)*time.Second/time.Duration(rate)
}

// unwrapper extends a counter that wraps, by taking the value that is nearest to the one before.
type unwrapper struct {
	last  int64
	began bool
}

func (u *unwrapper) unwrap(value int64, bits int) int64 {
	if u.began {
		value = u.last + (value-u.last)<<(64-bits)>>(64-bits)
	}
	u.last, u.began = value, true
	return value
}
