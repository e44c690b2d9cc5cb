package cluster

import (
	"context"
	"io"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/clusterpb"
)

const (
	tickInterval = 250 * time.Millisecond
	listInterval = 2 * time.Second // The members are read this often, in case nobody calls Refresh.
)

// Network opens ordered byte streams to authenticated peers. meshnet.Services is one.
type Network interface {
	NodeID() mesh.NodeID
	OpenService(ctx context.Context, peer mesh.NodeID, name string) (io.ReadWriteCloser, error)
	HandleService(name string, h func(peer mesh.NodeID, s io.ReadWriteCloser))
}

// Deps has what a cluster needs of its node. Net and Members are required. No function may block.
type Deps struct {
	Net         Network
	Incarnation uint64                 // number from NewIncarnation that gossip tells the others
	Members     func() []mesh.NodeInfo // returns the nodes that gossip lists, with or without this one
	// Absent returns the former members that are expected back, and when each was last seen. May be nil.
	Absent func() map[mesh.NodeID]time.Time

	// Link returns the state of the media link to a node. Answers returns, for each link that is or was up, when its latest probe was answered.
	Link    func(mesh.NodeID) (up, known bool)
	Answers func() map[mesh.NodeID]time.Time

	// With Keep and Report the node watches its neighbours. Keep holds a link open, and Report passes nodes to Reported of all members.
	Keep   func(mesh.NodeID) (release func())
	Report func([]mesh.NodeID)

	Doubt   func(mesh.NodeID) // makes Net dial a node anew
	Quorum  func() bool       // reports whether this node knows a leader of the Raft group
	Metrics prometheus.Registerer
}

// Cluster is this node's part of the cluster. It is safe for concurrent use.
type Cluster struct {
	deps  Deps
	self  mesh.NodeID
	log   *slog.Logger
	probe *Method[pb.Probe, pb.Probe]
	view  atomic.Pointer[view]
	wake  chan struct{}

	relist atomic.Bool            // Deps.Members has changed.
	kept   map[mesh.NodeID]func() // links to the neighbours; owned by Run

	witness  *Method[sighting, sighting]
	requests requestMetric
	messages messageMetric

	ctx  context.Context //nolint:containedctx // ends the background work, and ends with Run
	stop func()
	wg   sync.WaitGroup

	mu          sync.Mutex
	region      mesh.Region           // guarded by mu
	fixed       bool                  // guarded by mu; this node is not ephemeral
	peers       map[mesh.NodeID]*peer // guarded by mu
	watched     map[*peer]bool        // guarded by mu
	ring        ring                  // guarded by mu
	services    []*Service            // guarded by mu
	subscribers []hook[Change]        // guarded by mu
	tickers     []hook[time.Time]     // guarded by mu
}

// NewIncarnation draws the number by which other nodes tell this process from earlier ones of the same node.
func NewIncarnation() uint64 { return rand.Uint64() | 1 } // #nosec G404 -- it is no secret

// New returns a cluster that knows no other members until it runs. Call it before the network runs.
func New(deps Deps, log *slog.Logger) *Cluster {
	c := &Cluster{deps: deps, self: deps.Net.NodeID(), log: log, wake: make(chan struct{}, 1), peers: map[mesh.NodeID]*peer{}}
	c.requests, c.messages = newRequestMetric(deps.Metrics), newMessageMetric(deps.Metrics)
	c.kept, c.watched, c.ring = map[mesh.NodeID]func(){}, map[*peer]bool{}, newRing()
	c.ctx, c.stop = context.WithCancel(context.Background())
	c.view.Store(newView([]mesh.NodeID{c.self}))
	limits := Limits{RequestBytes: 1 << 10, AnswerBytes: 1 << 10, Parallel: 16}
	c.probe = NewMethod(c.Service("cluster", limits), "probe", goneAfter, c.answerProbe)
	c.witness = NewMethod(c.probe.service, "witness", goneAfter, c.answerWitness)
	return c
}

// Self returns the ID of this node.
func (c *Cluster) Self() mesh.NodeID { return c.self }

// Incarnation returns the number that identifies this process.
func (c *Cluster) Incarnation() uint64 { return c.deps.Incarnation }

// Members returns what gossip says of the nodes that it lists, whether they are live or not.
func (c *Cluster) Members() []mesh.NodeInfo { return c.deps.Members() }

// Quorum reports whether this node knows a leader of the Raft group. A node that does not may be the one that is cut off.
func (c *Cluster) Quorum() bool { return c.deps.Quorum == nil || c.deps.Quorum() }

// Run follows the members until ctx ends. Then it closes all connections, and waits for the handlers.
func (c *Cluster) Run(ctx context.Context) error {
	tick := time.NewTicker(tickInterval)
	defer tick.Stop()
	defer c.keepLinks(nil)
	c.review(time.Now(), 0, true)
	for last, listed := time.Now(), time.Now(); ctx.Err() == nil; {
		ticked := false
		select {
		case <-tick.C:
			ticked = true
		case <-c.wake:
		case <-ctx.Done():
		}
		now := time.Now()
		relist := c.relist.Swap(false) || now.Sub(listed) >= listInterval
		if relist {
			listed = now
		}
		c.review(now, max(now.Sub(last)-tickInterval, 0), relist)
		if last = now; ticked {
			c.mu.Lock()
			tickers := c.tickers
			c.mu.Unlock()
			for _, h := range tickers {
				h.call(now)
			}
		}
	}
	c.mu.Lock()
	c.stop()
	services := c.services
	c.mu.Unlock()
	for _, s := range services {
		s.close()
	}
	c.wg.Wait()
	return nil
}

// Refresh makes the cluster read Deps.Members and the links at once.
func (c *Cluster) Refresh() {
	c.relist.Store(true)
	poke(c.wake)
}

// spawn runs f in a goroutine that Run waits for. It returns false if the cluster has stopped.
func (c *Cluster) spawn(f func()) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ctx.Err() != nil {
		return false
	}
	c.wg.Go(f)
	return true
}

func poke(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
