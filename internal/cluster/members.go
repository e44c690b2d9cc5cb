package cluster

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/clusterpb"
)

const (
	probeAfter = 500 * time.Millisecond // A watched node is probed after this much silence.
	goneAfter  = 2 * time.Second
)

// Change says that another node has become live, or is gone. A node that has restarted is gone, and then live.
type Change struct {
	Node mesh.NodeID
	Live bool
}

// peer is what this node knows of another. Its fields are guarded by Cluster.mu.
type peer struct {
	id     mesh.NodeID
	member bool
	live   bool // It is the state that subscribers were last told.

	incarnation uint64 // It is that of the latest process that is known.
	listed      uint64 // It is the incarnation that gossip lists, which can be behind the one in a probe.
	restarted   bool   // Subscribers have yet to learn of it.

	watchers int
	heardAt  time.Time // It is the time of the latest sign of life, or of the start of the watch if that is later.
	watched  bool      // heardAt is being kept.
	silent   bool
	probing  bool

	ctx  context.Context //nolint:containedctx // It ends when the node falls silent.
	fail func()
}

func (c *Cluster) peerLocked(id mesh.NodeID) *peer {
	p := c.peers[id]
	if p == nil {
		p = &peer{id: id}
		p.ctx, p.fail = context.WithCancel(context.Background())
		c.peers[id] = p
	}
	return p
}

// Live returns the live nodes, sorted, with this one. The result is shared, and must not be changed.
func (c *Cluster) Live() []mesh.NodeID { return c.view.Load().live }

// Others returns the live nodes, sorted, without this one.
func (c *Cluster) Others() []mesh.NodeID {
	return slices.DeleteFunc(slices.Clone(c.Live()), func(id mesh.NodeID) bool { return id == c.self })
}

// Alive reports whether a node is live and its media link, if there is one, is up. It notices a failure sooner than Gone, and errs more often.
func (c *Cluster) Alive(id mesh.NodeID) bool {
	_, live := slices.BinarySearch(c.Live(), id)
	up, known := c.link(id)
	return live && (up || !known)
}

// Gone reports whether a node has been silent for two seconds, or is neither a member nor watched. Its work may then be taken over.
func (c *Cluster) Gone(id mesh.NodeID) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.peers[id]
	return id != c.self && (p == nil || p.silent || !p.member && !p.watched)
}

// Watch makes the cluster notice within two seconds when a node falls silent, until release is called.
func (c *Cluster) Watch(id mesh.NodeID) (release func()) {
	p, _ := c.watch(id)
	return sync.OnceFunc(func() { c.unwatch(p) })
}

// watch also returns a context that ends when the node is silent.
func (c *Cluster) watch(id mesh.NodeID) (*peer, context.Context) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.peerLocked(id)
	if p.watchers++; !p.watched {
		p.watched, p.heardAt = true, time.Now()
	}
	return p, p.ctx
}

func (c *Cluster) unwatch(p *peer) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p.watchers--
}

// Subscribe has f called for each later change, in order, after Live and Homes have changed. f runs without a lock, and must not block.
func (c *Cluster) Subscribe(f func(Change)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.subscribers = append(c.subscribers, f)
}

// hear notes a sign of life. Only an answer ends a silence, because a node whose packets arrive may itself hear nothing.
func (c *Cluster) hear(id mesh.NodeID, answer bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if p := c.peers[id]; p != nil && answer {
		c.hearLocked(p, time.Now())
	} else if p != nil && p.silent {
		c.Refresh()
	}
}

func (c *Cluster) hearLocked(p *peer, now time.Time) {
	if p.heardAt = now; p.silent {
		p.silent = false
		p.ctx, p.fail = context.WithCancel(context.Background())
		c.Refresh()
	}
}

// incarnationOf returns the incarnation of a node, or 0 if it is unknown.
func (c *Cluster) incarnationOf(id mesh.NodeID) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if p := c.peers[id]; p != nil {
		return p.incarnation
	}
	return 0
}

func (p *peer) setIncarnation(n uint64) {
	if n != 0 && n != p.incarnation {
		p.restarted, p.incarnation = p.restarted || p.incarnation != 0, n
	}
}

func (c *Cluster) link(id mesh.NodeID) (up, known bool) {
	if c.deps.Link == nil || id == c.self {
		return false, false
	}
	return c.deps.Link(id)
}

// review decides who is live, and tells the subscribers. stood is for how long this process has not run, which says nothing about the others.
func (c *Cluster) review(now time.Time, stood time.Duration) {
	type sight struct {
		incarnation uint64
		up, linked  bool
	}
	listed := c.deps.Members()
	members := make(map[mesh.NodeID]sight, len(listed))
	for i := range listed {
		up, linked := c.link(listed[i].ID)
		members[listed[i].ID] = sight{listed[i].Incarnation, up, linked}
	}
	delete(members, c.self)

	var changes []Change
	var stale []mesh.NodeID // The connections to these nodes are no longer trusted.
	c.mu.Lock()
	for id := range members {
		c.peerLocked(id)
	}
	for id, p := range c.peers {
		m, member := members[id]
		if p.member = member; member && m.incarnation != p.listed {
			p.restarted = p.restarted || p.live && (p.listed == 0 || m.incarnation == 0) // One of the two releases has no incarnations.
			p.listed = m.incarnation
			p.setIncarnation(m.incarnation)
		}
		if m.up {
			c.hearLocked(p, now)
		}
		if fellSilent := c.reviewSilenceLocked(p, m.linked && !m.up, now, stood); fellSilent || p.restarted {
			stale = append(stale, id)
		}
		live := member && !p.silent
		if p.live && (!live || p.restarted) {
			changes = append(changes, Change{id, false})
		}
		if live && (!p.live || p.restarted) {
			changes = append(changes, Change{id, true})
		}
		if p.live, p.restarted = live, false; !member && p.watchers == 0 {
			p.fail()
			delete(c.peers, id)
		}
	}
	if len(changes) > 0 {
		live := []mesh.NodeID{c.self}
		for id, p := range c.peers {
			if p.live {
				live = append(live, id)
			}
		}
		c.view.Store(newView(live))
	}
	subscribers, services := c.subscribers, c.services
	c.mu.Unlock()

	for _, id := range stale {
		c.distrust(id, services)
	}
	for _, change := range changes {
		for _, f := range subscribers {
			f(change)
		}
	}
}

// reviewSilenceLocked probes a node if that is due, and reports whether it has just fallen silent.
func (c *Cluster) reviewSilenceLocked(p *peer, linkDown bool, now time.Time, stood time.Duration) bool {
	switch {
	case p.id == c.self || p.watchers == 0 && !linkDown && !p.silent && (!p.probing || now.Sub(p.heardAt) < probeAfter):
		p.watched = false
		return false
	case !p.watched:
		p.watched, p.heardAt = true, now
	}
	p.heardAt = p.heardAt.Add(min(stood, now.Sub(p.heardAt)))
	silence := now.Sub(p.heardAt)
	if (silence >= probeAfter || p.silent) && !p.probing && c.ctx.Err() == nil {
		p.probing = true
		c.wg.Go(func() { c.sendProbe(p) })
	}
	if p.silent || silence < goneAfter {
		return false
	}
	p.silent = true
	p.fail()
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

func (c *Cluster) sendProbe(p *peer) {
	a, err := c.probe.call(c.ctx, p.id, &pb.Probe{Incarnation: c.deps.Incarnation})
	if err != nil {
		c.distrust(p.id, []*Service{c.probe.service})
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	p.probing = false
	p.setIncarnation(a.GetIncarnation())
}

func (c *Cluster) answerProbe(context.Context, mesh.NodeID, *pb.Probe) (*pb.Probe, error) {
	return &pb.Probe{Incarnation: c.deps.Incarnation}, nil
}
