package directory

import (
	"math"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/directorypb"
)

// backlogValid is the lifetime of a report, because the report that ends it may be lost.
const backlogValid = 5 * time.Second

// backlogReport is the amount of reliable data that the participants on another node have not read yet, as reported by that node.
type backlogReport struct {
	bytes int
	until time.Time
}

// DataBehind returns the number of bytes of the room's reliable messages that wait to be sent to a node, or to be read by its participants.
// Messages beyond the room's share of the queue are dropped.
func (h *Handle) DataBehind(node mesh.NodeID) int {
	r := h.room
	r.mu.Lock()
	there := r.messages.backlogs[node]
	r.mu.Unlock()
	waiting := r.d.frames.Waiting(node, string(r.name))
	if time.Now().Before(there.until) {
		waiting += there.bytes
	}
	return waiting
}

// TellBehind reports to a node the number of bytes of reliable messages that the participants on this node have not read yet. 0 means that
// senders no longer have to wait.
func (h *Handle) TellBehind(node mesh.NodeID, bytes uint64) {
	r := h.room
	r.mu.Lock()
	epoch, ended := r.meta.Epoch, r.ended
	r.mu.Unlock()
	if !ended {
		r.d.send(node, &pb.Frame{Room: string(r.name), Epoch: epoch, Body: &pb.Frame_Behind{Behind: &pb.Behind{Bytes: bytes}}})
	}
}

func (m *messages) receiveBacklog(peer mesh.NodeID, bytes uint64) {
	m.room.mu.Lock()
	defer m.room.mu.Unlock()
	if bytes == 0 {
		delete(m.backlogs, peer)
		return
	}
	m.backlogs[peer] = backlogReport{int(min(bytes, math.MaxInt32)), time.Now().Add(backlogValid)} // #nosec G115 -- bounded
}
