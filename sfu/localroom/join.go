package localroom

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
	"github.com/meridian-sfu/meridian/internal/trace"
	"github.com/meridian-sfu/meridian/sfu"
	"github.com/meridian-sfu/meridian/sfu/directory"
	"github.com/meridian-sfu/meridian/sfu/signal"
)

// This file handles a client that joins a room:
//
//	Join     before the WebSocket is accepted: checks whether the client may join, opens the room, and waits for its turn
//	Attach   after that: adds the participant to the room, sends the JoinResponse, creates the endpoint for its media
//
// The JoinResponse does not wait for other nodes: a room that this node does not know yet opens provisionally. Only for a room with a limit
// of participants the join waits for the room's owner (Handle.Admit).

// regionAttribute tells other clients which region a participant is connected to.
const regionAttribute = "meridian.region"

// If a room ends while a client joins it, the join is repeated with a new room of that name. A join that may not open its room is repeated
// only while the room is open elsewhere, and not yet in this node's ownership table.
const (
	joinTries = 20
	joinRetry = 50 * time.Millisecond
)

const (
	joinsAtOnce = 32              // clients of one room between Join and the end of Attach
	maxTurn     = 5 * time.Second // after which a client whose upgrade stalls no longer keeps another one waiting
)

var errRoomBusy = &signal.RefusedError{Status: http.StatusServiceUnavailable, Text: "too many clients are joining this room: try again later"}

// Check reports whether Join would refuse a client now.
func (g *Registry) Check(ctx context.Context, req signal.JoinRequest) error {
	if err := g.refuseDismissed(req); err != nil && !req.Reconnect { // A resume gets a leave message.
		return err
	}
	return refusal(g.deps.Directory.MayJoin(ctx, req.Room, newcomerOf(req)))
}

// Join is Enter for a WebRTC client, which appears in the room with Session.Attach.
func (g *Registry) Join(ctx context.Context, req signal.JoinRequest) (*Session, error) {
	entering := trace.FromContext(ctx).Child("room.join")
	entering.Set("room", req.Room.LogValue().String())
	entering.Set("participant", string(req.Identity))
	s := newSession()
	if _, err := g.Enter(trace.NewContext(ctx, entering), req, client{s}); err != nil {
		entering.End(err)
		return nil, err
	}
	s.joinTrace = newJoinTrace(trace.FromContext(ctx), entering)
	return s, nil
}

func (s client) reserved(ctx context.Context, at *seat) (err error) {
	s.bind(at)
	s.endTurn, err = s.room.awaitTurn(ctx)
	return err
}

// awaitTurn waits until fewer than joinsAtOnce clients are joining. A backlog thus waits before the upgrade, where ctx ends when a client
// gives up, and not in the room's queue, where it would delay those who have joined. end may be called more than once.
func (r *Room) awaitTurn(ctx context.Context) (end func(), err error) {
	select {
	case r.turns <- struct{}{}:
	case <-ctx.Done():
		return nil, errRoomBusy
	}
	free := sync.OnceFunc(func() { <-r.turns })
	limit := time.AfterFunc(maxTurn, free)
	return func() { limit.Stop(); free() }, nil
}

// admit acquires the room, and a place in it if their number is limited.
func (g *Registry) admit(ctx context.Context, req signal.JoinRequest) (*Room, error) {
	for range joinTries {
		r := g.acquire(ctx, &req)
		err := r.handle.Admit(ctx, newcomerOf(req))
		if err == nil {
			err = ctx.Err()
		}
		if err == nil {
			return r, nil
		}
		g.release(r)
		if !errors.Is(err, directory.ErrEnded) {
			return nil, err
		}
		if req.RoomMustExist && len(g.deps.Directory.Figures(ctx, []mesh.RoomName{req.Room})) == 0 {
			return nil, signal.ErrNoSuchRoom
		}
		select { // the participants of the ended room need a moment to leave
		case <-time.After(joinRetry):
		case <-ctx.Done():
		}
	}
	return nil, &signal.RefusedError{Status: http.StatusServiceUnavailable, Text: "the room ended while joining: try again"}
}

func newcomerOf(req signal.JoinRequest) directory.Newcomer {
	p := mesh.Participant{Kind: req.Claims.Kind, Permission: req.Permission}
	return directory.Newcomer{Identity: req.Identity, Helper: p.Helper(), Regions: req.RoomConfig.Regions}
}

// refusal converts errors of the directory for clients.
func refusal(err error) error {
	if errors.Is(err, directory.ErrFull) {
		return signal.ErrRoomFull
	}
	if errors.Is(err, directory.ErrPinned) {
		status := http.StatusForbidden
		if errors.Is(err, directory.ErrUnavailable) { // The next attempt is forwarded.
			status = http.StatusServiceUnavailable
		}
		return &signal.RefusedError{Status: status, Text: err.Error()}
	}
	return err
}

func newSession() *Session {
	return &Session{
		endTurn:    func() {},
		announced:  announced{pending: map[string]mesh.Source{}},
		paused:     map[mesh.SourceID]signal.StreamState{},
		dataTracks: dataTracks{subscriptions: map[mesh.DataTrackID]*dataSubscription{}, preferences: map[mesh.DataTrackID]dataPreference{}},
	}
}

// bind gives a new session its seat.
func (s *Session) bind(at *seat) {
	s.seat, s.protocol = at, at.room.rooms.protocols.take(&at.req)
	s.record.State = mesh.StateJoined // it is active when its media is connected
	s.takePlace()
}

// Attach adds the participant to the room and creates its endpoint. The latter takes milliseconds, mostly for the certificate, so it does
// not happen in the room's goroutine.
func (s *Session) Attach(c *signal.Conn) {
	defer s.endTurn()
	if s.signalling.resuming.CompareAndSwap(true, false) {
		s.reattach(c)
		return
	}
	if s.arrival != nil && !s.arrival.joins { // the endpoint follows in SyncState
		if !s.room.call(func() { s.arrive(c); s.sendResumed(c) }) {
			c.SendLeave(signal.LeaveStateMismatch, signal.ActionReconnect)
			c.Close(signal.CloseNormal, "room ended")
		}
		return
	}
	if !s.room.call(func() { s.join(c) }) {
		c.SendLeave(signal.LeaveRoomClosed, signal.ActionReconnect)
		c.Close(signal.CloseNormal, "room ended")
		return
	}
	_ = s.connectMedia(s, nil) // the client was told of an error
}

// connectMedia creates the session's endpoint. If that fails, the participant is removed. resumed describes the connection that the client
// brings from another node, if any.
func (s *Session) connectMedia(events sfu.Handler, resumed *sfu.Resumed) error {
	endpoint, err := s.room.rooms.deps.Media.NewEndpoint(sfu.EndpointConfig{
		ID:             s.record.ID,
		Project:        s.room.name.Project(),
		Addr:           s.req.RemoteAddr,
		SinglePC:       s.req.SinglePC,
		CanPublish:     s.req.Permission.CanPublish,
		CanSubscribe:   s.req.Permission.CanSubscribe,
		Ringing:        s.record.Ringing(),
		Protocol:       s.req.Client.Protocol,
		AdaptiveStream: s.req.AdaptiveStream,
		PlainAudio:     strings.EqualFold(s.req.Client.Browser, "safari") || strings.EqualFold(s.req.Client.Browser, "firefox"), // these browsers do not play redundant audio
		Pion:           s.req.Client.SDK == "go",
		AbandonsMLines: s.req.Client.SDK == "js",
		Resumed:        resumed,
		OnlyTCP:        s.protocol == onlyTCP,
		OneOffer:       s.offerOnly,
	}, events)
	if err != nil {
		s.log.Error("endpoint not created", "err", err)
		s.room.post(func() { s.evict(signal.LeaveMediaFailure, signal.ActionReconnect) })
		return err
	}
	if !s.room.post(func() { s.setEndpoint(endpoint) }) {
		endpoint.Close()
	}
	return nil
}

// join adds the participant to the room and sends the JoinResponse. c is nil for a Peer. It runs in the room's goroutine.
func (s *Session) join(c *signal.Conn) {
	r := s.room
	s.findPredecessor()
	s.removeNamesake() // whose profile this client may get
	if s.arrival != nil {
		s.arrival.synced, s.messages.rejoins = true, s.req.Claims.Rejoins+1
		r.rooms.metrics.resumes.WithLabelValues(resumeRejoined).Inc()
	} else {
		s.restoreProfile()
	}
	r.sessions[s.record.ID], s.conn, s.entering = s, c, true
	s.enter(func(record mesh.Participant) {
		if c != nil {
			s.welcome(record)
		}
		s.joinTrace.entered()
	})
	s.entering = false
	r.post(s.followRevocations)
	r.rooms.metrics.joins.Inc()
	s.log.Info("participant joined", "sdk", s.req.Client.SDK, "single_pc", s.req.SinglePC, "protocol", s.req.Client.Protocol)
}

// welcome sends the first messages to a client that joined. record is the participant's.
func (s *Session) welcome(record mesh.Participant) {
	r, own, servers := s.room, record, s.iceServers()
	own.Sources = nil
	own.State = mesh.StateJoining // the state that clients expect in their JoinResponse
	join := signal.JoinResponse{
		Room:              r.state.Meta(),
		Counts:            r.counts(),
		Participant:       own,
		SubscriberPrimary: !s.req.SinglePC && record.Permission.CanSubscribe,
		Patient:           r.patient(&record),
		FastPublish:       record.Permission.CanPublish,
		SIFTrailer:        r.sifTrailer,
		ICEServers:        servers,
		ForceRelay:        s.forcesRelay(servers),
	}
	r.listOthers(&join)
	s.conn.SendJoin(join)
	r.unrated[record.ID] = true
	s.refreshToken()
	r.sendCurrentSpeakers(s.conn, nil)
}

// iceServers returns the TURN servers for the client, with new credentials.
func (s *Session) iceServers() []signal.ICEServer {
	return s.room.rooms.deps.ICEServers(s.record.ID, s.req.Claims.APIKey)
}

// setEndpoint stores the new endpoint and runs the calls that waited for it. It runs in the room's goroutine.
func (s *Session) setEndpoint(endpoint *sfu.Endpoint) {
	if s.ended {
		endpoint.Close()
		return
	}
	s.endpoint, s.messages.reader = endpoint, &reader{backlog: endpoint.DataBehind, patience: readerPatience}
	s.meter(endpoint)
	s.applyCeilings()
	s.joinTrace.reach(joinNegotiating)
	s.updateData()
	early := s.onReady
	s.onReady = nil
	for _, f := range early {
		if !s.ended {
			f(s)
		}
	}
}

// Resume returns the session of a client that lost its signalling and is still in its room, or nil.
func (g *Registry) Resume(req signal.JoinRequest) *Session {
	r := g.Find(req.Room)
	if r == nil || isOldToken(req) {
		return nil
	}
	var found *Session
	r.call(func() {
		s := r.sessions[req.ParticipantID]
		if s == nil || s.record.Identity != req.Identity || s.endpoint == nil || s.askedToMove && !s.comesBack(req) {
			return
		}
		if s.conn != nil { // the client noticed the failure of the old connection before this node did
			s.conn.Close(signal.CloseGoingAway, "resumed on another connection")
			s.conn = nil
			s.signalling.superseded++
		}
		s.signalling.pathChanged = req.ReconnectReason != signal.ReconnectSignalLost || req.RemoteAddr != s.req.RemoteAddr
		s.req.RemoteAddr = req.RemoteAddr
		found = s
	})
	if found == nil {
		return nil
	}
	g.metrics.resumes.WithLabelValues(resumedHere).Inc()
	found.signalling.resuming.Store(true)
	return found
}

// reattach sends the complete state to a client that resumes: all participants including itself, and those who left meanwhile.
func (s *Session) reattach(c *signal.Conn) {
	s.room.call(func() {
		if s.ended {
			c.SendLeave(signal.LeaveStateMismatch, signal.ActionReconnect)
			c.Close(signal.CloseNormal, "session ended")
			return
		}
		s.conn, s.signalling.lostAt = c, time.Time{}
		s.noteAbsent(false)
		s.noteNow(session.Reconnected, "")
		s.sendResumed(c)
		if !s.req.SinglePC && s.record.Permission.CanSubscribe {
			if s.signalling.pathChanged {
				s.endpoint.RestartICE()
			} else {
				s.endpoint.CheckPath()
			}
		}
		s.log.Info("participant resumed")
	})
}

// sendResumed sends the complete state.
func (s *Session) sendResumed(c *signal.Conn) {
	last := s.messages.lastSequence
	if s.arrival != nil {
		last = max(last, 1) // livekit-client repeats nothing for 0
	}
	servers := s.iceServers()
	c.SendReconnect(signal.ReconnectResponse{LastMessageSequence: last, ICEServers: servers, ForceRelay: s.forcesRelay(servers)})
	mayHaveSpoken := s.room.resendParticipants(c, s.record.Clone())
	c.SendRoomUpdate(s.room.state.Meta(), s.room.counts())
	for i := range s.record.Sources {
		s.sendSubscribedQualities(s.record.Sources[i].ID)
	}
	if len(s.paused) > 0 {
		c.SendStreamState(slices.Collect(maps.Values(s.paused)))
	}
	s.room.unrated[s.record.ID] = true // the client may have missed some
	s.room.sendCurrentSpeakers(c, mayHaveSpoken)
	if len(s.dataTracks.subscriptions) > 0 {
		s.sendDataHandles()
	}
	s.refreshToken()
}
