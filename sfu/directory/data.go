package directory

import (
	"slices"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/directorypb"
	"github.com/meridian-sfu/meridian/sfu/directory/wire"
)

// This file sends data messages to other nodes. Messages go directly to their nodes, but records go through the owner. So a message from a new
// participant may arrive before the participant's record, and the destination of a reply is still unknown. Reliable messages wait up to
// recordTimeout for the record.
//
// For the same reason a node may not know yet that another one has participants. Reliable messages to everybody are kept for recordTimeout
// (recent.go).

const (
	recordTimeout = 3 * time.Second
	maxAwaiting   = 256 // messages; as many again only stand for those that had no space
)

// awaiting is a reliable message to an identity without a known record.
type awaiting struct {
	mesh.DataMessage
	until time.Time
	lost  bool // It had no space, so its destination has a gap.
}

// messages exchanges a room's data messages with other nodes.
type messages struct {
	room     *room
	mu       sync.Mutex // held while a message is numbered and queued, so that the numbers grow in every feed
	number   uint64     // guarded by mu; number of the latest reliable message
	awaiting []awaiting // guarded by mu; messages to participants whose records are not known yet
	recent   recent     // guarded by mu; messages to everybody

	// gaps has the destinations that a node was told a gap of since its latest message; "" is everybody. Guarded by mu.
	gaps map[mesh.NodeID]map[mesh.Identity]bool

	received map[mesh.NodeID]uint64       // number of the latest reliable message from each node; owned by room.run
	backlogs map[backlogKey]backlogReport // guarded by room.mu; of nodes with slow readers
}

// send sends a message to the other nodes that have a destination, and returns these nodes.
func (m *messages) send(d mesh.DataMessage) []mesh.NodeID {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.sendAwaitingLocked()
	if len(d.Destinations) == 0 {
		nodes := m.catchUpLocked(time.Now())
		if d.Reliable {
			m.recent.add(d, nodes, time.Now())
		}
		m.sendTo(nodes, d)
		return nodes
	}
	nodes, unknown := m.reach(d.Destinations)
	if d.Reliable {
		for _, identity := range unknown {
			m.await(d, identity)
		}
	}
	m.sendTo(nodes, d)
	return nodes
}

// await keeps a message for an unknown identity, or the fact that there was no space for it. The caller holds mu.
func (m *messages) await(d mesh.DataMessage, identity mesh.Identity) {
	d.Destinations = []mesh.Identity{identity}
	a := awaiting{d, time.Now().Add(recordTimeout), len(m.awaiting) >= maxAwaiting}
	if a.lost {
		m.room.d.metrics.dropped.WithLabelValues(dropUnknown).Inc()
		noted := func(o awaiting) bool { return o.lost && o.Destinations[0] == identity }
		if a.Payload = nil; len(m.awaiting) >= 2*maxAwaiting || slices.ContainsFunc(m.awaiting, noted) {
			return
		}
	}
	m.awaiting = append(m.awaiting, a)
}

// sendAwaiting sends the waiting messages whose destination has appeared, and drops those that waited too long.
func (m *messages) sendAwaiting() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.sendAwaitingLocked()
	if len(m.recent.list) > 0 {
		m.catchUpLocked(time.Now())
	}
}

func (m *messages) sendAwaitingLocked() {
	if len(m.awaiting) == 0 {
		return
	}
	now := time.Now()
	m.awaiting = slices.DeleteFunc(m.awaiting, func(a awaiting) bool {
		nodes, unknown := m.reach(a.Destinations)
		if len(unknown) > 0 {
			if now.Before(a.until) {
				return false
			}
			m.room.d.metrics.dropped.WithLabelValues(dropUnknown).Inc()
		}
		if !a.lost {
			m.sendTo(nodes, a.DataMessage)
			return true
		}
		for _, node := range nodes {
			m.lost(node, a.Destinations)
		}
		return true
	})
}

// reach is roster.Reach for a room that may have ended.
func (m *messages) reach(destinations []mesh.Identity) (nodes []mesh.NodeID, unknown []mesh.Identity) {
	m.room.mu.Lock()
	defer m.room.mu.Unlock()
	if m.room.ended {
		return nil, nil
	}
	return m.room.roster.Reach(destinations)
}

// sendTo numbers and queues a message. The caller holds mu.
func (m *messages) sendTo(nodes []mesh.NodeID, d mesh.DataMessage) {
	if len(nodes) == 0 {
		return
	}
	w := wire.EncodeData(d)
	feed, share := m.room.d.lossy, ""
	if d.Reliable {
		feed, share = m.room.d.frames, string(m.room.name)
		m.number++
		w.Number = m.number
	}
	if wire.CheckData(w) != nil {
		m.room.d.metrics.dropped.WithLabelValues(dropInvalid).Inc()
		return
	}
	encoded := m.encode(&pb.Frame{Body: &pb.Frame_Data{Data: w}})
	for _, node := range nodes {
		switch {
		case feed.SendKept(node, encoded, share):
			if m.room.d.metrics.data.WithLabelValues("out").Inc(); d.Reliable {
				delete(m.gaps, node)
			}
		case d.Reliable:
			m.lost(node, d.Destinations)
		}
	}
}

// encode is room.encode for any goroutine.
func (m *messages) encode(f *pb.Frame) cluster.Encoded[pb.Frame] {
	m.room.mu.Lock()
	f.Room, f.Epoch = string(m.room.name), m.room.meta.Epoch
	m.room.mu.Unlock()
	return encode(f)
}

// isNew reports whether a numbered frame is new: a feed repeats kept ones after it has dropped others.
func (m *messages) isNew(peer mesh.NodeID, number uint64) bool {
	before := m.received[peer]
	m.received[peer] = max(before, number)
	return number == 0 || number > before
}

// receive passes a message from a peer to the Handler, once.
func (m *messages) receive(peer mesh.NodeID, w *pb.Data) {
	d := wire.DecodeData(w)
	for node, records := range m.room.roster.Records {
		if _, here := records[d.Sender]; here && node != peer {
			m.room.d.metrics.dropped.WithLabelValues(dropForeign).Inc()
			return
		}
	}
	if !m.isNew(peer, w.GetNumber()) {
		return
	}
	m.room.d.metrics.data.WithLabelValues("in").Inc()
	m.room.d.deps.Handler.Data(m.room.name, d)
}
