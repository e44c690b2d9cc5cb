package localroom

import (
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/sfu"
	"github.com/meridian-sfu/meridian/sfu/signal"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// Time limits of a session.
const (
	signalGrace  = 15 * time.Second // until the participant of a client whose signalling is lost is removed
	mediaGrace   = 15 * time.Second // until a client whose media failed is told to reconnect
	arrivalGrace = 2 * settleAfter  // until another node has reported a client that may have resumed there
	tokenRefresh = token.MinRenewal / 2
)

// Session is a WebRTC client on this node. It connects the client's signalling with the endpoint for its media. Both call its methods, which
// post commands to the room; apart from the fields set once, everything is owned by the room's goroutine.
type Session struct {
	*seat

	// These five fields are set before the session enters the room.
	endTurn   func()                        // lets the next client join; see awaitTurn
	offerOnly bool                          // no signalling, as with WHIP
	protocol  protocol                      // required of the client's media
	observer  PeerObserver                  // nil unless a Peer has one
	withheld  map[mesh.SourceID]mesh.Source // nil unless PeerTerms.Withhold

	conn       *signal.Conn // nil while signalling is lost, and for a Peer
	signalling signalling
	endpoint   *sfu.Endpoint    // nil until created
	onReady    []func(*Session) // calls that wait for the endpoint

	announced  announced
	postponed  bool // A subscription has had to wait, and the log has said so.
	messages   messages
	dataTracks dataTracks
	paused     map[mesh.SourceID]signal.StreamState // state last sent to the client, for every source that has been paused

	stats             sfu.EndpointStats // as last collected by rateConnections
	quality           qualityMeter      // rates the client's connection
	toldQuality       mesh.Quality      // its own, as last sent to the client
	sampled           sampled           // what the mesh was last told of its path
	silenced          bool              // A host of its call keeps it from publishing sound.
	mediaFailedAt     time.Time         // zero unless media has failed
	negotiationErrors int               // invalid descriptions and candidates from the client; owned by the endpoint's goroutine

	token       issuedToken
	joinTrace   *joinTrace // nil unless the join is traced
	askedToMove bool       // the client was asked to move to another node
	relocation  relocation // its move to a nearer edge; see relocate.go
	arrival     *arrival   // nil unless the participant has come from another node; see takeover.go
	entering    bool       // the client is being added to the room
}

// signalling is the state of a client's signalling connections.
type signalling struct {
	resuming    atomic.Bool // the next Attach is a resume
	superseded  int         // connections replaced by a resume that have not reported their end yet
	lostAt      time.Time   // zero while signalling is connected
	pathChanged bool        // the client resumed from another address, or for another reason than lost signalling
}

var (
	_ signal.Session = (*Session)(nil)
	_ sfu.Handler    = (*Session)(nil)
)

// postReady posts f to the room, which calls it as soon as the endpoint exists, unless the session has ended by then.
func (s *Session) postReady(f func()) {
	s.room.postWait(func() {
		if !s.ended {
			s.room.whenReady(s.record.ID, func(*Session) { f() })
		}
	})
}

// postToClient posts f to the room, which calls it with the client's signalling connection, unless that is lost.
func (s *Session) postToClient(f func(*signal.Conn)) {
	s.room.postWait(func() {
		if !s.ended && s.conn != nil {
			f(s.conn)
		}
	})
}

// present reports whether the client has its signalling connection, or needs none.
func (s *Session) present() bool { return s.conn != nil || s.offerOnly }

// evict removes the participant, and tells its client what to do next.
func (s *Session) evict(reason signal.LeaveReason, action signal.LeaveAction) {
	s.dismiss(reason, action)
	s.leave(reason)
}

// dismiss tells the client to leave, and closes its signalling connection.
func (s *Session) dismiss(reason signal.LeaveReason, action signal.LeaveAction) {
	if s.conn != nil {
		s.place.returns = action != signal.ActionDisconnect
		s.conn.SendLeave(reason, action)
		s.conn.Close(signal.CloseNormal, "")
		s.conn = nil
	}
}

// ---- requests of the client

// Offer implements signal.Session.
func (s *Session) Offer(d signal.SessionDescription) {
	s.postReady(func() { s.endpoint.HandleOffer(sfu.Description{Type: d.Type, SDP: d.SDP, ID: d.ID}) })
}

// Answer implements signal.Session.
func (s *Session) Answer(d signal.SessionDescription) {
	s.postReady(func() {
		s.endpoint.HandleAnswer(sfu.Description{Type: d.Type, SDP: d.SDP, ID: d.ID})
		s.joinTrace.reach(joinConnecting)
	})
}

// Trickle implements signal.Session.
func (s *Session) Trickle(t signal.Target, candidate string, _ bool) {
	if candidate == "" {
		return
	}
	s.postReady(func() { s.endpoint.AddCandidate(sfu.Target(t), candidate) })
}

// Mute implements signal.Session.
func (s *Session) Mute(id mesh.SourceID, muted bool) {
	s.postReady(func() {
		s.muteAnnounced(id, muted)
		s.setMuted(id, muted)
	})
}

// muteAnnounced sets the state in which a source begins that is not negotiated yet.
func (s *Session) muteAnnounced(id mesh.SourceID, muted bool) {
	for clientID, source := range s.announced.pending {
		if source.ID == id {
			source.Muted = muted
			s.announced.pending[clientID] = source
		}
	}
}

// Subscription implements signal.Session.
func (s *Session) Subscription(sub signal.Subscription) {
	s.postReady(func() { s.room.apply(s.room.state.Subscribe(s.record.ID, sub.Sources, sub.Subscribe)) })
}

// reportPostponed reports a subscription above the limit. The protocol has no text for the client, so the log names the limit, once a session.
func (s *Session) reportPostponed(id mesh.SourceID) {
	s.room.rooms.metrics.postponed.Inc()
	if !s.postponed {
		s.postponed = true
		s.log.Warn("too many subscriptions: further ones wait until others end (limits.subscriptions)", "limit", s.room.rooms.cfg.Subscriptions)
	}
	if s.conn != nil {
		s.conn.SendSubscriptionResponse(id, signal.SubscriptionUnknown)
	}
}

// TrackSettings implements signal.Session.
func (s *Session) TrackSettings(t signal.TrackSettings) {
	quality := int(t.Quality)
	if t.Quality == signal.QualityOff || t.Width > 0 || t.Height > 0 {
		quality = -1
	}
	wanted := sfu.Wanted{
		Disabled: t.Disabled || t.Quality == signal.QualityOff,
		Width:    t.Width, Height: t.Height, Quality: quality, FPS: t.FPS, Priority: t.Priority,
	}
	s.postReady(func() {
		for _, id := range t.Sources {
			s.endpoint.SetWanted(id, wanted)
		}
	})
}

// SubscriptionPermission implements signal.Session.
func (s *Session) SubscriptionPermission(p signal.SubscriptionPermission) {
	s.postReady(func() {
		acl := p.ACL(s.room.identityOf)
		if acl == nil && s.record.Subscribers == nil {
			return // the default, which every client sends once after it connected
		}
		s.trimACL(acl)
		if err := s.checkRecord(func(p *mesh.Participant) { p.Subscribers = acl }); err != nil {
			s.disconnect(err.Error(), signal.ActionDisconnect) // Its former list may allow more than it wants.
			return
		}
		s.record.Subscribers = acl
		s.publish()
	})
}

// UpdateAudioTrack implements signal.Session.
func (s *Session) UpdateAudioTrack(u signal.UpdateAudioTrack) {
	s.postReady(func() {
		if source, ok := s.record.Source(u.Source); ok {
			source.Stereo, source.DisableDTX = u.Stereo, u.NoDTX
			s.publish()
		}
	})
}

// UpdateVideoTrack implements signal.Session.
func (s *Session) UpdateVideoTrack(u signal.UpdateVideoTrack) {
	s.postReady(func() {
		if source, ok := s.record.Source(u.Source); ok {
			source.Width, source.Height = u.Width, u.Height
			s.publish()
		}
	})
}

// SyncState implements signal.Session: a resuming client states its publications and subscriptions.
func (s *Session) SyncState(state signal.SyncState) {
	s.resumeMedia(state)
	s.postReady(func() {
		for _, p := range state.Published {
			if _, known := s.record.Source(p.ID); !known && s.announced.pending[p.ClientID].ID != p.ID {
				s.evict(signal.LeaveStateMismatch, signal.ActionReconnect)
				return
			}
		}
		s.room.apply(s.room.state.Subscribe(s.record.ID, state.Subscription.Sources, state.Subscription.Subscribe))
		for _, id := range state.Disabled {
			s.endpoint.SetWanted(id, sfu.Wanted{Disabled: true, Quality: -1})
		}
		if s.arrival != nil {
			s.room.apply(s.room.state.Automatic(s.record.ID, s.req.AutoSubscribe))
			s.endpoint.RestartICE()
		}
	})
}

// Simulate implements signal.Session. Only scenarios that affect the client alone are supported.
func (s *Session) Simulate(scenario signal.Scenario) {
	if scenario.Kind == signal.SimulateCandidateProtocol { // not in the room's goroutine, which the client's next join may overtake
		s.room.rooms.protocols.put(&s.req, protocol(scenario.Value), time.Now())
		return
	}
	s.postReady(func() {
		switch scenario.Kind {
		case signal.SimulateServerLeave:
			s.evict(signal.LeaveServerShutdown, signal.ActionDisconnect)
		case signal.SimulateLeaveFullReconnect, signal.SimulateMigration:
			s.evict(signal.LeaveUnknown, signal.ActionReconnect)
		case signal.SimulateNodeFailure:
			if s.conn != nil {
				s.conn.Close(signal.CloseInternal, "simulated node failure")
				s.conn = nil
			}
			s.leave(signal.LeaveSignalClose)
		default:
			s.log.Debug("simulation not supported", "scenario", scenario.Kind)
		}
	})
}

// Leave implements signal.Session.
func (s *Session) Leave(reason signal.LeaveReason) {
	s.room.postWait(func() {
		if !s.askedToMove { // else the leave only confirms the request to move
			s.settle()                                 // so that the others learn of the departure
			s.conn = nil                               // the client needs no request to leave
			s.endTimeline(signal.LeaveClientInitiated) // whichever reason it gives
			s.leave(reason)
		}
	})
}

// Closed implements signal.Session. A client whose connection failed may resume; one that closed it regularly has left.
func (s *Session) Closed(err error) {
	s.endTurn() // if the upgrade failed
	s.room.postWait(func() {
		if s.room.sessions[s.record.ID] != s { // the participant never entered the room, or has left it
			if !s.ended {
				s.ended = true
				s.joinTrace.end()
				s.release()
			}
			return
		}
		if s.signalling.superseded > 0 {
			s.signalling.superseded--
			return
		}
		if s.askedToMove {
			return
		}
		s.conn = nil
		if err == nil {
			s.leave(signal.LeaveClientInitiated)
			return
		}
		s.signalling.lostAt = time.Now()
		s.noteAbsent(true)
		s.noteNow(session.Disconnected, "")
		s.log.Info("participant lost its signalling", "err", err)
	})
}

// ---- deadlines

func (s *Session) tick(now time.Time) {
	if reason, out := s.expelled(); out {
		s.settle() // so that the others learn of the departure
		s.evict(reason, signal.ActionDisconnect)
		return
	}
	if s.arrival != nil {
		s.tickArrival(now)
	}
	s.applyCeilings()
	s.followDirect()
	s.followSilence()
	s.tickPath(now)
	s.tickTimeline(now)
	switch {
	case !s.signalling.lostAt.IsZero() && now.Sub(s.signalling.lostAt) > signalGrace:
		s.log.Info("participant did not resume in time")
		s.leave(signal.LeaveSignalClose)
	case !s.mediaFailedAt.IsZero() && s.mayArriveElsewhere() && now.Sub(s.mediaFailedAt) > arrivalGrace:
		s.leave(signal.LeaveConnectionTimeout)
	case !s.mediaFailedAt.IsZero() && now.Sub(s.mediaFailedAt) > mediaGrace:
		s.evict(signal.LeaveMediaFailure, signal.ActionReconnect)
	case s.conn != nil && s.needsToken(now):
		s.refreshToken()
	}
}
