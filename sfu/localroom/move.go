package localroom

import (
	"context"
	"io"
	"net"
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/sfu"
	"github.com/meridian-sfu/meridian/sfu/handover"
	"github.com/meridian-sfu/meridian/sfu/signal"
)

// Connected returns the sessions whose clients have signalling, unless they need none, and an endpoint for media.
func (r *Room) Connected() (list []*Session) {
	r.call(func() {
		for _, s := range r.sessions {
			if s.present() && s.endpoint != nil {
				list = append(list, s)
			}
		}
	})
	return list
}

// Participant returns the ID of the session's participant.
func (s *Session) Participant() mesh.ParticipantID { return s.record.ID }

// From returns the client's address and its room.
func (s *Session) From() (addr netip.Addr, room mesh.RoomName) {
	s.room.call(func() { addr = s.req.RemoteAddr })
	return addr, s.room.name
}

// Move asks the client to connect to another node. Its participant stays in the room until the owner learns that it has joined on the other
// node, or for signalGrace.
func (s *Session) Move(to []signal.Destination) { s.room.post(func() { s.move(to) }) }

func (s *Session) move(to []signal.Destination) {
	if s.offerOnly { // it cannot be asked to move: its connection ends, and the client begins anew
		s.leave(signal.LeaveServerShutdown)
		return
	}
	if s.ended || s.conn == nil {
		return
	}
	s.askedToMove = true
	action, code := s.reconnectAction(), signal.CloseNormal
	// Without a subscriber connection the Rust SDK does not state its session, so a client with two connections needs that one.
	if !needsNewConnections(s.req) && (s.req.SinglePC || s.record.Permission.CanSubscribe) {
		action = signal.ActionResume // another node takes it over with its peer connections
		s.refreshToken()             // which tells that node to ask this one for the keys
		if resumesBestUnasked(s.req) {
			code = signal.CloseAbnormal
		}
	}
	if code == signal.CloseNormal {
		s.conn.SendMove(action, to)
	}
	s.conn.Close(code, "")
	s.conn, s.signalling.lostAt = nil, time.Now()
	s.noteAbsent(true)
	s.log.Info("participant asked to move to another node")
}

const (
	askTimeout = time.Second           // for the request for a handover; the client's media goes on meanwhile
	askPoll    = 10 * time.Millisecond // for noticing that its node has failed
)

// handoverLimits allow a drain to move many clients at once. A window holds the packets of one connection for a round trip.
var handoverLimits = cluster.Limits{RequestBytes: cluster.ChunkBytes, AnswerBytes: cluster.ChunkBytes, Parallel: 1024, WindowBytes: 256 << 10}

// serveHandovers lets other nodes ask for connections.
func (g *Registry) serveHandovers() {
	if c := g.deps.Cluster; c != nil {
		g.handovers = cluster.NewConnMethod(c.Service(handover.Service, handoverLimits), "move", func(peer mesh.NodeID, c net.Conn) { g.ServeHandover(peer, c) })
	}
}

// ServeHandover answers a node that asks for the connection of a participant. It closes the stream.
func (g *Registry) ServeHandover(peer mesh.NodeID, stream io.ReadWriteCloser) {
	defer func() { _ = stream.Close() }()
	late := time.AfterFunc(askTimeout, func() { _ = stream.Close() })
	req, err := handover.Accept(stream)
	late.Stop()
	r := g.Find(req.Room)
	if err != nil || r == nil {
		return
	}
	var endpoint *sfu.Endpoint
	r.call(func() {
		if s := r.sessions[req.Participant]; s != nil && s.conn == nil { // it was asked to move, or has lost its signalling
			endpoint = s.endpoint
		}
	})
	if endpoint == nil {
		return
	}
	handOver := endpoint.HandOver
	if req.Subscriber {
		handOver = endpoint.HandOverSubscriber
	}
	r.log.Debug("handover ended", "participant", req.Participant, "node", peer, "err", handOver(stream))
}

// HandingOver reports whether a participant that has moved away still has a connection here that its new node waits for.
func (g *Registry) HandingOver() bool { return g.handingOver.Load() > 0 }

// askHandovers adds to resumed the connections that the client's former node hands over. On the others the client repeats its handshake.
func (s *Session) askHandovers(from mesh.NodeID, resumed *sfu.Resumed) {
	var asking sync.WaitGroup
	stated := &resumed.Handover // The client has stated the description of only one connection.
	if !s.req.SinglePC {
		stated = &resumed.SubscriberHandover
		asking.Go(func() { resumed.SubscriberHandover = s.askHandover(from, true) })
	}
	resumed.Handover = s.askHandover(from, false)
	asking.Wait()
	if *stated != nil && strings.EqualFold((*stated).Fingerprint, resumed.Fingerprint()) {
		return
	}
	if *stated != nil { // It has tried another node since.
		s.log.Info("connection not handed over: the client knows another certificate", "node", from)
	}
	dropHandovers(resumed)
}

// dropHandovers ends the handovers that no endpoint will take.
func dropHandovers(resumed *sfu.Resumed) {
	for _, a := range []*handover.Arrival{resumed.Handover, resumed.SubscriberHandover} {
		if a != nil {
			a.Close()
		}
	}
	resumed.Handover, resumed.SubscriberHandover = nil, nil
}

// askHandover requests the keys of one connection from the client's former node, and returns nil without them. That node may have failed, so
// unless it has asked the client to move, this one waits only while it hears it.
func (s *Session) askHandover(from mesh.NodeID, subscriber bool) *handover.Arrival {
	deps := &s.room.rooms.deps
	answers := func() bool { return s.req.Claims.Moves || deps.Steady(from) }
	if from == s.room.rooms.cfg.Node || !answers() {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), askTimeout)
	defer cancel()
	go func() {
		for wait.For(ctx, askPoll) && answers() {
			continue
		}
		cancel()
	}()
	var arrival *handover.Arrival
	stream, err := s.room.rooms.handovers.Dial(ctx, from)
	if err == nil {
		arrival, err = handover.Request{Room: s.room.name, Participant: s.req.ParticipantID, Subscriber: subscriber}.Ask(ctx, stream)
	}
	if err != nil {
		s.log.Info("connection not handed over: the client repeats its handshake", "node", from, "publishing", !subscriber, "err", err)
		return nil
	}
	return arrival
}

// HandoverFailed implements sfu.HandoverHandler.
func (s *Session) HandoverFailed(err error) {
	s.room.postWait(func() {
		switch {
		case s.ended:
		case s.sendBack():
			s.log.Info("participant goes back to its former node", "err", err)
		default:
			s.log.Warn("participant has to connect anew", "err", err)
			s.evict(signal.LeaveMediaFailure, signal.ActionReconnect)
		}
	})
}

var _ sfu.HandoverHandler = (*Session)(nil)

// reconnectAction returns what a client has to do to get a new session.
func (s *Session) reconnectAction() signal.LeaveAction {
	if s.req.Client.SDK == "go" {
		// server-sdk-go v2.16 republishes its tracks after a refused resume, but not after a full reconnect.
		return signal.ActionResume
	}
	return signal.ActionReconnect
}
