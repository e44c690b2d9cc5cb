package node

import (
	"github.com/meridian-sfu/meridian/cascade"
	"github.com/meridian-sfu/meridian/cascade/upstream"
	"github.com/meridian-sfu/meridian/cluster/raft"
	"github.com/meridian-sfu/meridian/gossip"
	"github.com/meridian-sfu/meridian/node/reachability"
	"github.com/meridian-sfu/meridian/sfu/directory"
	"github.com/meridian-sfu/meridian/sfu/localroom"
	"github.com/meridian-sfu/meridian/sfu/participant"
)

// Parts contains the components of a node, for programs that run a node and inspect it, such as the tests in package test.
type Parts struct {
	Gossip       *gossip.Gossip
	Ownership    *raft.Ownership
	Cascade      *cascade.Cascade
	Upstreams    *upstream.Router
	Directory    *directory.Directory
	Rooms        *localroom.Registry
	Entrance     participant.Rooms // for further kinds of participants
	Reachability *reachability.Monitor
}

// Parts returns the components. The node still owns them.
func (n *Node) Parts() Parts {
	return Parts{
		Gossip: n.gossip, Ownership: n.ownership, Cascade: n.cascade, Upstreams: n.upstreams,
		Directory: n.directory, Rooms: n.rooms, Entrance: &n.admitter, Reachability: n.reachability(),
	}
}
