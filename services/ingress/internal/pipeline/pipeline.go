package pipeline

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/ingress/internal/frame"
	"github.com/meridian-sfu/meridian/sfu/participant"
)

// flushTime is how long ffmpeg may take for its last frames after the input's end.
const flushTime = 3 * time.Second

// pipeline is the state of Run.
type pipeline struct {
	ctx     context.Context
	wg      sync.WaitGroup
	member  participant.Member
	options Options

	requests requests
	outputs  chan output

	epoch    time.Time
	now      time.Duration // since epoch, of the event that is being handled
	timeline timeline
	video    video
	audio    audio
	notices  notices
	told     State
}

// received is the result of one Read.
type received struct {
	frame.Frame
	format frame.Format
	err    error
}

// Run publishes the input until it or ctx ends. It then closes the input and unpublishes the tracks; the member stays in its room.
//
// The error is nil after the input's orderly end, and otherwise the cause of ctx, the input's error, ErrUnpublished, or one that wraps
// frame.ErrCodec, frame.ErrSilent, ffmpeg.ErrMissing, the refusal of Options.Place or of the room, or ffmpeg's own after repeated crashes.
func Run(ctx context.Context, in frame.Input, m participant.Member, options Options) error {
	ctx, cancel := context.WithCancel(ctx)
	p := &pipeline{ctx: ctx, member: m, options: options, requests: make(requests, 8), outputs: make(chan output, 16), epoch: time.Now()}
	p.video.pipeline, p.audio.pipeline = p, p
	p.video.gates = rtpstream.KeyframeGates{JoinGap: keyframeInterval, RepairGap: keyframeInterval}
	if asked, ok := in.(interface{ RequestKeyframe() }); ok {
		p.video.ask = asked.RequestKeyframe
	}
	defer func() {
		cancel()
		in.Close()
		p.unpublish(p.video.track)
		p.unpublish(p.audio.track)
		p.wg.Wait()
		p.video.stop()
	}()
	frames := make(chan received)
	p.wg.Go(func() {
		for r := (received{}); r.err == nil; {
			r.Frame, r.err = in.Read()
			r.format = in.Format()
			select {
			case frames <- r:
			case <-ctx.Done():
				return
			}
		}
	})
	return p.run(frames)
}

func (p *pipeline) run(frames <-chan received) (err error) {
	for ; err == nil; p.tell() {
		select {
		case <-p.ctx.Done():
			return context.Cause(p.ctx)
		case r := <-frames:
			if p.now = time.Since(p.epoch); p.ctx.Err() != nil {
				return context.Cause(p.ctx)
			}
			if errors.Is(r.err, io.EOF) {
				return p.flush()
			}
			err = p.receive(r)
		case o := <-p.outputs:
			p.now = time.Since(p.epoch)
			err = p.converted(o)
		case why := <-p.requests:
			p.now = time.Since(p.epoch)
			p.video.request(why)
		}
	}
	return err
}

func (p *pipeline) receive(r received) error {
	if r.err != nil {
		return r.err
	}
	if (r.PTS - r.DTS).Abs() > maxSkew {
		r.PTS = r.DTS
	}
	offset, jump := p.timeline.place(r.Audio, r.DTS, p.now)
	if jump != 0 {
		p.notice("the timestamps jumped by %+.0f s", jump.Seconds())
	}
	if drift := p.timeline.drift(); drift != 0 {
		p.notice("the timestamps drift by %+.0f%% from real time: the encoder or its network may be overloaded", math.Round(100*drift))
	}
	if slip := p.timeline.slip; (slip.target - slip.value).Abs() > slipTolerance/2 {
		p.notice("the timestamps of audio and video drift apart, and are corrected by their arrival")
	}
	r.PTS, r.DTS = r.PTS+offset, r.DTS+offset
	if r.Audio {
		return p.audio.write(r.format, r.Frame)
	}
	return p.video.write(r.format.Video, r.Frame)
}

func (p *pipeline) converted(o output) error {
	if o.err == nil {
		o.from.unanswered, o.from.answered = 0, true
	}
	switch o.from {
	case p.video.converter:
		return p.video.converted(o)
	case p.audio.converter:
		return p.audio.converted(o)
	}
	return nil
}

// flush publishes what ffmpeg still has.
func (p *pipeline) flush() error {
	if p.video.track == nil && p.audio.track == nil {
		return fmt.Errorf("%w: the stream ended before its first keyframe", frame.ErrSilent)
	}
	p.video.converter.finish()
	p.audio.converter.finish()
	limit := time.After(flushTime)
	for p.video.converter != nil || p.audio.converter != nil {
		select {
		case <-p.ctx.Done():
			return context.Cause(p.ctx)
		case <-limit:
			return nil
		case o := <-p.outputs:
			if err := p.converted(o); err != nil {
				return err
			}
		}
	}
	return nil
}

func (p *pipeline) notice(format string, args ...any) { p.notices.add(p.now, format, args...) }

// tell reports the state if it has changed.
func (p *pipeline) tell() {
	s := State{Video: p.video.state(), Audio: p.audio.state(), Notice: p.notices.text(p.now)}
	for _, t := range []*track{p.video.track, p.audio.track} {
		if t != nil {
			s.Publishing, s.Tracks = true, append(s.Tracks, t.source)
		}
	}
	was := p.told
	if s.Video == was.Video && s.Audio == was.Audio && s.Notice == was.Notice && slices.EqualFunc(s.Tracks, was.Tracks, func(a, b mesh.Source) bool { return a.ID == b.ID }) {
		return
	}
	if p.told = s; p.options.OnState != nil {
		p.options.OnState(s)
	}
}
