package directory

import (
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Limits of the recent messages of a room.
const (
	maxRecent      = 256
	maxRecentBytes = 1 << 20
	clockSlack     = 300 * time.Millisecond // the clocks of two nodes may differ by this much
)

// recent has the latest reliable messages to everybody, for nodes whose participants joined before a message was sent, although this node did not
// know of them yet.
type recent struct {
	list  []recentMessage // the oldest first
	bytes int
	nodes []mesh.NodeID // that have all of them
}

type recentMessage struct {
	mesh.DataMessage
	at time.Time
}

// add keeps a message that is sent to nodes, which have all earlier ones.
func (r *recent) add(d mesh.DataMessage, nodes []mesh.NodeID, now time.Time) {
	r.list, r.nodes = append(r.list, recentMessage{d, now}), nodes
	r.bytes += len(d.Payload)
	for len(r.list) > maxRecent || r.bytes > maxRecentBytes {
		r.drop()
	}
}

func (r *recent) drop() {
	r.bytes -= len(r.list[0].Payload)
	r.list[0] = recentMessage{}
	r.list = r.list[1:]
}

// catchUpLocked returns the other nodes with participants. Before, it sends the recent messages to those that have just become known.
func (m *messages) catchUpLocked(now time.Time) []mesh.NodeID {
	for len(m.recent.list) > 0 && now.Sub(m.recent.list[0].at) > recordTimeout {
		m.recent.drop()
	}
	all, _ := m.reach(nil)
	if len(m.recent.list) == 0 {
		return all
	}
	for _, node := range all {
		if slices.Contains(m.recent.nodes, node) {
			continue
		}
		joined := m.firstJoined(node).Add(-clockSlack)
		for _, r := range m.recent.list {
			if r.at.After(joined) {
				m.sendTo([]mesh.NodeID{node}, r.DataMessage)
			}
		}
	}
	m.recent.nodes = all
	return all
}

// firstJoined returns when the first participant of a node joined.
func (m *messages) firstJoined(node mesh.NodeID) (first time.Time) {
	m.room.mu.Lock()
	defer m.room.mu.Unlock()
	for _, p := range m.room.roster.Records[node] {
		if first.IsZero() || p.JoinedAt.Before(first) {
			first = p.JoinedAt
		}
	}
	return first
}
