package ingress

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/livekit/protocol/livekit"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/services/ingress/internal/frame"
	"github.com/meridian-sfu/meridian/services/ingress/internal/rtpinput"
	"github.com/meridian-sfu/meridian/sfu/participant"
)

// Receiver is the session of a WHIP encoder, whose tracks the node receives as those of any WebRTC client. They pass through, or, if the
// session transcodes, are withheld from the room and go through the pipeline.
type Receiver struct {
	session *Session
	monitor *rtpinput.Monitor
	input   *rtpinput.Input // nil unless the session transcodes

	mu      sync.Mutex
	sources []mesh.Source // guarded by mu; video first
}

// NoteRefusal shows in the state why a WHIP encoder was refused before [Service.Open].
func (s *Service) NoteRefusal(key string, err error) {
	s.metrics.refused(err)
	if e := s.store.withKey(key); e != nil && e.info.GetInputType() == livekit.IngressInput_WHIP_INPUT {
		s.noteRefusal(e, err)
	}
}

// NewReceiver returns the receiver of a session. The caller calls [Receiver.Start] or [Session.End].
func NewReceiver(s *Session) *Receiver {
	r := &Receiver{session: s, monitor: rtpinput.NewMonitor(time.Now())}
	if s.Transcodes() {
		r.input = rtpinput.New()
	}
	return r
}

// Track returns the name and the type of the video or audio track.
func (r *Receiver) Track(kind mesh.MediaKind) (name string, t mesh.SourceType) {
	o := optionsOf(r.session.entry.info)
	if kind == mesh.Audio {
		return cmp.Or(o.Audio.Name, "audio"), o.Audio.Source
	}
	return cmp.Or(o.Video.Name, "video"), o.Video.Source
}

// Received takes a source that was negotiated, or a newer description of it. It does not block.
func (r *Receiver) Received(source mesh.Source, media *rtpstream.Source) {
	source.Encodings = slices.Clone(source.Encodings)
	r.mu.Lock()
	i := slices.IndexFunc(r.sources, func(o mesh.Source) bool { return o.ID == source.ID })
	switch {
	case i >= 0:
		r.sources[i] = source
	case source.Kind == mesh.Video:
		r.sources = slices.Insert(r.sources, 0, source)
	default:
		r.sources = append(r.sources, source)
	}
	r.mu.Unlock()
	if i >= 0 {
		return
	}
	if r.monitor.Add(media); r.input != nil {
		r.input.Add(media, int(channelsOf(&source)))
	}
}

// Left ends the session, because its participant has left for a number of LiveKit's DisconnectReason. It does not block.
func (r *Receiver) Left(reason int32) { r.session.left(reason) }

// Start begins the session of a participant that is in its room. When the session ends, the participant leaves.
func (r *Receiver) Start(m participant.Member) {
	s := r.session
	s.begin()
	go func() {
		var watching sync.WaitGroup
		watching.Go(func() { s.cancel(r.watch()) })
		if r.input != nil {
			p := &publisher{session: s, Member: m}
			s.cancel(p.publish(s.ctx, func(context.Context) (frame.Input, error) { return r.input, nil }))
		}
		watching.Wait()
		r.monitor.Close()
		m.Leave()
		s.End(nil)
	}()
}

// watch applies the limits of an input, and reports media that passes through. It returns why the session ends.
func (r *Receiver) watch() error {
	s := r.session
	var reportAt time.Time
	for wait.For(s.ctx, watchInterval) {
		now := time.Now()
		got, err := r.monitor.Measure(now)
		if err != nil {
			return err
		}
		if got.Heard {
			s.noteMedia()
		}
		if r.input == nil && (got.Video.Arrives || got.Audio.Arrives) && !now.Before(reportAt) {
			reportAt = now.Add(time.Second)
			s.report(r.media(got))
		}
	}
	return s.cause()
}

func (r *Receiver) media(got rtpinput.Measurement) (m mediaState) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, source := range r.sources {
		switch v, a := got.Video, got.Audio; {
		case source.Kind == mesh.Audio && a.Arrives:
			m.Audio = streamState{MIMEType: source.MIMEType, Bitrate: a.Bitrate, Channels: channelsOf(&source), SampleRate: source.ClockRate}
		case source.Kind == mesh.Video && v.Arrives:
			m.Video = streamState{MIMEType: source.MIMEType, Bitrate: v.Bitrate, Width: v.Size.Width, Height: v.Size.Height, FrameRate: v.FrameRate}
			if source.Width, source.Height = v.Size.Width, v.Size.Height; len(source.Encodings) == 1 {
				source.Encodings = []mesh.Encoding{{Width: source.Width, Height: source.Height}}
			}
		default:
			continue
		}
		m.Tracks = append(m.Tracks, source)
	}
	if got.Video.OverCeiling {
		m.Warning = "video above the publisher ceiling of the project or the room is dropped: lower the encoder's bitrate"
	}
	return m
}

// channelsOf returns two for Opus, any packet of which may be stereo (RFC 7587 §7).
func channelsOf(source *mesh.Source) uint32 {
	if strings.EqualFold(source.MIMEType, string(frame.Opus)) {
		return 2
	}
	return 1
}
