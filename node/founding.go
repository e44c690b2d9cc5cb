package node

import (
	"path/filepath"
	"time"

	"github.com/meridian-sfu/meridian/cluster/raft"
	"github.com/meridian-sfu/meridian/gossip"
)

const (
	// seedTimeout is how long a node that may found a mesh waits for an answer from its seeds. The seeds of a new mesh never answer before it
	// is founded, because they get their certificates from the founding node.
	seedTimeout = 15 * time.Second
	// contactTimeout is how long such a node waits for contact by other nodes. If it was in a mesh and lost its disk, the members try to reach it
	// about once a second.
	contactTimeout    = 3 * time.Second
	contactTimeoutDev = 500 * time.Millisecond
	maxNamedNodes     = 3 // missing nodes named in a message
	// revocationDelay is how long the revocation of a node may take to reach all others. Until then gossip may still contain the node.
	revocationDelay = time.Minute
)

// peersFile returns the file with the addresses of the other nodes, for the next start. It is outside the folder of the ownership group, so that
// it remains when an operator moves that folder away.
func (c *Config) peersFile() string { return filepath.Join(c.DataDir, "peers.json") }

// setFounding sets whether the node may found an ownership group, and how long it waits before.
func (c *Config) setFounding(oc *raft.Config) {
	oc.Bootstrap, oc.BootstrapWait = c.Mesh.Bootstrap, contactTimeout
	if c.Mesh.Profile == gossip.ProfileDev {
		oc.BootstrapWait = contactTimeoutDev
	}
}
