package directory

import (
	"slices"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/directorypb"
	"github.com/meridian-sfu/meridian/node/directory/wire"
)

// This file sends data messages to other nodes. Messages go directly to their nodes, but records go through the owner. So a message from a new
// participant may arrive before the participant's record, and the destination of a reply is still unknown. Reliable messages wait up to
// recordTimeout for the record.
//
// For the same reason a node may not know yet that another one has participants. Reliable messages to everybody are kept for recordTimeout
// (recent.go).

const (
	recordTimeout = 3 * time.Second
	maxAwaiting   = 256 // messages
)

// awaiting is a reliable message to an identity without a known record.
type awaiting struct {
	mesh.DataMessage
	until time.Time
}

// messages exchanges a room's data messages with other nodes.
type messages struct {
	room     *room
	mu       sync.Mutex // held while a message is numbered and queued, so that the numbers grow in every feed
	number   uint64     // guarded by mu; number of the latest reliable message
	awaiting []awaiting // guarded by mu; messages to participants whose records are not known yet
	recent   recent     // guarded by mu; messages to everybody

	received map[mesh.NodeID]uint64        // number of the latest reliable message from each node; owned by room.run
	backlogs map[mesh.NodeID]backlogReport // guarded by room.mu; of nodes with slow readers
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
			if len(m.awaiting) == maxAwaiting {
				m.room.d.metrics.dropped.WithLabelValues(dropUnknown).Inc()
				continue
			}
			late := d
			late.Destinations = []mesh.Identity{identity}
			m.awaiting = append(m.awaiting, awaiting{late, time.Now().Add(recordTimeout)})
		}
	}
	m.sendTo(nodes, d)
	return nodes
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
		m.sendTo(nodes, a.DataMessage)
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
	m.room.mu.Lock()
	epoch := m.room.meta.Epoch
	m.room.mu.Unlock()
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
	encoded := encode(&pb.Frame{Room: string(m.room.name), Epoch: epoch, Body: &pb.Frame_Data{Data: w}})
	for _, node := range nodes {
		if feed.SendKept(node, encoded, share) {
			m.room.d.metrics.data.WithLabelValues("out").Inc()
		}
	}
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
	if n := w.GetNumber(); n != 0 {
		if n <= m.received[peer] {
			return // A feed repeats kept messages after it has dropped others.
		}
		m.received[peer] = n
	}
	m.room.d.metrics.data.WithLabelValues("in").Inc()
	m.room.d.deps.Handler.Data(m.room.name, d)
}
