package calls

import (
	"time"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// shared is what the parts of all projects know of their node. It is immutable.
type shared struct {
	cfg     Config
	self    mesh.NodeID
	region  mesh.Region
	cluster *cluster.Cluster
	clock   *cluster.Clock
	metrics *metrics
	joined  func() bool
	voters  func() int // may be nil
}

func newShared(cfg Config, deps *Deps, m *metrics) *shared {
	return &shared{
		cfg: cfg, self: deps.Cluster.Self(), region: deps.Region, cluster: deps.Cluster,
		clock: &cluster.Clock{Measure: deps.ClockBehind}, metrics: m, joined: deps.Joined, voters: deps.Voters,
	}
}

// shardOf returns the nodes that a user hashes to, the primary first.
func (sh *shared) shardOf(id string) []mesh.NodeID { return sh.cluster.Homes("user/"+id, shardNodes) }

func (sh *shared) primaryOf(id string) mesh.NodeID { return sh.cluster.Homes("user/"+id, 1)[0] }

// stretch returns how long to gather in this mesh what a mesh of three gathers for d, and at most limit. So further nodes add few writes.
func (sh *shared) stretch(d, limit time.Duration) time.Duration {
	return min(max(d*time.Duration(len(sh.cluster.Live()))/3, d), limit)
}

// isolated reports whether this node reaches no other, in a mesh that is meant to survive its loss. It then acknowledges no start, answer or end.
func (sh *shared) isolated() bool { return len(sh.cluster.Live()) == 1 && sh.redundant() }

// redundant reports whether the mesh is meant to survive the loss of a node.
func (sh *shared) redundant() bool {
	return sh.voters != nil && sh.voters() > 1
}
