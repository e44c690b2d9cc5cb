package node

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/gossip"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/node/warnings"
)

// membership answers questions about the other nodes, including absent and revoked ones.
type membership struct {
	cfg     *Config
	started time.Time
	mesh    *meshnet.Network
	gossip  *gossip.Gossip
	address *publicAddress
}

// awaitedNodes describes the nodes that this one has to reach before it may found a mesh. It is empty if there are none.
func (ms *membership) awaitedNodes() string {
	if refusal := ms.gossip.Status().Refusal; refusal != "" {
		return "an upgrade of the other nodes: " + refusal
	}
	missing := slices.DeleteFunc(ms.gossip.Missing(), func(p gossip.Peer) bool { return ms.revoked(p.Node) })
	if len(missing) > 0 {
		names := make([]string, 0, maxNamedNodes)
		for _, p := range missing[:min(len(missing), maxNamedNodes)] {
			names = append(names, fmt.Sprintf("%s (%s)", p.Node, p.Address))
		}
		if more := len(missing) - len(names); more > 0 {
			names = append(names, fmt.Sprintf("%d more", more))
		}
		return fmt.Sprintf("one of the nodes it was in a mesh with: %s. If they no longer exist, remove %s, and it founds a new mesh",
			strings.Join(names, ", "), ms.cfg.peersFile())
	}
	if left := seedTimeout + time.Duration(ms.address.firstSearch.Load()) - time.Since(ms.started); left > 0 && ms.gossip.Status().Expects {
		return fmt.Sprintf("an answer from mesh.seeds, for %s at most", seedTimeout)
	}
	return ""
}

// revoked reports whether an operator has revoked a node ('meridian ca revoke --node') that has not joined again since.
func (ms *membership) revoked(id mesh.NodeID) bool {
	r := ms.mesh.Identity().Revocations()
	if r == nil {
		return false
	}
	until, out := r.Nodes[id]
	last, known := ms.gossip.Remembered(id)
	return out && (!known || last.Joined.Before(time.Unix(until, 0).Add(revocationDelay)))
}

func (ms *membership) absentNodes() map[mesh.NodeID]time.Time {
	seen := map[mesh.NodeID]time.Time{}
	for _, p := range ms.gossip.Absent() {
		if !p.Ephemeral && !ms.revoked(p.Node) {
			seen[p.Node] = p.Seen
		}
	}
	return seen
}

func (ms *membership) clockBehind() time.Duration { return warnings.ClockBehind(ms.gossip.Clocks()) }

// witnesses returns the other nodes in random order, nodes of other regions first: a firewall may admit only the region of this node.
func (ms *membership) witnesses() (ids []mesh.NodeID) {
	members := ms.gossip.Members()
	rand.Shuffle(len(members), func(i, j int) { members[i], members[j] = members[j], members[i] })
	for _, near := range []bool{false, true} {
		for _, m := range members {
			if m.ID != ms.cfg.ID && (m.Region == ms.cfg.Region) == near {
				ids = append(ids, m.ID)
			}
		}
	}
	return ids
}
