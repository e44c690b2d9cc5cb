package cluster

import (
	"context"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Change says that another node has become live, or is gone. A node that has restarted is gone, and then live.
type Change struct {
	Node mesh.NodeID
	Live bool
}

// peer is what this node knows of another. Its fields are guarded by Cluster.mu.
type peer struct {
	id     mesh.NodeID
	region mesh.Region
	member bool
	fixed  bool // keeps its disk
	live   bool // state that subscribers were last told

	incarnation uint64 // of the latest known process
	listed      uint64 // incarnation that gossip lists, which can be behind the one in a probe
	restarted   bool   // Subscribers have yet to learn of it.

	hearing
	reporting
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

// Alive reports whether a member's media link is up or, if it has none, whether it answers. It notices a failure sooner than Gone, and errs more
// often. Only on a node that hears none of its links do they stay up after their peers are gone: that node has probably lost its own network, and
// should not drop anybody.
func (c *Cluster) Alive(id mesh.NodeID) bool {
	up, known := c.link(id)
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.peers[id]
	return id == c.self || p != nil && p.member && (up || !known && !p.silent && !p.overdue)
}

// Gone reports whether a node has been silent for two seconds, or is neither a member nor watched. Its work may then be taken over.
func (c *Cluster) Gone(id mesh.NodeID) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.peers[id]
	return id != c.self && (p == nil || p.silent || !p.member && p.watchers == 0)
}

// Subscribe has f called for each later change, in order, after Live and Homes have changed. f runs without a lock, and must not block.
func (c *Cluster) Subscribe(f func(Change)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.subscribers = append(c.subscribers, hook[Change]{call: f})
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

// Describe takes what gossip now says of a member. Unlike Refresh it costs little if the member is the same process as before.
func (c *Cluster) Describe(m mesh.NodeInfo) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if p := c.peers[m.ID]; p == nil || !p.member || p.listed != m.Incarnation {
		c.Refresh()
	}
}

// outcome is what a review has found.
type outcome struct {
	changes []Change
	stale   []mesh.NodeID // The connections to these nodes are no longer trusted.
}

// review decides who is live, and tells the subscribers. Unless it reads the members anew, it looks only at the nodes that are watched or linked. stood
// is for how long this process has not run, which says nothing about the others.
func (c *Cluster) review(now time.Time, stood time.Duration, relist bool) {
	var listed []mesh.NodeInfo
	if relist {
		listed = c.deps.Members()
	}
	links := c.links()

	var o outcome
	var neighbours, reports []mesh.NodeID
	c.mu.Lock()
	if relist {
		c.listLocked(listed, now, &o)
	}
	c.hearLinksLocked(links, now)
	for p := range c.watched {
		p.heardAt = p.heardAt.Add(min(stood, now.Sub(p.heardAt)))
	}
	if c.deps.Keep != nil {
		neighbours, reports = c.watchNeighboursLocked(now)
	}
	for p := range c.watched {
		if p.watchers == 0 && !p.owes && !p.silent {
			delete(c.watched, p)
		} else if c.reviewSilenceLocked(p, now) {
			o.stale = append(o.stale, p.id)
		}
		c.concludeLocked(p, &o)
	}
	if len(o.changes) > 0 {
		c.view.Store(c.viewLocked())
	}
	subscribers, services := c.subscribers, c.services
	c.mu.Unlock()

	c.keepLinks(neighbours)
	if len(reports) > 0 {
		c.deps.Report(reports)
	}
	for _, id := range o.stale {
		c.distrust(id, services)
	}
	for _, change := range o.changes {
		for _, h := range subscribers {
			h.call(change)
		}
	}
}

// listLocked takes the members that gossip lists.
func (c *Cluster) listLocked(listed []mesh.NodeInfo, now time.Time, o *outcome) {
	members := make(map[mesh.NodeID]uint64, len(listed))
	for i := range listed {
		if id := listed[i].ID; id != c.self {
			members[id] = listed[i].Incarnation
			p := c.peerLocked(id)
			p.region, p.fixed = listed[i].Region, !listed[i].Ephemeral
		} else {
			c.region, c.fixed = listed[i].Region, !listed[i].Ephemeral
		}
	}
	moved := false
	for id, p := range c.peers {
		incarnation, member := members[id]
		if member && incarnation != p.listed {
			// An incarnation of 0 is that of a node that was not listed before.
			p.restarted = p.restarted || incarnation != p.incarnation && p.incarnation != 0
			p.listed, p.incarnation = incarnation, incarnation
		}
		if member && !p.member || p.restarted { // The silence so far is not that of this process, or it had no address to be probed at.
			if p.heardAt, p.overdue = now, false; p.endProbe != nil {
				p.endProbe()
			}
		}
		if p.member && !member {
			o.stale = append(o.stale, id)
		}
		moved, p.member = moved || member != p.member, member
		c.concludeLocked(p, o)
	}
	if moved {
		c.arrangeLocked()
	}
}

// concludeLocked notes what subscribers have to learn of a node, and forgets it if nobody needs it.
func (c *Cluster) concludeLocked(p *peer, o *outcome) {
	live := p.member && !p.silent
	if p.restarted {
		o.stale = append(o.stale, p.id)
	}
	if p.live && (!live || p.restarted) {
		o.changes = append(o.changes, Change{p.id, false})
	}
	if live && (!p.live || p.restarted) {
		o.changes = append(o.changes, Change{p.id, true})
	}
	if p.live, p.restarted = live, false; !p.member && p.watchers == 0 {
		p.fail()
		c.settleReportLocked(p, false)
		delete(c.peers, p.id)
		delete(c.watched, p)
	}
}
