package cluster

import (
	"context"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/clusterpb"
)

// These are the steps of a watched node's silence.
const (
	probeAfter   = 500 * time.Millisecond  // until the node is probed
	suspectAfter = time.Second             // Its neighbours report it, if their links have not gone down before.
	overdueAfter = 1500 * time.Millisecond // until it is not alive; leaves the probe time for a handshake on the longest path
	goneAfter    = 2 * time.Second         // until it is gone
)

// hearing is what this node has heard of a peer. It is guarded by Cluster.mu.
type hearing struct {
	answeredAt time.Time
	heardAt    time.Time // The silence counts from here: the latest answer, or the start of the watch if that is later.
	watchers   int
	owes       bool // The node has not answered since the latest watch or probe began. It stays watched until it does or is gone.
	linkDown   bool
	overdue    bool
	silent     bool
	endProbe   func() // nil unless a probe is under way

	ctx  context.Context //nolint:containedctx // ends when the node falls silent
	fail func()
}

// Watch makes the cluster notice within two seconds when a node falls silent, until release is called.
func (c *Cluster) Watch(id mesh.NodeID) (release func()) {
	p, _ := c.watch(id)
	return sync.OnceFunc(func() { c.unwatch(p) })
}

// LastHeard returns when a watched node last answered. If that was long before the watch began, it returns that beginning. It is zero for a node
// that is not known.
func (c *Cluster) LastHeard(id mesh.NodeID) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch p := c.peers[id]; {
	case p == nil:
		return time.Time{}
	case p.heardAt.Sub(p.answeredAt) <= goneAfter:
		return p.answeredAt
	default:
		return p.heardAt
	}
}

// watch also returns a context that ends when the node is silent.
func (c *Cluster) watch(id mesh.NodeID) (*peer, context.Context) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.peerLocked(id)
	p.watchers++
	c.expectLocked(p, time.Now())
	return p, p.ctx
}

func (c *Cluster) unwatch(p *peer) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p.watchers--
}

// expectLocked watches a node until it answers. Its silence counts from since, unless it is watched already.
func (c *Cluster) expectLocked(p *peer, since time.Time) {
	if p.id == c.self {
		return
	}
	if p.owes = true; !c.watched[p] {
		c.watched[p], p.heardAt = true, since
	}
}

// hear notes a sign of life. Only an answer ends a silence, because a node whose packets arrive may itself hear nothing.
func (c *Cluster) hear(id mesh.NodeID, answer bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if p := c.peers[id]; p != nil && answer {
		c.hearLocked(p, time.Now())
	} else if p != nil && p.silent {
		poke(c.wake)
	}
}

func (c *Cluster) hearLocked(p *peer, at time.Time) {
	if p.answeredAt = at; at.Before(p.heardAt) {
		return
	}
	c.settleReportLocked(p, true)
	if p.heardAt, p.owes, p.overdue, p.reports = at, false, false, 0; p.silent {
		p.silent = false
		p.ctx, p.fail = context.WithCancel(context.Background())
		poke(c.wake)
	}
}

// linkSight is the state of a media link that is or was up.
type linkSight struct {
	node       mesh.NodeID
	answeredAt time.Time
	up         bool
}

func (c *Cluster) links() (links []linkSight) {
	if c.deps.Answers != nil {
		for id, at := range c.deps.Answers() {
			up, _ := c.link(id)
			links = append(links, linkSight{id, at, up})
		}
	}
	return links
}

func (c *Cluster) link(id mesh.NodeID) (up, known bool) {
	if c.deps.Link == nil || id == c.self {
		return false, false
	}
	return c.deps.Link(id)
}

// hearLinksLocked takes the answers to the probes of the links, and watches the nodes that have stopped giving them.
func (c *Cluster) hearLinksLocked(links []linkSight, now time.Time) {
	for p := range c.watched {
		p.linkDown = false
	}
	for _, l := range links {
		p := c.peers[l.node]
		if p == nil {
			continue
		}
		if l.answeredAt.After(p.answeredAt) {
			c.hearLocked(p, l.answeredAt)
		}
		silence := now.Sub(p.answeredAt)
		if p.linkDown = !l.up && silence >= tickInterval; p.linkDown || silence >= probeAfter {
			c.expectLocked(p, now.Add(-min(silence, probeAfter+tickInterval)))
		}
	}
}

// reviewSilenceLocked probes a watched node if that is due, and reports whether it has just fallen silent.
func (c *Cluster) reviewSilenceLocked(p *peer, now time.Time) bool {
	silence := now.Sub(p.heardAt)
	if (silence >= probeAfter || p.silent) && p.endProbe == nil && c.ctx.Err() == nil {
		ctx, end := context.WithCancel(c.ctx)
		known := p.incarnation
		p.endProbe, p.owes = end, true
		c.wg.Go(func() {
			defer end()
			c.sendProbe(ctx, p, known)
		})
	}
	if p.overdue = silence >= overdueAfter; p.silent || silence < goneAfter {
		return false
	}
	p.silent = true
	p.fail()
	c.settleReportLocked(p, false)
	return true
}

// distrust makes later requests to a node take new connections, which come up sooner than old ones whose retransmissions have backed off.
func (c *Cluster) distrust(id mesh.NodeID, services []*Service) {
	if c.deps.Doubt != nil {
		c.deps.Doubt(id)
	}
	for _, s := range services {
		s.retire(id)
	}
}

// sendProbe asks a node for a sign of life. known is its incarnation so far: if that changes meanwhile, the answer may be of the former process.
func (c *Cluster) sendProbe(ctx context.Context, p *peer, known uint64) {
	a, err := c.probe.call(ctx, p.id, &pb.Probe{Incarnation: c.deps.Incarnation})
	if err != nil {
		c.distrust(p.id, []*Service{c.probe.service})
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	p.endProbe = nil
	if n := a.GetIncarnation(); n != 0 && n != known && p.incarnation == known {
		p.incarnation, p.restarted = n, p.restarted || known != 0
		c.Refresh()
	}
	if ctx.Err() != nil {
		poke(c.wake)
	}
}

func (c *Cluster) answerProbe(context.Context, mesh.NodeID, *pb.Probe) (*pb.Probe, error) {
	return &pb.Probe{Incarnation: c.deps.Incarnation}, nil
}
