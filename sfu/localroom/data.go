package localroom

import (
	"errors"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu"
	"github.com/meridian-sfu/meridian/sfu/directory"
	"github.com/meridian-sfu/meridian/sfu/participant"
	"github.com/meridian-sfu/meridian/sfu/signal"
)

// This file delivers data messages from a participant to the others, on this node and others. A client gets every
// reliable message, or is disconnected. reader.go says when senders wait for it.

// messages is the state of a session's reliable data messages.
type messages struct {
	lastSequence uint32  // of the latest one from the client
	reader       *reader // this client's backlog; nil until the endpoint exists

	calls map[string]chan<- signal.RPCAnswer // of the server API to this client, by ID

	held    *heldMessages // for a client that resumes from another node; nil some time after
	rejoins uint32        // how often the client has joined again as the same participant, and numbered its messages anew
}

// Data implements sfu.Handler.
func (s *Session) Data(reliable bool, label string, payload []byte) {
	if !s.paceData(len(payload), reliable) {
		return
	}
	if !reliable {
		s.room.postWait(func() { s.forwardUnreliable(label, payload) })
		return
	}
	var to recipients
	var ended <-chan struct{}
	known := true
	forward := func() {
		if known = s.isAnnounced(); known {
			to, ended = s.forwardReliable(payload)
		}
	}
	open := s.room.call(forward)
	if open && !known {
		s.room.handle.Flush()
		open = s.room.call(forward)
	}
	if open {
		to.await(ended)
	}
}

// dataPaceBurst is for how long a participant may save up its data rate.
const dataPaceBurst = 2 * time.Second

// paceData holds a reliable message back until the participant's data rate allows it; a client then finds its channel full. It reports false
// for a lossy message above the rate, which does not count. It runs in the sender's goroutine.
func (s *seat) paceData(size int, reliable bool) bool {
	now := time.Now()
	if reliable {
		time.Sleep(s.dataPace.Take(size, now))
	} else if s.dataPace.Delay(size, now) > 0 || s.dataPace.Take(size, now) > 0 {
		s.room.rooms.metrics.dataRefused.Inc()
		return false
	}
	return true
}

// forwardUnreliable forwards an unreliable message.
func (s *Session) forwardUnreliable(label string, payload []byte) {
	switch {
	case s.ended:
	case label == sfu.LabelDataTracks:
		if err := s.forwardTrackPacket(payload); err != nil {
			s.room.rooms.metrics.dataRefused.Inc()
		}
	default:
		_, _ = s.sendData(false, payload) // the protocol has no answer to a refused message
	}
}

// forwardReliable forwards a reliable message. It returns the recipients that the sender has to wait for, and a channel
// that is closed when the sender's endpoint ends.
func (s *Session) forwardReliable(payload []byte) (to recipients, ended <-chan struct{}) {
	if s.ended {
		return to, nil
	}
	sequence := signal.DataSequence(payload)
	if sequence != 0 && sequence <= s.messages.lastSequence {
		return to, nil // repeated by a client that resumed
	}
	s.messages.lastSequence = max(s.messages.lastSequence, sequence)
	if s.answerCall(payload) {
		return to, nil
	}
	to, err := s.sendData(true, s.messages.renumber(payload, sequence))
	if errors.Is(err, signal.ErrDataTooLarge) { // The protocol has no other answer to a message.
		s.disconnect(err.Error(), signal.ActionReconnect)
	}
	if len(to.lagging) == 0 || s.endpoint == nil {
		return recipients{}, nil
	}
	return to, s.endpoint.Done()
}

// maxUnwaitedBytes is the number of bytes that a client may send between two waits for slow recipients. So clients that send little are not
// slowed down by the traffic of others.
const maxUnwaitedBytes = 64 << 10

// sendData sends a message of the participant, and returns the recipients that it has to wait for. The errors are those of signal.StampData.
func (s *seat) sendData(reliable bool, payload []byte) (recipients, error) {
	m, err := signal.StampData(payload, reliable, s.record, s.room.identityOf)
	if err != nil {
		s.room.rooms.metrics.dataRefused.Inc()
		s.log.Debug("data message refused", "err", err)
		return recipients{}, err
	}
	now := time.Now()
	if reliable {
		s.unwaitedBytes += len(payload)
		s.room.pastData.add(m, now)
	}
	to := s.room.deliver(m)
	for _, node := range s.room.handle.Data(m) {
		if link := s.room.readers[node]; link != nil && m.Reliable {
			lagAt := s.room.lagOfNode(node, link, s.record.ID)
			to.add(lagAt(now), lagAt)
		}
	}
	if s.unwaitedBytes < maxUnwaitedBytes || to.lag(now) == keepsUp {
		return recipients{}, nil
	}
	s.unwaitedBytes = 0
	return to, nil
}

// mayReceive reports whether the participant gets a message that is addressed to it.
func (s *seat) mayReceive(m *mesh.DataMessage) bool {
	return s.record.ID != m.Sender && s.takesData() && (!m.Metrics || s.record.Permission.CanSubscribeMetrics)
}

func (s *seat) takesData() bool { return !s.record.Ringing() && !s.record.Viewer() }

// deliverFrom delivers a message from another node.
func (r *Room) deliverFrom(m mesh.DataMessage) {
	if m.Reliable && !r.pastData.note(m) {
		r.deliverReplayed(m)
		return
	}
	r.throttle(m.Sender, r.deliver(m))
}

// deliver sends a data message to its destinations among the participants on this node. For a reliable one it returns
// the clients among them.
func (r *Room) deliver(m mesh.DataMessage) (to recipients) {
	if m.Sender == "" && r.pastData.nonces.repeated(signal.DataNonce(m.Payload)) {
		return to
	}
	r.apply(r.state.Introduce(m.Sender)) // clients look up the sender of a message
	for _, s := range r.inProcess {
		who, ok := s.who.(participant.DataReceiver)
		if ok && s.mayReceive(&m) && (len(m.Destinations) == 0 || slices.Contains(m.Destinations, s.record.Identity)) {
			who.DataReceived(m)
		}
	}
	now := time.Now()
	for s := range r.addressed(m.Destinations) {
		switch {
		case !s.mayReceive(&m):
		case m.Reliable:
			if s.receiveReliable(m); s.messages.reader != nil && !s.ended {
				to.add(s.messages.reader.lag(now), s.messages.reader.lag)
			}
		case s.endpoint != nil && s.endpoint.SendData(false, m.Payload) != nil:
			r.rooms.metrics.dataDrops.Inc()
		}
	}
	return to
}

// addressed iterates over the clients on this node that have these identities; without any, over all.
func (r *Room) addressed(identities []mesh.Identity) iter.Seq[*Session] {
	if len(identities) == 0 {
		return maps.Values(r.sessions)
	}
	return func(yield func(*Session) bool) {
		for _, identity := range identities {
			if p, ok := r.state.ByIdentity(identity); ok && r.sessions[p.ID] != nil && !yield(r.sessions[p.ID]) {
				return
			}
		}
	}
}

// Why a client is disconnected, as it finds it in the Close frame.
const (
	causeSlowReader = "the client reads reliable data too slowly"
	causeDataLost   = "reliable data for the client was lost between two nodes"
)

// sendReliable sends a reliable message to the client, as soon as its endpoint exists.
func (s *Session) sendReliable(payload []byte) {
	if s.endpoint == nil {
		s.onReady = append(s.onReady, func(s *Session) { s.sendReliable(payload) })
		return
	}
	err := s.endpoint.SendData(true, payload)
	if err != nil {
		s.room.rooms.metrics.dataDrops.Inc()
	}
	if errors.Is(err, sfu.ErrSlowReader) {
		s.disconnect(causeSlowReader, signal.ActionReconnect)
	}
}

// tickData disconnects a client that has stopped reading.
func (s *Session) tickData(now time.Time) {
	if !s.ended && s.endpoint != nil && s.endpoint.CheckData(now) != nil {
		s.disconnect(causeSlowReader, signal.ActionReconnect)
	}
}

// DataLost implements directory.Handler.
func (g *Registry) DataLost(room mesh.RoomName, gap directory.Gap) {
	g.toRoom(room, func(r *Room) {
		for s := range r.addressed(gap.Destinations) {
			if len(gap.Forgotten) == 0 || s.messages.held.lacks(gap.Forgotten) {
				s.missData()
			}
		}
	})
}

// missData disconnects a client that will never get a reliable message, so that its application learns of the gap.
func (s *Session) missData() {
	hasChannel := !s.offerOnly && (s.req.SinglePC || s.record.Permission.CanSubscribe)
	if hasChannel && s.takesData() {
		s.disconnect(causeDataLost, signal.ActionReconnect)
	}
}

// disconnect ends a session that cannot go on as it is, and tells the client why.
func (s *Session) disconnect(cause string, action signal.LeaveAction) {
	if s.ended {
		return
	}
	s.log.Warn("participant disconnected", "err", cause)
	if s.conn != nil {
		s.place.returns = action != signal.ActionDisconnect
		s.conn.SendLeave(signal.LeaveStateMismatch, action)
		s.conn.Close(signal.ClosePolicy, cause)
		s.conn = nil
	}
	s.settle() // so that the others learn of the departure
	s.leave(signal.LeaveStateMismatch)
}
