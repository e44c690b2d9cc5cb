package directory

import (
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/directorypb"
)

// This file checks the epochs of frames. Only the node that the ownership table names for an epoch may decide under it. A new owner's frames
// can arrive before the change of the table, so they wait for it, for at most Config.CallTimeout.

// maxEarly limits the frames that wait in one room. An owner repeats its evictions when the edge reports.
const maxEarly = 64

// early is a decision under an epoch that the table does not have yet.
type early struct {
	peer  mesh.NodeID
	epoch uint64
	frame *pb.Frame // nil for updates, which the owner's snapshot replaces
	until time.Time
}

// isDecision reports whether only an owner sends such a frame.
func isDecision(f *pb.Frame) bool {
	switch f.GetBody().(type) {
	case *pb.Frame_Update, *pb.Frame_Command, *pb.Frame_EndProposal, *pb.Frame_Ended:
		return true
	}
	return false
}

// fence reports whether a frame may take effect now. Otherwise it is refused, or waits.
func (c *claim) fence(peer mesh.NodeID, f *pb.Frame) bool {
	switch epoch := f.GetEpoch(); {
	case !c.known:
		return true
	case epoch < c.owner.Epoch:
		c.refuseStale(peer, epoch)
	case !isDecision(f) || epoch == c.owner.Epoch && peer == c.owner.Node:
		return true
	case epoch == c.owner.Epoch:
		c.refuseForged(peer, epoch)
	default:
		c.hold(peer, f)
	}
	return false
}

func (c *claim) hold(peer mesh.NodeID, f *pb.Frame) {
	x := early{peer, f.GetEpoch(), f, time.Now().Add(c.room.d.cfg.CallTimeout)}
	if f.GetUpdate() != nil {
		if x.frame = nil; slices.ContainsFunc(c.early, func(o early) bool { return o.peer == peer && o.frame == nil }) {
			return
		}
	}
	if len(c.early) == maxEarly {
		c.room.d.metrics.dropped.WithLabelValues(dropEarly).Inc()
		return
	}
	c.early = append(c.early, x)
}

// settleEarly applies the frames whose epoch the table has confirmed, and refuses those for which it has not in time.
func (c *claim) settleEarly(now time.Time) {
	waiting := c.early
	c.early = nil
	for _, x := range waiting {
		switch {
		case !c.known || c.room.finished: // the room has ended
		case x.epoch > c.owner.Epoch && now.Before(x.until):
			c.early = append(c.early, x)
		case x.epoch > c.owner.Epoch, x.epoch == c.owner.Epoch && x.peer != c.owner.Node:
			c.refuseForged(x.peer, x.epoch)
		case x.frame != nil:
			c.room.receive(x.peer, x.frame)
		}
	}
}

// refuseStale counts a frame of an earlier epoch. Some are on their way whenever a room changes its owner.
func (c *claim) refuseStale(peer mesh.NodeID, epoch uint64) {
	d := c.room.d
	if d.metrics.stale.Inc(); d.problems.IsNew("stale", string(peer)) {
		d.log.Info("frame of an earlier epoch refused", "node", string(peer), "room", c.room.name, "epoch", epoch, "current", c.owner.Epoch)
	}
}

func (c *claim) refuseForged(peer mesh.NodeID, epoch uint64) {
	d := c.room.d
	if d.metrics.forged.Inc(); d.problems.IsNew("forged", string(peer)) {
		d.log.Warn("decision refused: the ownership table does not name its sender as the owner of that epoch",
			"node", string(peer), "room", c.room.name, "epoch", epoch, "owner", string(c.owner.Node), "current", c.owner.Epoch)
	}
}
