package localroom

import (
	"errors"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/participant"
	"github.com/meridian-sfu/meridian/node/sfm"
	"github.com/meridian-sfu/meridian/node/signal"
)

// This file delivers data messages from a participant to the others, on this node and others. Senders of reliable messages are slowed
// down to the rate of the slowest recipient, as long as that recipient keeps reading.

// messages is the state of a session's reliable data messages.
type messages struct {
	lastSequence uint32  // of the latest one from the client
	reader       *reader // this client's backlog; nil until the endpoint exists
	missing      bool    // the client is currently missing messages

	calls map[string]chan<- signal.RPCAnswer // of the server API to this client, by ID

	held    *heldMessages // for a client that resumes from another node; nil when it has them
	rejoins uint32        // how often the client has joined again as the same participant, and numbered its messages anew
}

// Data implements sfm.Handler.
func (s *Session) Data(reliable bool, label string, payload []byte) {
	if !s.paceData(len(payload), reliable) {
		return
	}
	if !reliable {
		s.room.postWait(func() { s.forwardUnreliable(label, payload) })
		return
	}
	var behind []*reader
	var ended <-chan struct{}
	known := true
	forward := func() {
		if known = s.isAnnounced(); known {
			behind, ended = s.forwardReliable(payload)
		}
	}
	open := s.room.call(forward)
	if open && !known {
		s.room.handle.Flush()
		open = s.room.call(forward)
	}
	if open {
		awaitReaders(behind, ended)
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
	case label == sfm.LabelDataTracks:
		if err := s.forwardTrackPacket(payload); err != nil {
			s.room.rooms.metrics.dataRefused.Inc()
		}
	default:
		_, _ = s.sendData(false, payload) // the protocol has no answer to a refused message
	}
}

// forwardReliable forwards a reliable message. If the sender has to wait, it returns the recipients that are behind, and a channel that is
// closed when the sender's endpoint ends.
func (s *Session) forwardReliable(payload []byte) ([]*reader, <-chan struct{}) {
	if s.ended {
		return nil, nil
	}
	sequence := signal.DataSequence(payload)
	if sequence != 0 && sequence <= s.messages.lastSequence {
		return nil, nil // repeated by a client that resumed
	}
	s.messages.lastSequence = max(s.messages.lastSequence, sequence)
	if s.answerCall(payload) {
		return nil, nil
	}
	behind, _ := s.sendData(true, s.messages.renumber(payload, sequence))
	if len(behind) == 0 {
		return nil, nil
	}
	return behind, s.endpoint.Done()
}

// maxUnwaitedBytes is the number of bytes that a client may send between two waits for slow recipients. So clients that send little are not
// slowed down by the traffic of others.
const maxUnwaitedBytes = 64 << 10

// sendData sends a message of the participant, and returns the recipients that it has to wait for. The errors are those of signal.StampData.
func (s *seat) sendData(reliable bool, payload []byte) (behind []*reader, err error) {
	m, err := signal.StampData(payload, reliable, s.record, s.room.identityOf)
	if err != nil {
		s.room.rooms.metrics.dataRefused.Inc()
		s.log.Debug("data message refused", "err", err)
		return nil, err
	}
	if reliable {
		s.unwaitedBytes += len(payload)
		s.room.pastData.add(m, time.Now())
	}
	behind = s.room.deliver(m)
	for _, node := range s.room.handle.Data(m) {
		if reader := s.room.readers[node]; reader != nil && m.Reliable && reader.behind(time.Now()) {
			behind = append(behind, reader)
		}
	}
	if len(behind) == 0 || s.unwaitedBytes < maxUnwaitedBytes {
		return nil, nil
	}
	s.unwaitedBytes = 0
	return behind, nil
}

// mayReceive reports whether the participant gets a message that is addressed to it.
func (s *seat) mayReceive(m *mesh.DataMessage) bool {
	return s.record.ID != m.Sender && !s.record.Ringing() && !s.record.Viewer() && (!m.Metrics || s.record.Permission.CanSubscribeMetrics)
}

// deliverFrom delivers a message from another node. While a recipient on this node is behind, the sending node slows down its senders at
// our request.
func (r *Room) deliverFrom(m mesh.DataMessage) {
	if m.Reliable && r.holdReplayed(m) {
		return
	}
	behind := r.deliver(m)
	sender, known := r.state.Participant(m.Sender)
	if len(behind) == 0 || !known || r.throttled[sender.Node] {
		return
	}
	r.throttled[sender.Node] = true
	r.handle.TellBehind(sender.Node, readerBehind+1)
	r.rooms.wg.Go(func() {
		awaitReaders(behind, nil)
		r.post(func() {
			delete(r.throttled, sender.Node)
			r.handle.TellBehind(sender.Node, 0)
		})
	})
}

// deliver sends a data message to its destinations among the participants on this node. It returns those that are behind with reading
// reliable messages.
func (r *Room) deliver(m mesh.DataMessage) (behind []*reader) {
	if m.Sender == "" && r.pastData.nonces.repeated(signal.DataNonce(m.Payload)) {
		return nil
	}
	r.apply(r.state.Introduce(m.Sender)) // clients look up the sender of a message
	for _, s := range r.inProcess {
		to, ok := s.who.(participant.DataReceiver)
		if ok && s.mayReceive(&m) && (len(m.Destinations) == 0 || slices.Contains(m.Destinations, s.record.Identity)) {
			to.DataReceived(m)
		}
	}
	now := time.Now()
	send := func(s *Session) {
		if s.messages.held != nil && m.Reliable && s.record.ID != m.Sender {
			s.messages.held.add(m)
			return
		}
		if s.endpoint == nil || !s.mayReceive(&m) {
			return
		}
		err := s.endpoint.SendData(m.Reliable, m.Payload)
		if err != nil {
			r.rooms.metrics.dataDrops.Inc()
		}
		if !m.Reliable {
			return
		}
		missing := errors.Is(err, sfm.ErrSlowReader)
		if missing && !s.messages.missing {
			s.log.Info("participant reads too slowly and misses reliable data")
		}
		s.messages.missing = missing
		if s.messages.reader.behind(now) {
			behind = append(behind, s.messages.reader)
		}
	}
	if len(m.Destinations) == 0 {
		for _, s := range r.sessions {
			send(s)
		}
		return behind
	}
	for _, identity := range m.Destinations {
		if p, ok := r.state.ByIdentity(identity); ok {
			if s := r.sessions[p.ID]; s != nil {
				send(s)
			}
		}
	}
	return behind
}
