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
	"github.com/meridian-sfu/meridian/sfu/signal"
)

// Parts contains the components of a node, for programs that run a node and inspect it, such as the tests in package test.
type Parts struct {
	Gossip       *gossip.Gossip
	Raft         *raft.Ownership
	Cascade      *cascade.Cascade
	Upstreams    *upstream.Router
	Directory    *directory.Directory
	Rooms        *localroom.Registry
	Entrance     participant.Rooms // for further kinds of participants
	Joiner       signal.Joiner
	Tester       signal.Tester
	Reachability *reachability.Monitor
}

// Parts returns the components. The node still owns them.
func (n *Node) Parts() Parts { return n.parts }
