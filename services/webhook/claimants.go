package webhook

import (
	"slices"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

const maxClaimants = 4 // of one room

// claimants remembers the nodes that have last claimed each room here, for at least maxKnown rooms and at most twice as many.
type claimants struct {
	recent, former map[mesh.RoomName][]claimant
}

type claimant struct {
	node  mesh.NodeID
	epoch uint64
}

// of returns the claimants of a room. The result must not be changed.
func (c *claimants) of(name mesh.RoomName) []claimant {
	if list := c.recent[name]; list != nil {
		return list
	}
	return c.former[name]
}

// outranks reports whether a node has claimed a room with a later epoch.
func (c *claimants) outranks(name mesh.RoomName, node mesh.NodeID, epoch uint64) bool {
	return slices.ContainsFunc(c.of(name), func(o claimant) bool { return o.node == node && o.epoch > epoch })
}

func (c *claimants) add(name mesh.RoomName, latest claimant) {
	list := append(slices.DeleteFunc(slices.Clone(c.of(name)), func(o claimant) bool { return o.node == latest.node }), latest)
	if c.recent == nil || len(c.recent) >= maxKnown {
		c.recent, c.former = map[mesh.RoomName][]claimant{}, c.recent
	}
	c.recent[name] = list[max(len(list)-maxClaimants, 0):]
}
