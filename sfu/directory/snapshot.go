package directory

import (
	"time"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/directorypb"
)

// This file sends snapshots. One can be larger than the queue to a node, and take longer than the timeouts after which
// it is asked for again. So the queue has space for one snapshot of each room and epoch, and a large one is not
// repeated while it is on its way: the changes that follow it bring it up to date.

// sentSnapshot is the latest snapshot for a node.
type sentSnapshot struct {
	last   cluster.Mark
	frames int
	epoch  uint64
	edge   *edge // on the owner; a node that was dropped and has returned is another edge
}

// beginSnapshot returns the function that sends the frames of a snapshot, or nil if the snapshot is not needed.
func (r *room) beginSnapshot(to mesh.NodeID, epoch uint64, e *edge) func(*pb.Frame) {
	if was := r.snapshots[to]; was != nil && was.epoch == epoch && was.edge == e && r.d.frames.Pending(to, was.last) {
		if was.frames > 1 {
			return nil
		}
		return r.sender(to)
	}
	if r.snapshots == nil {
		r.snapshots = map[mesh.NodeID]*sentSnapshot{}
	}
	s := &sentSnapshot{epoch: epoch, edge: e}
	r.snapshots[to] = s
	return func(f *pb.Frame) {
		s.last = r.d.frames.SendState(to, r.encode(f))
		s.frames++
	}
}

// awaitRest keeps the records of a node whose snapshot is still arriving, under whichever epoch.
func (r *room) awaitRest(peer mesh.NodeID) {
	if e := r.edges[peer]; e != nil && !e.keepUntil.IsZero() {
		e.keepUntil = time.Now().Add(r.d.cfg.EdgeGrace)
	}
}
