package cluster

import (
	"slices"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Inside reports whether a node is known to be one that may have what is pinned to some regions.
func (c *Cluster) Inside(pin mesh.Pin, id mesh.NodeID) bool {
	inside, _ := c.locate(pin, id)
	return inside
}

// Outside reports whether a node is known not to be such a node. One that gossip does not list is neither Inside nor Outside.
func (c *Cluster) Outside(pin mesh.Pin, id mesh.NodeID) bool {
	inside, known := c.locate(pin, id)
	return known && !inside
}

func (c *Cluster) locate(pin mesh.Pin, id mesh.NodeID) (inside, known bool) {
	if pin == "" {
		return true, true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if id == c.self {
		return pin.Allows(c.region), c.region != ""
	}
	p := c.peers[id]
	if p == nil {
		return false, false
	}
	return pin.Allows(p.region), p.region != ""
}

// Among returns those of some nodes that are Inside. It does not change nodes, and may return it.
func (c *Cluster) Among(pin mesh.Pin, nodes []mesh.NodeID) []mesh.NodeID {
	if pin == "" {
		return nodes
	}
	return slices.DeleteFunc(slices.Clone(nodes), func(id mesh.NodeID) bool { return !c.Inside(pin, id) })
}

// HomesInside is Homes among the nodes that are Inside. There may be none.
func (c *Cluster) HomesInside(pin mesh.Pin, key string, n int) []mesh.NodeID {
	if pin == "" {
		return c.Homes(key, n)
	}
	return HomesAmong(c.Among(pin, c.Live()), key, n)
}
