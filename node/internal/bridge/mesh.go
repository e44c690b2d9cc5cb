package bridge

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/cascade"
	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/gossip"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/localroom"
)

// MeshObserverDeps has what NewMeshObserver builds on.
type MeshObserverDeps struct {
	Gossip  *gossip.Gossip
	Cluster *cluster.Cluster
	Cascade *cascade.Cascade
	Rooms   *localroom.Registry
}

// MeshObserver tells the rooms what their timelines say of the mesh: cascade paths, and nodes that fail.
type MeshObserver struct {
	deps MeshObserverDeps
}

// NewMeshObserver creates the observer.
func NewMeshObserver(deps MeshObserverDeps) *MeshObserver {
	return &MeshObserver{deps: deps}
}

// Way implements localroom.Deps.Way. Of a link before the last one, this node knows only what the relay reports.
func (mo *MeshObserver) Way(hop localroom.Hop) localroom.Way {
	link := mo.deps.Cascade.Reception(hop.From)
	origin, _ := mo.deps.Gossip.Lookup(hop.Origin)
	w := localroom.Way{
		From: origin.Region, RTT: link.RTT, Packets: link.Packets, Missed: link.Missed, Lost: link.Lost, Frozen: link.Frozen,
	}
	if hop.From != hop.Origin {
		earlier := mo.deps.Cascade.Leg(hop.From, hop.Origin)
		w.RTT, w.EarlierLoss = w.RTT+earlier.RTT, earlier.LossIn
	}
	if hop.Detour {
		relay, _ := mo.deps.Gossip.Lookup(hop.From)
		w.Via = relay.Region
	}
	return w
}

// maxUnreported bounds the nodes that are gone and wait for Run. More at once mean that this node is the one that is
// cut off.
const maxUnreported = 64

// unnoticedSilence is the longest silence after which a node does not yet count as gone.
const unnoticedSilence = 2 * time.Second

// Run tells the rooms of the nodes that fail, until ctx ends. A node has not failed if it has drained or left the mesh,
// or if others still hear it. One that has restarted has failed, although it is heard.
func (mo *MeshObserver) Run(ctx context.Context) error {
	type gone struct {
		node      mesh.NodeID
		heardAt   time.Time
		restarted bool
	}
	unreported := make(chan gone, maxUnreported)
	// incarnation of each member that has fallen silent; owned by the cluster's goroutine
	silent := map[mesh.NodeID]uint64{}
	mo.deps.Cluster.Subscribe(func(c cluster.Change) {
		m, member := mo.deps.Gossip.Lookup(c.Node)
		if was, ok := silent[c.Node]; ok && c.Live && was == m.Incarnation {
			mo.deps.Rooms.NodeReturned(c.Node)
		}
		maps.DeleteFunc(silent, func(id mesh.NodeID, _ uint64) bool {
			_, listed := mo.deps.Gossip.Lookup(id)
			return id == c.Node || !listed
		})
		if c.Live || !member || m.Draining {
			return
		}
		g := gone{c.Node, mo.deps.Cluster.LastHeard(c.Node), !mo.deps.Cluster.Gone(c.Node)}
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
				if g.restarted || !mo.deps.Cluster.HeardByOthers(ctx, g.node, string(g.node)) {
					mo.deps.Rooms.NodeFailed(g.node, g.heardAt)
				}
			})
		}
	}
}
