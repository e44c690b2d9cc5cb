package node

import (
	"github.com/meridian-sfu/meridian/cascade/route"
	"github.com/meridian-sfu/meridian/cascade/upstream"
	"github.com/meridian-sfu/meridian/gossip"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/health"
)

// upstreamDeps connects package upstream with gossip, which knows the members of the mesh and their distances.
func (n *Node) upstreamDeps() upstream.Deps {
	return upstream.Deps{
		Self: n.cfg.ID, Region: n.cfg.Region,
		Members: func() (nodes []route.Node) {
			members := n.gossip.Members()
			outlier := health.Outliers(members)
			for _, m := range members {
				nodes = append(nodes, route.Node{ID: m.ID, Region: m.Region, Draining: m.Draining || outlier(m)})
			}
			return nodes
		},
		RegionOf: func(id mesh.NodeID) (mesh.Region, bool) {
			m, ok := n.gossip.Lookup(id)
			return m.Region, ok
		},
		Pin:       n.pins.pinOf,
		Distance:  n.gossip.Distance,
		Subscribe: func(f func()) (cancel func()) { return n.gossip.Subscribe(func(gossip.Event) { f() }) },
	}
}
