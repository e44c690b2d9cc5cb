package compose

import (
	"cmp"
	"context"
	"io"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/services/recording/compose/ffmpeg"
	"github.com/meridian-sfu/meridian/services/recording/compose/scene"
)

const (
	// liveDelay lets the media of a moment arrive in the storage after its events have.
	liveDelay = 3 * time.Second
	// lookahead is how long before it is needed a source is opened.
	lookahead = 2 * time.Second
	// lateGrace is how long a live stream waits for a source. It is within the cushion of package broadcast.
	lateGrace = 500 * time.Millisecond
	// startTime lets the first sources of a live stream start.
	startTime = time.Second
	// eagerGrace is how far the timeline may be ahead of a source's media, whose recorder waits 700 ms for a lost packet.
	eagerGrace = 1200 * time.Millisecond
	// eagerDecoder is decoderPatience for an eager pass.
	eagerDecoder = 2 * time.Second
	// eagerLead is how far an eager pass gets ahead of its output. It is below streamBacklog.
	eagerLead = 30 * time.Second
)

// pass composes the recording once, from a time to its end, for some of the outputs.
type pass struct {
	*run
	from   time.Duration // whole seconds; with work, a multiple of stretch
	work   *workDir      // nil if the outputs are streams only
	lanes  map[ffmpeg.Codec]*lane
	stills map[int]stills // those of work

	// Owned by run.execute.
	users int    // the outputs that run
	stop  func() // nil until the pass starts

	paced  bool      // a stream is among the outputs, so the pass keeps to the clock
	origin time.Time // when from is due, if paced

	// An eager pass composes each moment as soon as its events and its media have arrived.
	eager      bool
	renditions []*lane      // beside lanes
	taken      atomic.Int64 // the time up to which its output is stored

	painted, mixed atomic.Int64 // times
}

func (r *run) newPass(from time.Duration) *pass {
	p := &pass{run: r, from: from, lanes: map[ffmpeg.Codec]*lane{}}
	p.moveTo(from)
	return p
}

func (p *pass) moveTo(t time.Duration) {
	p.painted.Store(int64(t))
	p.mixed.Store(int64(t))
}

// carries reports whether a stream of these codecs can join the pass.
func (p *pass) carries(codecs []ffmpeg.Codec) bool {
	if p.stop == nil {
		return true
	}
	return p.paced && p.users > 0 && !slices.ContainsFunc(codecs, func(c ffmpeg.Codec) bool { return p.lanes[c] == nil })
}

func (p *pass) lane(codec ffmpeg.Codec) *lane {
	if p.lanes[codec] == nil {
		p.lanes[codec] = p.newLane(codec, p.from)
	}
	return p.lanes[codec]
}

// compose runs until the end of the recording or of ctx. The outputs learn of a failure through their lanes.
func (p *pass) compose(ctx context.Context) {
	g, ctx := errgroup.WithContext(ctx)
	var video, audio []*lane
	lanes := slices.AppendSeq(slices.Clone(p.renditions), maps.Values(p.lanes))
	for _, l := range lanes {
		if err := l.start(ctx, p.run); err != nil {
			g.Go(func() error { return err })
			continue
		}
		g.Go(l.distribute)
		if l.codec.Video() {
			video = append(video, l)
		} else {
			audio = append(audio, l)
		}
	}
	if plan := p.plan.Load(); p.job.Live {
		p.origin = time.Now().Add(max(startTime, p.from+liveDelay-plan.Horizon))
	} else {
		p.origin = time.Now()
	}
	if len(video)+len(p.stills) > 0 {
		g.Go(func() error { return p.paint(ctx, video) })
	} else {
		p.painted.Store(int64(maxLength))
	}
	g.Go(func() error { return p.mix(ctx, audio) })
	err := cmp.Or(g.Wait(), io.EOF)
	for _, l := range lanes {
		l.end(err)
	}
	for _, s := range p.stills {
		s.log.end(err)
	}
}

// reach waits until a time may be composed, and returns the plan, or nil at the end of the recording. A live stream does not wait for
// a timeline that stalls: it goes on with the last scene.
func (p *pass) reach(ctx context.Context, t time.Duration) (*scene.Plan, error) {
	for {
		plan, pause := p.plan.Load(), time.Duration(0)
		switch {
		case plan.Ended && t >= max(plan.Horizon, 1) || t > maxLength:
			return nil, ctx.Err()
		case p.paced:
			pause = time.Until(p.origin.Add(t - p.from))
		case p.eager:
			if !plan.Ended && t >= plan.Horizon || t > time.Duration(p.taken.Load())+eagerLead {
				pause = waitPoll / 2
			}
		case !plan.Ended && t > plan.Horizon-liveDelay:
			pause = waitPoll
		}
		if pause <= 0 {
			return plan, ctx.Err()
		}
		if err := wait.Sleep(ctx, pause); err != nil {
			return nil, err
		}
	}
}

// patience returns how long the sources are waited for at a time.
func (p *pass) patience(t time.Duration) patience {
	if !p.paced || !p.job.Live {
		return patience{eager: p.eager}
	}
	return patience{deadline: p.origin.Add(max(t-p.from, 0) + lateGrace)}
}

// encode hands data to an encoder. If that has failed, its lane ends the pass with the reason.
func encode(ctx context.Context, l *lane, data []byte) error {
	if ctx.Err() != nil { // the sources have stopped, so the data lacks them
		return ctx.Err()
	}
	if err := l.encoder.Write(data); err != nil {
		wait.For(ctx, stopTimeout)
		return &encoderError{l.codec, err}
	}
	return nil
}

func closeInputs(lanes []*lane) {
	for _, l := range lanes {
		l.encoder.CloseInput()
	}
}
