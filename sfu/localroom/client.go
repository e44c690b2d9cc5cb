package localroom

import (
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu"
	"github.com/meridian-sfu/meridian/sfu/signal"
)

// client is a Session as a participant.Participant. It passes the events of the room to the endpoint and to the signalling connection.
type client struct{ *Session }

func (s client) Subscribed(publisher mesh.ParticipantID, source mesh.Source, media *rtpstream.Source) {
	meta := s.room.state.Meta()
	sub := sfu.Subscribe{Publisher: publisher, Source: source, Media: media, Playout: sfu.PlayoutDelay{Min: meta.MinPlayoutDelay, Max: meta.MaxPlayoutDelay}}
	// An encoder's audio and video take different times, and are in sync only if the browser aligns them.
	from, _ := s.room.state.Participant(publisher)
	// Clients before protocol 10 match a source by its stream name. Firefox keeps only one source of a kind in a stream, which is all that an
	// ingress has.
	if s.req.Client.Protocol > 9 && (from.Kind == "ingress" || meta.SyncStreams && !strings.EqualFold(s.req.Client.Browser, "firefox")) {
		sub.Stream = source.StreamName
	}
	s.room.whenReady(s.record.ID, func(s *Session) { s.endpoint.Subscribe(sub) })
}

func (s client) Unsubscribed(id mesh.SourceID) {
	delete(s.paused, id)
	s.room.whenReady(s.record.ID, func(s *Session) { s.endpoint.Unsubscribe(id) })
}

func (s client) Muted(id mesh.SourceID, muted bool) {
	if s.conn != nil {
		s.conn.SendMute(id, muted)
	}
	s.muteAnnounced(id, muted)
}

func (s client) Changed(record *mesh.Participant, ended []mesh.SourceID) {
	p := record.Permission
	s.room.whenReady(s.record.ID, func(s *Session) { s.endpoint.SetPermission(p.CanPublish, p.CanSubscribe) })
	for clientID, source := range s.announced.pending {
		if !p.MayPublish(source.Type) || s.silenced && source.Kind == mesh.Audio {
			delete(s.announced.pending, clientID)
			ended = append(ended, source.ID)
		}
	}
	for _, id := range ended {
		s.room.whenReady(s.record.ID, func(s *Session) { s.endpoint.Unpublish(id) })
		if _, backup := s.backups.primary[id]; backup {
			delete(s.backups.primary, id)
			delete(s.backups.demands, id)
		} else if s.conn != nil {
			s.conn.SendTrackUnpublished(id)
		}
	}
	for _, a := range slices.Clone(s.announced.deferred) {
		if !s.published(a.ClientID) { // the earlier source with this ID has just ended
			s.addDeferred(a.ClientID)
		}
	}
	s.updateData()
	s.room.post(func() { // the token names the record's next version
		if s.conn != nil {
			s.refreshToken()
		}
	})
}

// Recorded relies on the room's state, which every client with a connection has been sent. The application of a Peer answers for it.
func (s client) Recorded(mesh.ConsentPolicy) bool { return s.present() }

// Draining does nothing, because the drain asks a few clients at a time to move.
func (client) Draining(time.Time) {}

func (s client) Left(reason int32) {
	action := signal.ActionDisconnect
	if s.entering { // the room ended while the client joined
		action = signal.ActionReconnect
	}
	s.dismiss(signal.LeaveReason(reason), action)
	delete(s.room.sessions, s.record.ID)
	s.joinTrace.end()
	s.room.rooms.deps.Left(s.record.ID)
	s.reportIfNeverConnected()
	s.onReady = nil
	if s.endpoint != nil {
		s.sampleLastPath()
		s.endpoint.Close()
	}
}
