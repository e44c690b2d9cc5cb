package cluster

import (
	"cmp"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/ratelimit"
)

// The members form a ring, in the order of the hashes of their IDs, which mixes the regions. A node keeps a link to the next member in each direction.
// When one stops answering, the node reports it to all members, and looks past it until it finds one that answers. So every node that fails or is
// cut off is reported in each part of the mesh, also if its neighbours fail with it.
//
// A report decides nothing. It makes its receiver probe the node, so a false one costs each member one request.

const (
	reportInterval = 500 * time.Millisecond
	reportRepeats  = 6 // Reports are datagrams, which can be lost.
	lookAhead      = 3 // For each node that has just stopped answering, so many further ones are probed.

	// These limits hold for each node that reports.
	maxOpenReports  = 32 // reports being checked at once
	maxFalseReports = 12 // reports refuted within a minute
	maxReporters    = 4096
)

// ring is this node's place among the members. It is guarded by Cluster.mu.
type ring struct {
	others       []*peer // in ring order, from the member after this node to the one before it
	falseReports *ratelimit.Keyed[mesh.NodeID]
}

// reporting is a peer's part in reports. It is guarded by Cluster.mu.
type reporting struct {
	reports     int // This node has reported the peer so often since its latest answer.
	reportedAt  time.Time
	reportedBy  *peer // Its report of the peer is being checked.
	openReports int   // So many of the peer's own reports are being checked.
}

func newRing() ring {
	return ring{falseReports: ratelimit.NewKeyed[mesh.NodeID](ratelimit.Per(maxFalseReports, time.Minute), maxReporters)}
}

// arrangeLocked puts the members in the order of the ring.
func (c *Cluster) arrangeLocked() {
	c.ring.others = nil
	for _, p := range c.peers {
		if p.member {
			c.ring.others = append(c.ring.others, p)
		}
	}
	own := mix(hash(string(c.self)))
	slices.SortFunc(c.ring.others, func(a, b *peer) int { return cmp.Compare(mix(hash(string(a.id)))-own, mix(hash(string(b.id)))-own) })
}

// watchNeighboursLocked watches the ring in both directions, up to the first node that is not suspected. It returns the nodes to keep links to, at
// most four, and those to report.
func (c *Cluster) watchNeighboursLocked(now time.Time) (links, reports []mesh.NodeID) {
	others := c.ring.others
	for _, at := range []func(int) *peer{func(i int) *peer { return others[i] }, func(i int) *peer { return others[len(others)-1-i] }} {
		for i, failing := 0, 0; i < len(others); i++ {
			p := at(i)
			c.expectLocked(p, now.Add(-min(time.Duration(failing)*probeAfter, probeAfter)))
			suspected := p.silent || p.linkDown || now.Sub(p.heardAt) >= suspectAfter
			if i == 0 || !suspected {
				links = append(links, p.id)
			}
			if !suspected {
				for j := i + 1; j < min(i+1+lookAhead*failing, len(others)); j++ {
					c.checkLocked(at(j), now)
				}
				break
			}
			if !p.silent {
				failing++
			}
			if p.reports < reportRepeats && now.Sub(p.reportedAt) >= reportInterval {
				p.reports, p.reportedAt, reports = p.reports+1, now, append(reports, p.id)
			}
		}
	}
	return links, reports
}

// Check has a member probed at once, as after a report. It serves a node that is told of a failure in another way, and does not block.
func (c *Cluster) Check(id mesh.NodeID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if p := c.peers[id]; p != nil && p.member && c.checkLocked(p, time.Now()) {
		poke(c.wake)
	}
}

// checkLocked has a node probed at once, and reports whether that is new. A node that is watched or has just answered needs no check.
func (c *Cluster) checkLocked(p *peer, now time.Time) bool {
	if c.watched[p] || now.Sub(p.answeredAt) < suspectAfter {
		return false
	}
	c.expectLocked(p, now.Add(-probeAfter))
	return true
}

// keepLinks opens and releases links so that those to the given nodes are kept. Only Run calls it.
func (c *Cluster) keepLinks(nodes []mesh.NodeID) {
	for id, release := range c.kept {
		if !slices.Contains(nodes, id) {
			release()
			delete(c.kept, id)
		}
	}
	for _, id := range nodes {
		if c.kept[id] == nil {
			c.kept[id] = c.deps.Keep(id)
		}
	}
}

// Reported takes what a member has sent through its Deps.Report. A member whose reports keep being false is ignored. It does not block.
func (c *Cluster) Reported(by mesh.NodeID, nodes []mesh.NodeID) {
	now := time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	reporter := c.peers[by]
	if reporter == nil || !reporter.member || c.ring.falseReports.Delay(by, 1, now) > 0 {
		return
	}
	for _, id := range nodes {
		if p := c.peers[id]; p != nil && p.member && reporter.openReports < maxOpenReports && c.checkLocked(p, now) {
			p.reportedBy = reporter
			reporter.openReports++
			poke(c.wake)
		}
	}
}

// settleReportLocked ends the check of a report, if there is one.
func (c *Cluster) settleReportLocked(p *peer, refuted bool) {
	if p.reportedBy == nil {
		return
	}
	if p.reportedBy.openReports--; refuted {
		c.ring.falseReports.Take(p.reportedBy.id, 1, time.Now())
	}
	p.reportedBy = nil
}
