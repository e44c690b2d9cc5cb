package node

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/gossip"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
)

// buildCluster creates the cluster. It asks the links and the ownership table, which are built later, only once the node runs.
func (n *Node) buildCluster(incarnation uint64, reg prometheus.Registerer) {
	services := meshnet.Services{Network: n.mesh}
	n.cluster = cluster.New(cluster.Deps{
		Net: services, Metrics: reg, Incarnation: incarnation, Members: n.gossip.Members, Doubt: n.mesh.Doubt,
		Absent:  n.members.absentNodes,
		Link:    func(id mesh.NodeID) (up, known bool) { return n.cascade.Alive(id) },
		Answers: func() map[mesh.NodeID]time.Time { return n.cascade.Answers() },
		Keep:    func(id mesh.NodeID) func() { return n.cascade.Keep(id) },
		Report:  n.gossip.Report,
		Quorum:  func() bool { return n.ownership.Status().Ready },
	}, n.log)
	n.gossip.HandleReports(n.cluster.Reported)
	n.gossip.Subscribe(func(e gossip.Event) {
		n.regions.add(e.Node.Region)
		if e.Type == gossip.Updated {
			n.cluster.Describe(e.Node)
		} else {
			n.cluster.Refresh()
		}
	})
}
