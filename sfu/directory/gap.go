package directory

import (
	"slices"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/directorypb"
	"github.com/meridian-sfu/meridian/sfu/directory/wire"
)

// This file tells a node of reliable messages that it will not get. The notice takes their place in the feed, so it
// comes before any later message.

// Gap says that participants miss reliable messages.
type Gap struct {
	Destinations []mesh.Identity // empty: everybody
	Forgotten    []Forgotten     // if set, only a participant that lacks one of these misses something
}

// Forgotten is the latest message of a sender that its node cannot repeat for a participant that has moved.
type Forgotten struct {
	Sender   mesh.ParticipantID
	Sequence uint32
	Recent   bool // It was sent in the time that a client may take to resume.
}

// TellForgotten tells the node to which a participant has moved which messages are not repeated.
func (h *Handle) TellForgotten(to mesh.Identity, forgotten []Forgotten) {
	m := &h.room.messages
	m.mu.Lock()
	defer m.mu.Unlock()
	gap := Gap{[]mesh.Identity{to}, forgotten}
	nodes, _ := m.reach(gap.Destinations)
	for _, node := range nodes {
		m.sendGap(node, gap)
	}
}

// lost tells a node of a message that was dropped, unless it knows already that these destinations have a gap. The
// caller holds mu.
func (m *messages) lost(node mesh.NodeID, destinations []mesh.Identity) {
	if m.gaps == nil {
		m.gaps = map[mesh.NodeID]map[mesh.Identity]bool{}
	}
	told := m.gaps[node]
	if told == nil {
		told = map[mesh.Identity]bool{}
		m.gaps[node] = told
	}
	if told[""] {
		return
	}
	if len(destinations) == 0 {
		told[""] = true
		m.sendGap(node, Gap{})
		return
	}
	var untold []mesh.Identity
	for _, identity := range destinations {
		if nodes, _ := m.reach([]mesh.Identity{identity}); !told[identity] && slices.Contains(nodes, node) {
			told[identity], untold = true, append(untold, identity)
		}
	}
	if len(untold) > 0 {
		m.sendGap(node, Gap{Destinations: untold})
	}
}

// sendGap numbers and queues a notice, in a share of its own. The caller holds mu.
func (m *messages) sendGap(node mesh.NodeID, gap Gap) {
	m.number++
	w := &pb.Gap{Number: m.number, Destinations: wire.Convert[string](gap.Destinations)}
	for _, f := range gap.Forgotten {
		one := &pb.Forgotten{Sender: string(f.Sender), Sequence: f.Sequence, Recent: f.Recent}
		w.Forgotten = append(w.Forgotten, one)
	}
	frames, encoded := m.room.d.frames, m.encode(&pb.Frame{Body: &pb.Frame_Gap{Gap: w}})
	if !frames.SendKept(node, encoded, "\x00"+string(m.room.name)) {
		frames.SendEncoded(node, encoded)
	}
}

func (m *messages) receiveGap(peer mesh.NodeID, w *pb.Gap) {
	if !m.isNew(peer, w.GetNumber()) {
		return
	}
	gap := Gap{Destinations: wire.Convert[mesh.Identity](w.GetDestinations())}
	for _, f := range w.GetForgotten() {
		sender := mesh.ParticipantID(f.GetSender())
		gap.Forgotten = append(gap.Forgotten, Forgotten{sender, f.GetSequence(), f.GetRecent()})
	}
	m.room.d.deps.Handler.DataLost(m.room.name, gap)
}
