package ingress

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/livekit/protocol/livekit"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/ratelimit"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/services/ingress/internal/frame"
	"github.com/meridian-sfu/meridian/services/ingress/internal/pipeline"
	"github.com/meridian-sfu/meridian/sfu/participant"
)

const (
	watchInterval = 250 * time.Millisecond
	// ceilingBurst is for how long a stream may save up bitrate under a ceiling, for keyframes and after a stall.
	ceilingBurst = 5 * time.Second
	// drainNotice is how long an encoder stays on a draining node, so that DNS and load balancers stop leading there.
	drainNotice = 10 * time.Second
	// lastMoment is how long before the end of a drain the last sessions leave.
	lastMoment = 2 * time.Second
)

// enterAndPublish enters the room, opens the input, and publishes it until it, ctx or the session ends. It calls begin and report, but not End.
// The error is io.EOF after the input's orderly end.
func (s *Session) enterAndPublish(ctx context.Context, open func(context.Context) (frame.Input, error)) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(s.ctx, func() { cancel(s.cause()) })()
	p := &publisher{session: s}
	seat, err := s.service.deps.Entrance.Enter(ctx, s.Request(), p)
	if err != nil {
		return err
	}
	p.Member = seat.(participant.Member)
	defer func() {
		p.leaving.Store(true)
		seat.Leave()
	}()
	s.begin()
	return p.publish(ctx, open)
}

// publish is Session.enterAndPublish for a participant that is in its room.
func (p *publisher) publish(ctx context.Context, open func(context.Context) (frame.Input, error)) error {
	s := p.session
	ctx, cancel := context.WithCancelCause(ctx)
	var watching sync.WaitGroup
	defer func() { cancel(nil); watching.Wait() }()
	watching.Go(func() { cancel(p.watch(ctx)) })
	in, err := open(ctx)
	if err != nil {
		return err
	}
	p.file.Store(s.entry.isPull() && !isLive(in))
	s.awaitPredecessors(ctx)
	err = pipeline.Run(ctx, in, p, p.options())
	if errors.Is(err, pipeline.ErrUnpublished) {
		p.Ceiling() // The room's goroutine calls Left before it answers.
	}
	return cmp.Or(s.cause(), err, io.EOF)
}

// awaitPredecessors lets the sessions that this one has replaced on this node free their place for transcoding.
func (s *Session) awaitPredecessors(ctx context.Context) {
	var earlier []*Session
	s.service.mu.Lock()
	for other := range s.service.sessions {
		if other.entry.ID == s.entry.ID && other.cause() != nil && other != s {
			earlier = append(earlier, other)
		}
	}
	s.service.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	for _, other := range earlier {
		select {
		case <-other.ended:
		case <-ctx.Done():
		}
	}
}

// publisher is the participant of a session.
type publisher struct {
	participant.Passive
	participant.Member
	session *Session

	bytes   atomic.Uint64 // published since watch last looked
	media   atomic.Pointer[mediaState]
	leaveAt atomic.Int64 // Unix nanoseconds; 0 unless the node drains
	drained atomic.Int64 // Unix nanoseconds of the last call of Draining
	file    atomic.Bool  // Another node would have to read up to the present first.
	leaving atomic.Bool
}

// Meter implements participant.Member.
func (p *publisher) Meter(in, out uint64) {
	p.bytes.Add(in)
	p.Member.Meter(in, out)
}

// Recorded implements participant.Participant. Whoever creates an ingress answers for its consent.
func (*publisher) Recorded(mesh.ConsentPolicy) bool { return true }

// Draining implements participant.Participant.
func (p *publisher) Draining(deadline time.Time) {
	now, at := time.Now(), deadline.Add(-lastMoment).UnixNano()
	if !p.session.entry.isPull() {
		at = min(at, now.Add(drainNotice).UnixNano())
	} else if !p.file.Load() {
		at = now.UnixNano()
	}
	if p.draining(now) {
		at = min(at, p.leaveAt.Load())
	}
	p.leaveAt.Store(at)
	p.drained.Store(now.UnixNano())
}

// draining is false again after a drain that was cancelled.
func (p *publisher) draining(now time.Time) bool {
	return now.Sub(time.Unix(0, p.drained.Load())) < 1500*time.Millisecond
}

// Left implements participant.Participant.
func (p *publisher) Left(reason int32) {
	if !p.leaving.Load() {
		p.session.left(reason)
	}
}

// Ceiling implements participant.Limited.
func (p *publisher) Ceiling() uint32 {
	if m, ok := p.Member.(participant.Limited); ok {
		return m.Ceiling()
	}
	return 0
}

// watch reports the media until ctx ends, or returns why it may not go on.
func (p *publisher) watch(ctx context.Context) error {
	var kbit uint32
	var budget *ratelimit.Limiter
	var reported *mediaState
	for tick := 0; wait.For(ctx, watchInterval); tick++ {
		now, bytes, second := time.Now(), p.bytes.Swap(0), tick%int(time.Second/watchInterval) == 0
		if bytes > 0 {
			p.session.noteMedia()
		}
		if m := p.media.Load(); m != nil && (second || m != reported) {
			reported = m
			p.session.report(*m)
		}
		if second {
			if ceiling := p.Ceiling(); ceiling != kbit {
				kbit, budget = ceiling, ratelimit.New(ratelimit.PerSecond(int(ceiling)*1100/8, ceilingBurst))
			}
		}
		if budget.Take(int(bytes), now) > 0 { // #nosec G115 -- a quarter of a second
			return fmt.Errorf("%w: the publisher ceiling of the project or the room is %d kbit/s: lower the encoder's bitrate, or ask for a video preset", frame.ErrBitrate, kbit)
		}
		if p.draining(now) && now.UnixNano() >= p.leaveAt.Load() {
			p.session.cancel(endDraining)
		}
	}
	return nil
}

func (p *publisher) options() pipeline.Options {
	s := p.session
	o := optionsOf(s.entry.info)
	o.Codecs, o.Place, o.MaxBitrate = s.service.deps.Room(s.entry.room()).Codecs, s.takeTranscoder, 1000*p.Ceiling()
	o.OnState = func(st pipeline.State) {
		v, a := st.Video, st.Audio
		m := &mediaState{
			Tracks: st.Tracks, Warning: st.Notice,
			Video: streamState{MIMEType: string(v.Codec), Bitrate: v.Bitrate, Width: v.Width, Height: v.Height, FrameRate: v.FrameRate},
			Audio: streamState{MIMEType: string(a.Codec), Bitrate: a.Bitrate, Channels: uint32(a.Channels), SampleRate: uint32(a.SampleRate)}, // #nosec G115 -- small
		}
		if before := p.media.Swap(m); st.Publishing && (before == nil || len(before.Tracks) == 0) { // Even the shortest file has its start.
			s.report(*m)
		}
	}
	return o
}

// takeTranscoder is pipeline.Options.Place.
func (s *Session) takeTranscoder() (release func(), _ error) {
	const passThrough = "send H.264 without B-frames (in OBS, set the tune zerolatency)"
	service := s.service
	if !s.Transcodes() {
		return nil, errors.New("the ingress has enable_transcoding: false: set it to true, or " + passThrough)
	} else if service.deps.Busy() {
		return nil, fmt.Errorf("node %s is too busy to transcode: try again later, or %s", service.self, passThrough)
	}
	select {
	case service.transcoders <- struct{}{}:
		return sync.OnceFunc(func() { <-service.transcoders }), nil
	default:
		return nil, fmt.Errorf("node %s transcodes as many streams as it may: raise recording.composers, or %s", service.self, passThrough)
	}
}

// optionsOf converts the options of a valid ingress.
func optionsOf(info *livekit.IngressInfo) (o pipeline.Options) {
	v, a := info.GetVideo(), info.GetAudio()
	o.Video = pipeline.VideoOptions{
		Name: v.GetName(), Source: mesh.SourceType(v.GetSource()), FrameRate: v.GetOptions().GetFrameRate(), // The sources have the same numbers.
		Transcode: info.GetInputType() == livekit.IngressInput_WHIP_INPUT && info.GetEnableTranscoding(),
		Codec:     map[livekit.VideoCodec]frame.Codec{livekit.VideoCodec_H264_BASELINE: frame.H264, livekit.VideoCodec_VP8: frame.VP8}[v.GetOptions().GetVideoCodec()],
	}
	for _, l := range v.GetOptions().GetLayers() {
		o.Video.Layers = append(o.Video.Layers, pipeline.Layer{Width: l.GetWidth(), Height: l.GetHeight(), Bitrate: l.GetBitrate()})
	}
	if preset, ok := v.GetEncodingOptions().(*livekit.IngressVideoOptions_Preset); ok {
		_ = o.SetVideoPreset(int32(preset.Preset))
	}
	o.Audio = pipeline.AudioOptions{
		Name: a.GetName(), Source: mesh.SourceType(a.GetSource()),
		Bitrate: a.GetOptions().GetBitrate(), Channels: int(a.GetOptions().GetChannels()), DisableDTX: a.GetOptions().GetDisableDtx(),
	}
	if preset, ok := a.GetEncodingOptions().(*livekit.IngressAudioOptions_Preset); ok {
		_ = o.SetAudioPreset(int32(preset.Preset))
	}
	return o
}
