package localroom

import (
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu"
	"github.com/meridian-sfu/meridian/sfu/signal"
)

// This file handles the events of a session's endpoint: negotiation, media and data channels.

// SendDescription implements sfu.Handler.
func (s *Session) SendDescription(t sfu.Target, d sfu.Description) {
	s.postToClient(func(c *signal.Conn) {
		out := signal.SessionDescription{Type: d.Type, SDP: d.SDP, ID: d.ID}
		if d.Type == "offer" {
			c.SendOffer(out, d.MidToTrack)
		} else {
			c.SendAnswer(out, d.MidToTrack)
			if s.req.SinglePC || !s.record.Permission.CanSubscribe { // otherwise this phase ends with the client's answer to our offer
				s.joinTrace.reach(joinConnecting)
			}
		}
	})
}

// SendCandidate implements sfu.Handler.
func (s *Session) SendCandidate(t sfu.Target, candidate string) {
	s.postToClient(func(c *signal.Conn) { c.SendTrickle(signal.Target(t), candidate, false) })
}

// NeedSections implements sfu.Handler.
func (s *Session) NeedSections(audios, videos int) {
	s.postToClient(func(c *signal.Conn) { c.SendMediaSections(uint32(audios), uint32(videos)) })
}

// NegotiationFailed implements sfu.Handler.
func (s *Session) NegotiationFailed(t sfu.Target, err error) {
	s.room.rooms.metrics.negotiationFailures.Inc()
	if s.negotiationErrors++; s.negotiationErrors&(s.negotiationErrors-1) == 0 { // log errors 1, 2, 4, 8, … only, so that a client cannot flood the log
		s.log.Warn("negotiation failed", "target", t, "err", err, "times", s.negotiationErrors)
	}
	s.postToClient(func(c *signal.Conn) {
		c.SendRequestResponse(signal.RequestResponse{Reason: signal.RequestFailed, Message: "the session description could not be used: " + err.Error()})
	})
}

// Published implements sfu.Handler: an announced source was negotiated.
func (s *Session) Published(source mesh.Source, media *rtpstream.Source) {
	s.room.postWait(func() {
		p := s.announced.pending[source.ClientID]
		if s.ended || p.ID != source.ID { // the participant lost the permission meanwhile
			media.Close()
			return
		}
		source.Muted = p.Muted
		delete(s.announced.pending, source.ClientID)
		if s.observer != nil {
			s.observer.Received(source, media)
		}
		if s.withheld != nil {
			s.withheld[source.ID] = source
			return
		}
		if of, ok := s.backups.primary[source.ID]; ok {
			s.room.rooms.media.add(source.ID, s.room.name, media)
			s.record.Backups = append(slices.Clone(s.record.Backups), mesh.Backup{Of: of, ForAll: s.shouldRegress(of), Source: source})
			s.publish()
			return
		}
		s.addSource(source, media)
		s.arrived(source.ID)
	})
}

// Unpublished implements sfu.Handler.
func (s *Session) Unpublished(id mesh.SourceID) {
	s.room.postWait(func() {
		if s.unpublishBackup(id) {
			return
		}
		if source, ok := s.record.Source(id); ok {
			clientID := source.ClientID
			s.removeSource(id)
			s.addDeferred(clientID)
		}
	})
}

// PausedChanged implements sfu.Handler: the client learns which videos are paused for lack of bandwidth.
func (s *Session) PausedChanged(list []sfu.Paused) {
	s.room.postWait(func() {
		if s.ended {
			return
		}
		states := make([]signal.StreamState, len(list))
		for i, p := range list {
			states[i] = signal.StreamState{Participant: p.Publisher, Source: p.Source, Paused: p.Paused}
			if s.media[p.Source] {
				s.paused[p.Source] = states[i]
			}
		}
		if s.conn != nil {
			s.conn.SendStreamState(states)
		}
	})
}

// StateChanged implements sfu.Handler.
func (s *Session) StateChanged(state sfu.State) {
	s.room.postWait(func() {
		if s.ended {
			return
		}
		switch state {
		case sfu.Connected:
			s.mediaFailedAt = time.Time{}
			s.traceFirstMedia()
			s.noteConnected()
			if s.record.State != mesh.StateActive {
				s.record.State = mesh.StateActive
				s.publish()
			}
			if s.arrival != nil {
				s.arrival.connected = true
				s.settleIfComplete()
			}
		case sfu.Failed:
			s.mediaFailedAt = time.Now()
			s.log.Info("participant's media failed")
			if s.conn == nil && !s.askedToMove && !s.mayArriveElsewhere() { // a client that moves closes its media here before it has joined the other node
				s.leave(signal.LeaveConnectionTimeout)
			}
		}
	})
}
