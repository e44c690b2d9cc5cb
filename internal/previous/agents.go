package previous

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/internal/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshpb/agentspb"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// supplyEvery is a quarter of the time after which the previous release forgets the workers of a node.
const supplyEvery = 5 * time.Second

// Supplies tells the nodes of the previous release of this node's agent workers. They have no feed, and forget what is not repeated.
type Supplies struct {
	cluster *cluster.Cluster
	method  *cluster.Method[agentspb.Call, agentspb.Outcome]
	latest  atomic.Pointer[agentspb.Supply]
	news    chan struct{}
}

// NewSupplies returns a sender that uses the method of the service "agents".
func NewSupplies(c *cluster.Cluster, method *cluster.Method[agentspb.Call, agentspb.Outcome]) *Supplies {
	return &Supplies{cluster: c, method: method, news: make(chan struct{}, 1)}
}

// Tell notes the latest supply, which must not be changed afterwards. It returns those of some nodes that the caller has to tell, and does not block.
func (p *Supplies) Tell(nodes []mesh.NodeID, s *agentspb.Supply) []mesh.NodeID {
	p.latest.Store(s)
	others := slices.DeleteFunc(slices.Clone(nodes), p.cluster.IsPrevious)
	if len(others) < len(nodes) {
		wait.Wake(p.news)
	}
	return others
}

// Run sends the supply until ctx ends: when it is told, and repeatedly while there are workers.
func (p *Supplies) Run(ctx context.Context) {
	var sending sync.WaitGroup
	defer sending.Wait()
	for repeat := time.Tick(supplyEvery); ; {
		select {
		case <-p.news:
		case <-repeat:
			if len(p.latest.Load().GetGroups()) == 0 {
				continue
			}
		case <-ctx.Done():
			return
		}
		sending.Go(func() { p.send(ctx) })
	}
}

func (p *Supplies) send(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, supplyEvery)
	defer cancel()
	nodes := slices.DeleteFunc(p.cluster.Others(), func(id mesh.NodeID) bool { return !p.cluster.IsPrevious(id) })
	p.method.CallAll(ctx, nodes, &agentspb.Call{Version: 1, Body: &agentspb.Call_Supply{Supply: p.latest.Load()}})
}
