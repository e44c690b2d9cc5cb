package ingress

import (
	"context"
	"errors"
	"io"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/livekit/protocol/livekit"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/participant"
)

const (
	// figuresInterval is how often a state is sent to all nodes if only its bitrates and frame rate have changed.
	figuresInterval = 10 * time.Second
	// successorTimeout is how long a participant that was replaced in its room waits to learn whether that was by its own ingress.
	successorTimeout = time.Second
	// noteTime is how long a state names a refused second encoder. OBS waits longer and longer between its attempts.
	noteTime = 5 * time.Minute
)

var errIdentityTaken = errors.New("another participant has joined the room with this identity: give the ingress an identity of its own")

// Session is one connection of an encoder, or one node's pull of a URL. After [Service.Open], the caller brings
// [Session.Request] into its room and starts a [Receiver], or calls [Session.End].
type Session struct {
	service  *Service
	entry    *entry
	id       string // the resource ID
	protocol string
	addr     netip.Addr

	ctx      context.Context //nolint:containedctx // Its cause says why the session has to end.
	cancel   context.CancelCauseFunc
	heard    atomic.Int64  // Unix nanoseconds of the latest media
	replaced chan struct{} // closed when another session has the ingress
	ended    chan struct{}
	end      sync.Once

	state     *state    // guarded by Service.mu; nil unless the ingress is this session's
	contested time.Time // guarded by Service.mu; when a second encoder was last refused
	lost      time.Time // guarded by Service.mu; since when a pull has not published, or zero
}

// mediaState is what a session receives and publishes.
type mediaState struct {
	Video, Audio streamState
	Tracks       []mesh.Source // The session is publishing once it has one.
	Warning      string        // a problem that does not end the session
}

// streamState describes the video or the audio of an input. MIMEType is empty if there is none.
type streamState struct {
	MIMEType             string
	Bitrate              uint32 // bits per second
	Width, Height        uint32
	FrameRate            float64
	Channels, SampleRate uint32
}

// newSessionLocked returns a session that has been cancelled already if the service has stopped.
func (s *Service) newSessionLocked(e *entry, protocol string, addr netip.Addr) *Session {
	prefix := [...]string{"RT_", "WH_", "UL_"}[min(max(e.info.GetInputType(), 0), 2)]
	session := &Session{service: s, entry: e, id: mesh.NewID(prefix), protocol: protocol, addr: addr, replaced: make(chan struct{}), ended: make(chan struct{})}
	session.ctx, session.cancel = context.WithCancelCause(context.Background())
	if s.sessions[session] = struct{}{}; s.stopped {
		session.cancel(endDraining)
	}
	return session
}

// Request returns who the session is in which room.
func (s *Session) Request() participant.Request {
	r := s.entry.request(s.protocol, s.addr)
	r.Attributes["ingress.resourceID"] = s.id
	return r
}

func (e *entry) request(protocol string, addr netip.Addr) participant.Request {
	return participant.Request{
		Room: e.room(), Identity: mesh.Identity(e.info.GetParticipantIdentity()), Kind: "ingress",
		Name: e.info.GetParticipantName(), Metadata: e.info.GetParticipantMetadata(), Attributes: map[string]string{mesh.IngressAttribute: e.ID},
		Permission: mesh.Permission{CanPublish: true, CanUpdateMetadata: true}, Protocol: protocol, RemoteAddr: addr,
	}
}

// Transcodes reports whether the ingress allows transcoding. That of WHIP does only on request.
func (s *Session) Transcodes() bool { return !forbidsTranscoding(s.entry.info) }

// cause returns why the session has to end, or nil.
func (s *Session) cause() error { return context.Cause(s.ctx) }

// begin makes the ingress this session's, and ends an earlier one on any node. Call it when the participant is in its room, so that an encoder
// which is refused there displaces nobody.
func (s *Session) begin() {
	s.service.mu.Lock()
	defer s.service.mu.Unlock()
	s.beginLocked()
}

func (s *Session) beginLocked() {
	if s.state != nil || s.ctx.Err() != nil {
		return
	}
	s.state = &state{
		ID: s.entry.ID, Running: true, Successor: s.service.runningLocked(s.entry.ID) != nil,
		Shown: &livekit.IngressState{Status: statusBuffering, ResourceId: s.id, StartedAt: time.Now().UnixNano()},
	}
	s.heard.Store(time.Now().Add(startsWithin).UnixNano())
	s.putLocked()
	s.service.log.Info("ingress connected", "ingress", s.entry.ID, "room", s.entry.room(), "protocol", s.protocol)
}

// noteMedia notes that media has arrived. Call it at least twice a second while it does. It takes no lock.
func (s *Session) noteMedia() { s.heard.Store(time.Now().UnixNano()) }

// report shows the media in the state. Call it about every second.
func (s *Session) report(m mediaState) {
	room := s.service.deps.Room(s.entry.room())
	s.service.mu.Lock()
	defer s.service.mu.Unlock()
	if s.state == nil {
		return
	}
	if !s.lost.IsZero() && len(m.Tracks) > 0 {
		s.service.log.Info("ingress source is back", "ingress", s.entry.ID, "room", s.entry.room(), "protocol", s.protocol, "after", time.Since(s.lost).Round(time.Second))
		s.lost = time.Time{}
	}
	before := s.state.Shown
	shown := &livekit.IngressState{
		Status: statusBuffering, Error: m.Warning, RoomId: string(room.ID), ResourceId: s.id, StartedAt: before.GetStartedAt(), UpdatedAt: before.GetUpdatedAt(),
	}
	if time.Since(s.contested) < noteTime {
		shown.Error = describe(errKeyInUse)
	}
	if v := m.Video; v.MIMEType != "" {
		shown.Video = &livekit.InputVideoState{MimeType: v.MIMEType, AverageBitrate: v.Bitrate, Width: v.Width, Height: v.Height, Framerate: v.FrameRate}
	}
	if a := m.Audio; a.MIMEType != "" {
		shown.Audio = &livekit.InputAudioState{MimeType: a.MIMEType, AverageBitrate: a.Bitrate, Channels: a.Channels, SampleRate: a.SampleRate}
	}
	for i := range m.Tracks {
		shown.Status, shown.Tracks = statusPublishing, append(shown.Tracks, trackInfo(&m.Tracks[i]))
	}
	if before.GetStatus() == statusPublishing { // A track that is published anew is no new start.
		shown.Status = statusPublishing
	}
	if !proto.Equal(withoutFigures(before), withoutFigures(shown)) || time.Since(time.Unix(0, before.GetUpdatedAt())) >= figuresInterval {
		s.state.Shown = shown
		s.putLocked()
	}
}

// left ends the session because its participant has left the room, for a number of LiveKit's DisconnectReason. It does not block.
func (s *Session) left(reason int32) { s.cancel(leftFor(reason)) }

func leftFor(reason int32) error {
	switch r := livekit.DisconnectReason(reason); r {
	case livekit.DisconnectReason_CLIENT_INITIATED:
		return io.EOF
	case livekit.DisconnectReason_DUPLICATE_IDENTITY:
		return errIdentityTaken
	case livekit.DisconnectReason_PARTICIPANT_REMOVED:
		return endRemoved
	case livekit.DisconnectReason_ROOM_DELETED, livekit.DisconnectReason_ROOM_CLOSED:
		return endRoom
	case livekit.DisconnectReason_SERVER_SHUTDOWN, livekit.DisconnectReason_MIGRATION:
		return endDraining
	case livekit.DisconnectReason_CONNECTION_TIMEOUT, livekit.DisconnectReason_MEDIA_FAILURE:
		return errors.New("the connection was lost")
	default:
		return errors.New("the participant has lost its place in the room: " + r.String())
	}
}

// End ends the session, and shows the cause in the state. That is its own if it has one, and else err, which is nil or io.EOF after an orderly
// end. It may wait a second. Later calls do nothing.
func (s *Session) End(err error) {
	s.end.Do(func() {
		if err == nil {
			err = io.EOF
		}
		s.cancel(err)
		s.finish(s.cause())
	})
}

func (s *Session) finish(cause error) {
	service := s.service
	defer close(s.ended)
	if errors.Is(cause, errIdentityTaken) {
		select {
		case <-s.replaced:
			cause = endReplaced
		case <-time.After(successorTimeout):
		}
	}
	status, text := statusError, describe(cause)
	if _, ok := errors.AsType[orderly](cause); ok {
		status = statusInactive
	} else if errors.Is(cause, io.EOF) {
		status, text = statusInactive, ""
	}
	service.mu.Lock()
	delete(service.sessions, s)
	began := s.state != nil
	if began {
		s.state.stop(status, text)
		if s.state.Over = s.entry.isPull() && !errors.Is(cause, endDraining); s.state.Over && status == statusInactive {
			s.state.Shown.Status = statusComplete
		}
		s.putLocked()
		s.state = nil
	}
	service.mu.Unlock()
	if !began && status == statusError && !s.entry.isPull() {
		service.noteRefusal(s.entry, cause)
	}
	service.metrics.ended(status == statusError)
	service.log.Info("ingress ended", "ingress", s.entry.ID, "room", s.entry.room(), "protocol", s.protocol, "cause", text)
}

func (s *Session) putLocked() {
	s.state.Shown.UpdatedAt = time.Now().UnixNano()
	s.service.putLocked(s.entry, s.state.clone())
}

// yieldLocked leaves the ingress, with its state and its webhooks, to another session.
func (s *Session) yieldLocked() {
	s.state = nil
	s.cancel(endReplaced)
	close(s.replaced)
}

// withoutFigures returns a copy in which the figures only say whether they are known.
func withoutFigures(shown *livekit.IngressState) *livekit.IngressState {
	shown = proto.CloneOf(shown)
	if v := shown.GetVideo(); v != nil {
		v.AverageBitrate, v.Framerate = min(v.GetAverageBitrate(), 1), 0
	}
	if a := shown.GetAudio(); a != nil {
		a.AverageBitrate = min(a.GetAverageBitrate(), 1)
	}
	return shown
}

func trackInfo(t *mesh.Source) *livekit.TrackInfo {
	info := &livekit.TrackInfo{Sid: string(t.ID), Name: t.Name, Source: livekit.TrackSource(t.Type), MimeType: t.MIMEType, Width: t.Width, Height: t.Height}
	if t.Kind == mesh.Video {
		info.Type = livekit.TrackType_VIDEO
		codec := &livekit.SimulcastCodecInfo{MimeType: t.MIMEType}
		for i, e := range t.Encodings {
			quality := livekit.VideoQuality(mesh.ShownQuality(t.Encodings, i))
			codec.Layers = append(codec.Layers, &livekit.VideoLayer{Quality: quality, Width: e.Width, Height: e.Height, Bitrate: e.Bitrate})
		}
		info.Codecs = []*livekit.SimulcastCodecInfo{codec}
	}
	return info
}
