package node

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/gossip"
	"github.com/meridian-sfu/meridian/gossip/ownership"
	"github.com/meridian-sfu/meridian/internal/mesh"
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

// foundingConfig sets whether the node may found an ownership group, and how long it waits before.
func (n *Node) foundingConfig(oc *ownership.Config) {
	oc.Bootstrap, oc.BootstrapWait = n.cfg.Mesh.Bootstrap, contactTimeout
	if n.cfg.Mesh.Profile == gossip.ProfileDev {
		oc.BootstrapWait = contactTimeoutDev
	}
}

// awaitedNodes describes the nodes that this one has to reach before it may found a mesh. It is empty if there are none.
func (n *Node) awaitedNodes() string {
	if refusal := n.gossip.Status().Refusal; refusal != "" {
		return "an upgrade of the other nodes: " + refusal
	}
	missing := slices.DeleteFunc(n.gossip.Missing(), func(p gossip.Peer) bool { return n.revoked(p.Node) })
	if len(missing) > 0 {
		names := make([]string, 0, maxNamedNodes)
		for _, p := range missing[:min(len(missing), maxNamedNodes)] {
			names = append(names, fmt.Sprintf("%s (%s)", p.Node, p.Address))
		}
		if more := len(missing) - len(names); more > 0 {
			names = append(names, fmt.Sprintf("%d more", more))
		}
		return fmt.Sprintf("one of the nodes it was in a mesh with: %s. If they no longer exist, remove %s, and it founds a new mesh",
			strings.Join(names, ", "), n.cfg.peersFile())
	}
	if left := seedTimeout + time.Duration(n.firstSearch.Load()) - time.Since(n.started); left > 0 && n.gossip.Status().Expects {
		return fmt.Sprintf("an answer from mesh.seeds, for %s at most", seedTimeout)
	}
	return ""
}

// revoked reports whether an operator has revoked a node ('meridian ca revoke --node') that has not joined again since.
func (n *Node) revoked(id mesh.NodeID) bool {
	r := n.mesh.Identity().Revocations()
	if r == nil {
		return false
	}
	until, out := r.Nodes[id]
	last, known := n.gossip.Remembered(id)
	return out && (!known || last.Joined.Before(time.Unix(until, 0).Add(revocationDelay)))
}
