package node

import (
	"context"
	"slices"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/health"
	"github.com/meridian-sfu/meridian/node/reachability"
)

// buildHealth creates the component that takes this node out of the edges while it serves clients badly.
func (n *Node) buildHealth() {
	n.health = &health.Monitor{
		CallSelf: n.sfm.CallSelf, Interval: n.cfg.Checks.Health, Log: n.log,
		Others: func() []mesh.NodeID {
			return slices.DeleteFunc(n.witnesses(), func(id mesh.NodeID) bool { return !n.cluster.Alive(id) })
		},
		Probe: func(ctx context.Context, witness mesh.NodeID) map[string]string {
			a := n.clientAddresses()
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
func (n *Node) NotReady() []string {
	var why []string
	if n.drain.active.Load() {
		why = append(why, "the node is draining")
	}
	if self, _ := n.gossip.Lookup(n.cfg.ID); self.Failing && health.Outliers(n.gossip.Members())(self) {
		why = append(why, "the node serves clients badly: "+n.health.Problem())
	}
	if n.servers.certificate != nil {
		if p := n.servers.certificate.Problem(); p != "" {
			why = append(why, p)
		}
	}
	if !n.ready.Load() {
		switch group := n.ownership.Status(); {
		case len(n.cfg.Mesh.Seeds) > 0 && !n.cfg.Mesh.Bootstrap && len(n.gossip.Members()) < 2:
			text := "no other node of the mesh answers yet: start the others, or check mesh.seeds and that UDP is open between the nodes"
			if last := n.gossip.Status().JoinError; last != "" { // for example, a certificate that is not valid by this machine's clock
				text += "; the last error: " + last
			}
			why = append(why, text)
		case !group.Ready && group.WaitsFor != "":
			why = append(why, "the ownership group has no leader yet: this node waits for "+group.WaitsFor)
		case !group.Ready:
			why = append(why, "the ownership group has no leader yet")
		case !n.registry.CaughtUp():
			why = append(why, "the node has not caught up with the ownership group yet")
		default:
			n.ready.Store(true)
		}
	}
	return why
}
