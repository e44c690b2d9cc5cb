package localroom

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/sfu/signal"
)

// announced contains the sources that a client is about to publish.
type announced struct {
	pending  map[string]mesh.Source // not negotiated yet, by client ID
	deferred []signal.AddTrack      // requests whose client ID belongs to a source that has not ended yet
}

// refusalNames has the reasons of session.PublishRefused. The text for the client is too long for an event.
var refusalNames = map[signal.RequestReason]string{
	signal.RequestNotAllowed: "not allowed", signal.RequestLimitExceeded: "too many tracks", signal.RequestUnsupportedType: "codec not enabled",
}

// AddTrack implements signal.Session.
func (s *Session) AddTrack(a signal.AddTrack) { s.postReady(func() { s.addTrack(a) }) }

// addTrack prepares for a source that the client is about to offer. If the client still publishes a source under the same ID, the request
// is deferred until that one has ended: a page that republishes a camera announces it before its offer ends the first one.
func (s *Session) addTrack(a signal.AddTrack) {
	refuse := func(reason signal.RequestReason, why string) {
		if reason != signal.RequestQueued {
			s.noteNow(session.PublishRefused, sourceNames[a.Type]+": "+cmp.Or(refusalNames[reason], "invalid request"))
		}
		if s.conn != nil {
			s.conn.SendRequestResponse(signal.RequestResponse{Reason: reason, Message: why, AddTrack: &a})
		}
	}
	s.followSilence()
	announced, pending := s.announced.pending[a.ClientID]
	if first, ok := s.record.Source(a.SourceID); ok { // some clients omit the type for a second codec
		a.Type = first.Type
	}
	switch {
	case !s.record.Permission.MayPublish(a.Type):
		refuse(signal.RequestNotAllowed, "this participant may not publish sources of this type")
		return
	case a.SourceID == "" && !a.Type.Fits(a.Kind): // A second codec has the kind of the first.
		refuse(signal.RequestNotAllowed, "the track's kind does not fit its source")
		return
	case s.silenced && a.Kind == mesh.Audio:
		refuse(signal.RequestNotAllowed, "a host keeps this participant muted")
		return
	case a.SourceID != "" && (pending || s.published(a.ClientID)):
		refuse(signal.RequestQueued, "the source was announced already")
		return
	case a.SourceID != "":
		if reason, why := s.addBackup(&a); reason != signal.RequestOK {
			refuse(reason, why)
		}
		return
	case s.published(a.ClientID):
		s.announced.deferred = append(slices.DeleteFunc(s.announced.deferred, func(o signal.AddTrack) bool { return o.ClientID == a.ClientID }), a)
		refuse(signal.RequestQueued, "the source will be added when the earlier one with this ID has ended")
		return
	case pending: // the client sent no offer, or missed the response
		if s.conn != nil {
			s.conn.SendTrackPublished(a.ClientID, announced)
		}
		return
	case len(s.announced.pending)+len(s.record.Sources) >= s.room.rooms.cfg.Tracks:
		refuse(signal.RequestLimitExceeded, fmt.Sprintf("too many tracks: this node allows %d at once for each participant (limits.tracks)", s.room.rooms.cfg.Tracks))
		return
	}
	id, again := s.reclaim(a)
	if !again {
		id = mesh.SourceID(mesh.NewID(signal.SourceIDPrefix(a.Kind, a.Type)))
	}
	source := a.Source(id)
	if !s.endpoint.AdaptCodecs(&source) {
		refuse(signal.RequestUnsupportedType, "no codec for this kind of track is enabled (rooms.enabled_codecs, and the project's codecs)")
		return
	}
	if err := s.checkRecord(func(p *mesh.Participant) { p.Sources = append(p.Sources, source) }); err != nil {
		refuse(signal.RequestLimitExceeded, err.Error())
		return
	}
	s.announced.pending[a.ClientID] = source
	s.endpoint.Expect(source)
	if s.conn != nil {
		s.conn.SendTrackPublished(a.ClientID, source)
	}
}

// noteMissingCodecs notes the kinds of track that only the codec settings keep a client from publishing. An SDK that checks its permission
// refuses such a track itself, so the node never sees the attempt.
func (s *Session) noteMissingCodecs() {
	note := func(name string, kind mesh.MediaKind, types ...mesh.SourceType) {
		if slices.ContainsFunc(types, s.record.Permission.MayPublish) && !s.endpoint.AdaptCodecs(&mesh.Source{Kind: kind}) {
			s.noteNow(session.NoCodec, name)
		}
	}
	note("audio", mesh.Audio, mesh.SourceMicrophone, mesh.SourceScreenShareAudio)
	note("video", mesh.Video, mesh.SourceCamera, mesh.SourceScreenShare)
}

// addDeferred handles the request that was deferred until the source with this client ID had ended.
func (s *Session) addDeferred(clientID string) {
	i := slices.IndexFunc(s.announced.deferred, func(a signal.AddTrack) bool { return a.ClientID == clientID })
	if i < 0 {
		return
	}
	a := s.announced.deferred[i]
	s.announced.deferred = slices.Delete(s.announced.deferred, i, i+1)
	s.addTrack(a)
}

func (s *Session) published(clientID string) bool {
	for _, source := range s.record.Sources {
		if source.ClientID == clientID && !s.awaits(source.ID) {
			return true
		}
	}
	return false
}
