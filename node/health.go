package node

import (
	"context"
	"os"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/meridian-sfu/meridian/cluster/raft"
	"github.com/meridian-sfu/meridian/gossip"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/health"
	"github.com/meridian-sfu/meridian/node/reachability"
	"github.com/meridian-sfu/meridian/tenant/registry"
)

// buildHealth creates the component that takes this node out of the edges while it serves clients badly.
func (n *Node) buildHealth() {
	n.health = &health.Monitor{
		CallSelf: n.sfu.CallSelf, Interval: n.cfg.Checks.Health, Log: n.log,
		Others: func() []mesh.NodeID {
			return slices.DeleteFunc(n.members.witnesses(), func(id mesh.NodeID) bool { return !n.cluster.Alive(id) })
		},
		Probe: func(ctx context.Context, witness mesh.NodeID) map[string]string {
			a := n.prober.clientAddresses()
			a.TCP = nil // few clients need it
			found, err := n.checker.Ask(ctx, witness, a)
			if err != nil {
				return nil
			}
			return reachability.Judge(a, found)
		},
		Changed: func(failing bool) { n.gossip.UpdateSelf(func(self *mesh.NodeInfo) { self.Failing = failing }) },
	}
}

// NotReady returns the reasons why the node cannot accept clients, if any. Once the node has been ready, the loss of quorum is no such reason:
// calls continue, and new rooms are provisional.
func (n *Node) NotReady() []string { return n.readiness.problems() }

// readiness decides whether the node can serve clients and applications.
type readiness struct {
	cfg       *Config
	registry  *registry.Registry
	gossip    *gossip.Gossip
	ownership *raft.Ownership
	servers   *clientServers
	health    *health.Monitor
	shared    *sharedFollower
	draining  *atomic.Bool

	ready atomic.Bool // stays true once set: a node that loses quorum keeps serving
}

func (rd *readiness) problems() []string {
	var why []string
	if rd.draining.Load() {
		why = append(why, "the node is draining")
	}
	if self, _ := rd.gossip.Lookup(rd.cfg.ID); self.Failing && health.Outliers(rd.gossip.Members())(self) {
		why = append(why, "the node serves clients badly: "+rd.health.Problem())
	}
	if rd.servers.certificate != nil {
		if p := rd.servers.certificate.Problem(); p != "" {
			why = append(why, p)
		}
	}
	if rd.shared.unusable.Load() {
		why = append(why, "the shared configuration is not valid on this node: "+checkAdvice)
	}
	if !rd.ready.Load() {
		switch group := rd.ownership.Status(); {
		case len(rd.cfg.Mesh.Seeds) > 0 && !rd.cfg.Mesh.Bootstrap && len(rd.gossip.Members()) < 2:
			text := "no other node of the mesh answers yet: start the others, or check mesh.seeds and that UDP is open between the nodes"
			if last := rd.gossip.Status().JoinError; last != "" { // for example, a certificate that is not valid by this machine's clock
				text += "; the last error: " + last
			}
			why = append(why, text)
		case !group.Ready && group.WaitsFor != "":
			why = append(why, "the ownership group has no leader yet: this node waits for "+group.WaitsFor)
		case !group.Ready:
			why = append(why, "the ownership group has no leader yet")
		case !rd.registry.CaughtUp(), !rd.shared.upToDate():
			why = append(why, "the node has not caught up with the ownership group yet")
		default:
			rd.ready.Store(true)
		}
	}
	return why
}

// joinedMesh reports whether the node has been part of its mesh since it started.
func (rd *readiness) joinedMesh() bool { return rd.ready.Load() || rd.ownership.Status().Ready }

// rollout returns the first line of RolloutFile, or "".
func (c *Config) rollout() string {
	text, _ := os.ReadFile(c.RolloutFile)
	line, _, _ := strings.Cut(string(text), "\n")
	return line
}
