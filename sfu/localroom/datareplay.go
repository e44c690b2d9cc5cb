package localroom

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/directory"
	"github.com/meridian-sfu/meridian/sfu/signal"
)

// This file repeats reliable data for clients that resume on another node, because messages on their way were lost with the former one:
//
//   - to the client: every node repeats the recent messages of its own participants as soon as the record names the new node (Room.resend).
//     The new node holds all messages for the client until these have come, and then sends those that the client lacks in their order.
//   - from the client: it repeats what follows the latest message that the new node has seen. Every node drops what it had already.
//
// A node also names the messages that it can no longer repeat. A client that lacks one of them is disconnected.

const (
	dataMemory      = 15 * time.Second       // as long as a client may resume
	maxRecentBytes  = 1 << 20                // of a room, from the participants on this node
	maxHeldBytes    = 16 << 20               // for one client
	forgottenMemory = 5 * time.Minute        // as long as a slow client may take to read its backlog
	maxForgotten    = 4096                   // pairs of a sender and a destination
	holdFor         = 500 * time.Millisecond // after the record named this node: longer than a round trip between nodes
	rejoinSequences = 1 << 20                // between the numbers of a client's messages before and after it joined again
	sequenceField   = 16                     // number of DataPacket.sequence
)

// pastData is what a room remembers of data messages.
type pastData struct {
	nonces nonces
	recent []recentMessage // reliable ones from participants on this node, oldest first
	bytes  int             // of recent
	latest map[mesh.ParticipantID]uint32

	forgotten map[conversation]sentMessage // the latest that has left recent
	sweptAt   time.Time                    // of forgotten
}

// conversation is a sender with one of its destinations. An empty one stands for everybody.
type conversation struct {
	from mesh.ParticipantID
	to   mesh.Identity
}

type sentMessage struct {
	sequence uint32
	at       time.Time
}

type recentMessage struct {
	mesh.DataMessage
	at time.Time
}

// add remembers a message of a participant on this node.
func (d *pastData) add(m mesh.DataMessage, now time.Time) {
	d.note(m)
	d.recent = append(d.recent, recentMessage{m, now})
	d.bytes += len(m.Payload)
	d.expire(now)
}

func (d *pastData) expire(now time.Time) {
	n := 0
	for ; n < len(d.recent) && (d.bytes > maxRecentBytes || now.Sub(d.recent[n].at) > dataMemory); n++ {
		d.bytes -= len(d.recent[n].Payload)
		d.forget(d.recent[n])
		d.recent[n] = recentMessage{}
	}
	d.recent = d.recent[n:]
	if now.Sub(d.sweptAt) > dataMemory {
		d.sweptAt = now
		maps.DeleteFunc(d.forgotten, func(_ conversation, m sentMessage) bool { return now.Sub(m.at) > forgottenMemory })
	}
}

func (d *pastData) forget(m recentMessage) {
	sent := sentMessage{signal.DataSequence(m.Payload), m.at}
	if sent.sequence == 0 || m.Metrics {
		return
	}
	if d.forgotten == nil {
		d.forgotten = map[conversation]sentMessage{}
	}
	to := m.Destinations
	if len(to) == 0 || len(d.forgotten)+len(to) > maxForgotten {
		to = []mesh.Identity{""}
	}
	for _, identity := range to {
		d.forgotten[conversation{m.Sender, identity}] = sent
	}
}

// forgottenFor returns the latest messages for a participant that since no longer has.
func (d *pastData) forgottenFor(p mesh.Participant, now time.Time) (out []directory.Forgotten) {
	d.expire(now)
	for c, m := range d.forgotten {
		if c.from != p.ID && (c.to == "" || c.to == p.Identity) && m.at.After(p.JoinedAt) && len(out) < maxForgotten {
			recent := now.Sub(m.at) < dataMemory
			out = append(out, directory.Forgotten{Sender: c.from, Sequence: m.sequence, Recent: recent})
		}
	}
	return out
}

// note records the number of a message, and reports whether it is new.
func (d *pastData) note(m mesh.DataMessage) bool {
	sequence := signal.DataSequence(m.Payload)
	if sequence == 0 || m.Sender == "" {
		return true
	}
	if sequence <= d.latest[m.Sender] {
		return false
	}
	if d.latest == nil {
		d.latest = map[mesh.ParticipantID]uint32{}
	}
	d.latest[m.Sender] = sequence
	return true
}

// since returns the recent messages for a participant.
func (d *pastData) since(p mesh.Participant) (out []mesh.DataMessage) {
	for _, m := range d.recent {
		if m.Sender != p.ID && m.at.After(p.JoinedAt) && time.Since(m.at) < dataMemory && (len(m.Destinations) == 0 || slices.Contains(m.Destinations, p.Identity)) {
			out = append(out, m.DataMessage)
		}
	}
	return out
}

// resend sends the recent messages of this node's participants to one that has moved to another node.
func (r *Room) resend(p mesh.Participant) {
	if forgotten := r.pastData.forgottenFor(p, time.Now()); len(forgotten) > 0 {
		r.handle.TellForgotten(p.Identity, forgotten)
	}
	for _, m := range r.pastData.since(p) {
		m.Destinations = []mesh.Identity{p.Identity}
		r.handle.Data(m)
	}
}

// heldMessages are the messages for a client until it has resumed. Afterwards it tells which ones the client has.
type heldMessages struct {
	list     []mesh.DataMessage
	bytes    int
	released bool
	had      map[mesh.ParticipantID]uint32 // the latest that the client had of each sender when it came
	last     map[mesh.ParticipantID]uint32 // the latest that it has got from this node
	seen     map[messageID]bool            // all that were held or sent
}

type messageID struct {
	sender   mesh.ParticipantID
	sequence uint32
}

// see notes a message, and reports whether it is the first time.
func (h *heldMessages) see(id messageID) bool {
	if h.seen == nil {
		h.seen, h.last = map[messageID]bool{}, map[mesh.ParticipantID]uint32{}
	}
	first := id.sequence == 0 || !h.seen[id]
	h.seen[id] = true
	return first
}

// add holds a message, and reports whether there is space for it.
func (h *heldMessages) add(m mesh.DataMessage) bool {
	if h.see(messageID{m.Sender, signal.DataSequence(m.Payload)}) {
		h.list, h.bytes = append(h.list, m), h.bytes+len(m.Payload)
	}
	return h.bytes <= maxHeldBytes
}

// release returns what the client lacks: each sender's messages in their order, once.
func (h *heldMessages) release() (out []mesh.DataMessage) {
	type numbered struct {
		mesh.DataMessage
		sequence uint32
	}
	all := make([]numbered, len(h.list))
	for i, m := range h.list {
		all[i] = numbered{m, signal.DataSequence(m.Payload)}
	}
	slices.SortStableFunc(all, func(a, b numbered) int {
		return cmp.Or(cmp.Compare(a.Sender, b.Sender), cmp.Compare(a.sequence, b.sequence))
	})
	for _, m := range all {
		if m.sequence == 0 || m.sequence > h.had[m.Sender] {
			h.last[m.Sender], out = m.sequence, append(out, m.DataMessage)
		}
	}
	h.list, h.bytes, h.released = nil, 0, true
	return out
}

// pass judges a message after the release: the client lacks it or not, and may have got a later one already.
func (h *heldMessages) pass(m mesh.DataMessage) (lacks, late bool) {
	id := messageID{m.Sender, signal.DataSequence(m.Payload)}
	if id.sequence == 0 {
		return true, false
	}
	if !h.see(id) || id.sequence <= h.had[m.Sender] {
		return false, false
	}
	late = id.sequence < h.last[m.Sender]
	h.last[m.Sender] = max(h.last[m.Sender], id.sequence)
	return true, late
}

// lacks reports whether the client has missed a message that cannot be repeated. h may be nil.
func (h *heldMessages) lacks(forgotten []directory.Forgotten) bool {
	return h != nil && slices.ContainsFunc(forgotten, func(f directory.Forgotten) bool {
		had, named := h.had[f.Sender] // SDKs name only the senders that they have heard of lately.
		return (named || f.Recent) && had < f.Sequence && !h.seen[messageID{f.Sender, had + 1}]
	})
}

// receiveReliable sends a reliable message to the client, or holds it while the client resumes.
func (s *Session) receiveReliable(m mesh.DataMessage) {
	held, lacks, late := s.messages.held, true, false
	switch {
	case held == nil:
	case held.released:
		lacks, late = held.pass(m)
	default:
		lacks, late = false, !held.add(m)
	}
	if late {
		s.missData()
	} else if lacks {
		s.sendReliable(m.Payload)
	}
}

// deliverReplayed handles a message from another node that this node has had before.
func (r *Room) deliverReplayed(m mesh.DataMessage) {
	if len(m.Destinations) != 1 {
		return
	}
	for s := range r.addressed(m.Destinations) {
		if s.messages.held != nil && s.mayReceive(&m) {
			s.receiveReliable(m)
		}
	}
}

// holdData begins to hold the messages for a client that resumes from another node.
func (s *Session) holdData() {
	s.messages.held = &heldMessages{}
	s.messages.rejoins = s.req.Claims.Rejoins
	if latest, before := s.room.pastData.latest[s.record.ID], s.messages.rejoins*rejoinSequences; latest > before {
		s.messages.lastSequence = latest - before
	}
}

// releaseData sends the messages that the client lacks, after those of other nodes have come.
func (s *Session) releaseData() {
	if s.messages.held == nil {
		return
	}
	held, past := s.messages.held, &s.room.pastData
	forgotten := past.forgottenFor(s.record, time.Now())
	for _, m := range past.since(s.record) {
		if s.mayReceive(&m) {
			held.add(m) // a later one finds that there is no space
		}
	}
	after := func(d time.Duration, f func()) { time.AfterFunc(d, func() { s.room.post(f) }) }
	after(holdFor, func() {
		if held.lacks(forgotten) {
			s.missData()
		}
		for _, m := range held.release() {
			if !s.ended {
				s.sendReliable(m.Payload)
			}
		}
	})
	after(dataMemory, func() { s.messages.held = nil })
}

// isAnnounced reports whether the other nodes know that the participant is here, and accept its data. If not, it tells them.
func (s *Session) isAnnounced() bool {
	if s.arrival == nil || s.arrival.announced {
		return true
	}
	s.settle()
	s.arrival.announced = true
	return false
}

// renumber gives a message the number that it has for others: a client that joined again counts from the beginning, and receivers would take
// its messages for repetitions.
func (m *messages) renumber(payload []byte, sequence uint32) []byte {
	if m.rejoins == 0 || sequence == 0 {
		return payload
	}
	payload = protowire.AppendTag(slices.Clip(payload), sequenceField, protowire.VarintType) // the last value of a field counts
	return protowire.AppendVarint(payload, uint64(m.rejoins*rejoinSequences+sequence))
}
