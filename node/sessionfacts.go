package node

import (
	"context"
	"maps"
	"runtime"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/cascade"
	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/gossip"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/localroom"
)

// This file tells the rooms what their timelines say of the mesh: the ways of sources, the node's load, and the nodes that fail.

// meshObserver reports cascade paths and node failures to the rooms.
type meshObserver struct {
	gossip  *gossip.Gossip
	cluster *cluster.Cluster
	cascade *cascade.Cascade
	rooms   *localroom.Registry
}

// way implements localroom.Deps.Way. Of a link before the last one, this node knows only what the relay reports.
func (mo *meshObserver) way(hop localroom.Hop) localroom.Way {
	link := mo.cascade.Reception(hop.From)
	origin, _ := mo.gossip.Lookup(hop.Origin)
	w := localroom.Way{From: origin.Region, RTT: link.RTT, Packets: link.Packets, Missed: link.Missed, Lost: link.Lost, Frozen: link.Frozen}
	if hop.From != hop.Origin {
		earlier := mo.cascade.Leg(hop.From, hop.Origin)
		w.RTT, w.EarlierLoss = w.RTT+earlier.RTT, earlier.LossIn
	}
	if hop.Detour {
		relay, _ := mo.gossip.Lookup(hop.From)
		w.Via = relay.Region
	}
	return w
}

// cpuTimeEach implements localroom.Deps.CPUTime.
func (c *Config) cpuTimeEach() time.Duration {
	return c.cpuTime() / time.Duration(runtime.GOMAXPROCS(0))
}

// maxUnreported bounds the nodes that are gone and wait for reportFailures. More at once mean that this node is the one that is cut off.
const maxUnreported = 64

// unnoticedSilence is the longest silence after which a node does not yet count as gone.
const unnoticedSilence = 2 * time.Second

// reportFailures tells the rooms of the nodes that fail, until ctx ends. A node has not failed if it has drained or left the mesh, or if others
// still hear it. One that has restarted has failed, although it is heard.
func (mo *meshObserver) reportFailures(ctx context.Context) error {
	type gone struct {
		node      mesh.NodeID
		heardAt   time.Time
		restarted bool
	}
	unreported := make(chan gone, maxUnreported)
	silent := map[mesh.NodeID]uint64{} // incarnation of each member that has fallen silent; owned by the cluster's goroutine
	mo.cluster.Subscribe(func(c cluster.Change) {
		m, member := mo.gossip.Lookup(c.Node)
		if was, ok := silent[c.Node]; ok && c.Live && was == m.Incarnation {
			mo.rooms.NodeReturned(c.Node)
		}
		maps.DeleteFunc(silent, func(id mesh.NodeID, _ uint64) bool {
			_, listed := mo.gossip.Lookup(id)
			return id == c.Node || !listed
		})
		if c.Live || !member || m.Draining {
			return
		}
		g := gone{c.Node, mo.cluster.LastHeard(c.Node), !mo.cluster.Gone(c.Node)}
		if g.restarted { // It is the new process that was heard.
			g.heardAt = g.heardAt.Add(-unnoticedSilence)
		} else {
			silent[c.Node] = m.Incarnation
		}
		select {
		case unreported <- g:
		default:
		}
	})
	var asking sync.WaitGroup
	defer asking.Wait()
	for {
		select {
		case <-ctx.Done():
			return nil
		case g := <-unreported:
			asking.Go(func() {
				if g.restarted || !mo.cluster.HeardByOthers(ctx, g.node, string(g.node)) {
					mo.rooms.NodeFailed(g.node, g.heardAt)
				}
			})
		}
	}
}
