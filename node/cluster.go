package node

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/gossip"
	"github.com/meridian-sfu/meridian/internal/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/internal/previous"
)

// buildCluster creates the cluster. It asks the links and the ownership table, which are built later, only once the node runs.
func (n *Node) buildCluster(incarnation uint64, reg prometheus.Registerer) {
	services := meshnet.Services{Network: n.mesh}
	n.cluster = cluster.New(cluster.Deps{
		Net: services, Metrics: reg, Incarnation: incarnation, Members: n.gossip.Members, Doubt: n.mesh.Doubt,
		Link:     func(id mesh.NodeID) (up, known bool) { return n.cascade.Alive(id) },
		Quorum:   func() bool { return n.ownership.Status().Ready },
		Previous: previous.NewBridge(services, n.gossip.Lookup),
	}, n.log)
	n.gossip.Subscribe(func(gossip.Event) { n.cluster.Refresh() })
}
