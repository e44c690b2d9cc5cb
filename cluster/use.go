package cluster

import (
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Links are the media links to other nodes. Their probes notice a failure sooner than gossip does.
type Links interface {
	Alive(mesh.NodeID) (up, known bool)
	Answers() map[mesh.NodeID]time.Time
	Keep(mesh.NodeID) (release func())
}

// UseLinks sets Deps.Link, Answers and Keep, before Run. It breaks a cycle: the links carry the media of rooms, whose
// directory needs the cluster.
func (c *Cluster) UseLinks(l Links) {
	c.deps.Link, c.deps.Answers, c.deps.Keep = l.Alive, l.Answers, l.Keep
}

// UseQuorum sets Deps.Quorum, before Run. It breaks a cycle: Raft asks the cluster which owners are alive.
func (c *Cluster) UseQuorum(quorum func() bool) { c.deps.Quorum = quorum }
