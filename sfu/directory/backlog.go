package directory

import (
	"maps"
	"math"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/directorypb"
)

// backlogValid is the lifetime of a report, because the report that ends it may be lost.
const backlogValid = 5 * time.Second

// backlogReport is the amount of a sender's reliable data that the participants on another node have not read yet.
type backlogReport struct {
	bytes int
	until time.Time
}

// backlogKey is the node that has reported a backlog, and the sender. A node of release 0.4 names none.
type backlogKey struct {
	node   mesh.NodeID
	sender mesh.ParticipantID
}

// DataBehind returns the number of bytes of the room's reliable messages that wait to be sent to a node. Messages
// beyond the room's share of the queue are dropped, and that node's Handler gets a Gap.
func (h *Handle) DataBehind(node mesh.NodeID) int {
	return h.room.d.frames.Waiting(node, string(h.room.name))
}

// ReadersBehind returns what a node has last said about a sender by TellBehind. A node of release 0.4 keeps little for
// its readers, so any backlog there counts as the largest, and for all senders.
func (h *Handle) ReadersBehind(node mesh.NodeID, sender mesh.ParticipantID) int {
	r, now := h.room, time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	if now.Before(r.messages.backlogs[backlogKey{node: node}].until) {
		return math.MaxInt32
	}
	if there := r.messages.backlogs[backlogKey{node, sender}]; now.Before(there.until) {
		return there.bytes
	}
	return 0
}

// TellBehind reports to a sender's node how many bytes its recipients on this node have not read yet. 0 means that the
// sender no longer has to wait.
func (h *Handle) TellBehind(node mesh.NodeID, sender mesh.ParticipantID, bytes uint64) {
	if m := &h.room.messages; !h.room.over() {
		behind := &pb.Behind{Bytes: bytes, Sender: string(sender)}
		h.room.d.frames.SendEncoded(node, m.encode(&pb.Frame{Body: &pb.Frame_Behind{Behind: behind}}))
	}
}

func (m *messages) receiveBacklog(peer mesh.NodeID, w *pb.Behind) {
	now, key := time.Now(), backlogKey{peer, mesh.ParticipantID(w.GetSender())}
	m.room.mu.Lock()
	defer m.room.mu.Unlock()
	maps.DeleteFunc(m.backlogs, func(k backlogKey, b backlogReport) bool { return k == key || now.After(b.until) })
	if bytes := int(min(w.GetBytes(), math.MaxInt32)); bytes > 0 { // #nosec G115 -- bounded
		m.backlogs[key] = backlogReport{bytes, now.Add(backlogValid)}
	}
}
