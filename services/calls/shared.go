package calls

import (
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls/internal/wal"
	"github.com/meridian-sfu/meridian/tenant/account"
	"github.com/meridian-sfu/meridian/tenant/project"
)

// shared is what the services of all projects have in common. Only revoked changes after New.
type shared struct {
	cfg     Config
	self    mesh.NodeID
	cluster *cluster.Cluster
	clock   *cluster.Clock
	metrics *metrics
	table   *project.Table    // may be nil
	voters  func() int        // may be nil
	pending *wal.Log[version] // the calls whose end is not stored yet

	revocations account.Revocations // may be nil
	revoked     atomic.Uint64       // counts their changes
}

func (sh *shared) homes(id string) []mesh.NodeID { return sh.cluster.Homes("user/"+id, userHomes) }

func (sh *shared) home(id string) mesh.NodeID { return sh.cluster.Homes("user/"+id, 1)[0] }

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
