package node

import (
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/cluster/raft"
	"github.com/meridian-sfu/meridian/gossip"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// How long a node of release 0.4 that is away keeps its mesh from the point of no return.
const (
	fixedAwaitedFor     = 24 * time.Hour
	ephemeralAwaitedFor = time.Minute // also after this node's start, since it may not have heard of that one yet
)

// awaitsRelease04 reports whether a node that last ran release 0.4 is away, and may return.
func (ms *membership) awaitsRelease04() bool {
	return slices.ContainsFunc(ms.gossip.Absent(), func(p gossip.Peer) bool {
		away := time.Since(p.Seen)
		if !raft.IsRelease04(mesh.NodeInfo{Protocol: p.Protocol}) || away > fixedAwaitedFor || ms.revoked(p.Node) {
			return false
		}
		return !p.Ephemeral || min(away, time.Since(ms.started)) < ephemeralAwaitedFor
	})
}
