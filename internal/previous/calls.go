package previous

import (
	"context"
	"hash/fnv"
	"io"
	"log/slog"
	"slices"

	"github.com/meridian-sfu/meridian/internal/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Calls is the protocol of calls with the nodes of the previous release, and with no others.
type Calls struct {
	*Peers
	cluster *cluster.Cluster
	tracker *Tracker
}

// NewCalls registers the protocol. Call it before the cluster runs, and before making the feeds and records that ask it.
func NewCalls(c *cluster.Cluster, h Handler, log *slog.Logger) *Calls {
	bridge, _ := c.Bridge().(*Bridge)
	tracker := Track(c)
	return &Calls{NewPeers("calls", previousOnly{c.Self(), bridge}, tracker.Live, h, log), c, tracker}
}

// Has reports whether a node is a live one of the previous release.
func (c *Calls) Has(node mesh.NodeID) bool { return slices.Contains(c.tracker.Live(), node) }

// Successor returns the node that the previous release expects to take a call over: the live one with the greatest hash of its name and the call's
// ID. It returns "" if no node of that release is live.
func (c *Calls) Successor(id string) (node mesh.NodeID) {
	if len(c.tracker.Live()) == 0 {
		return ""
	}
	var greatest uint64
	for _, candidate := range c.cluster.Live() {
		h := fnv.New64a()
		_, _ = h.Write([]byte(string(candidate) + id)) // A hash does not fail.
		if sum := h.Sum64(); sum >= greatest {
			node, greatest = candidate, sum
		}
	}
	return node
}

// previousOnly is a network without streams to or from the nodes of this release. Two of them would otherwise keep the streams that they had before
// one was upgraded. Without a bridge it has no streams at all.
type previousOnly struct {
	self   mesh.NodeID
	bridge *Bridge
}

func (n previousOnly) NodeID() mesh.NodeID { return n.self }

func (n previousOnly) refuses(peer mesh.NodeID) bool {
	info, _ := n.bridge.lookup(peer)
	return info.Incarnation != 0
}

func (n previousOnly) OpenService(ctx context.Context, peer mesh.NodeID, name string) (io.ReadWriteCloser, error) {
	if n.bridge == nil || n.refuses(peer) {
		return nil, cluster.ErrUnknown
	}
	return n.bridge.net.OpenService(ctx, peer, name)
}

func (n previousOnly) HandleService(name string, h func(mesh.NodeID, io.ReadWriteCloser)) {
	if n.bridge == nil {
		return
	}
	n.bridge.net.HandleService(name, func(peer mesh.NodeID, s io.ReadWriteCloser) {
		if n.refuses(peer) {
			_ = s.Close()
			return
		}
		h(peer, s)
	})
}
