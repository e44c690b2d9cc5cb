package cascade

import (
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/cascade/internal/loss"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Reception counts how media has come from a node, over all links to it. The difference of two readings describes the time between them.
type Reception struct {
	RTT     time.Duration // 0 without a link
	Packets int64         // The node has sent so many.
	Missed  int64         // packets lost before FEC and NACK
	Lost    int64         // packets that never arrived
	// Frozen is the time in which nothing came for rtpstream.FreezeAfter or longer, or the node withheld video for lack of bandwidth.
	Frozen time.Duration
}

// reception keeps the Reception of a peer. It is safe for concurrent use.
type reception struct {
	mu        sync.Mutex
	Reception               // guarded by mu
	heard     time.Duration // guarded by mu; the latest datagram, or 0
}

// Reception returns the counters of a node. They begin anew once the node has not been needed.
func (c *Cascade) Reception(node mesh.NodeID) Reception {
	c.mu.Lock()
	p := c.peers[node]
	if p == nil {
		c.mu.Unlock()
		return Reception{}
	}
	l := p.link
	c.mu.Unlock()
	p.reception.mu.Lock()
	out, heard := p.reception.Reception, p.reception.heard
	p.reception.mu.Unlock()
	out.Frozen += silence(heard, c.now())
	if l != nil {
		out.RTT, _ = l.nearest()
	}
	return out
}

// silence returns the time since a datagram was heard, if that is long enough to freeze a picture.
func silence(heard, now time.Duration) time.Duration {
	if heard == 0 || now-heard <= rtpstream.FreezeAfter {
		return 0
	}
	return now - heard
}

// countReception adds a round of a link to the counters of its peer.
func (l *link) countReception(now, before loss.Counts) {
	heard, withholds := time.Duration(l.heard.Load()), l.peerWithholds()
	r := &l.peer.reception
	r.mu.Lock()
	defer r.mu.Unlock()
	r.Packets += int64(now.Expected - before.Expected)
	r.Missed += int64(now.Missed - before.Missed)
	r.Lost += int64(now.Lost - before.Lost)
	if heard <= r.heard {
		return
	}
	if r.Frozen, r.heard = r.Frozen+silence(r.heard, heard), heard; withholds {
		r.Frozen += l.c.cfg.ProbeInterval
	}
}

// peerWithholds reports whether a link on the way here lacks the bandwidth for a video that is wanted. A link withholds all encodings above its
// limit, whether the source has them or not, and a publisher only those that it has.
func (l *link) peerWithholds() bool {
	for _, received := range l.rx.Flows() {
		if f, ok := received.(*inFlow); ok && f.wanted.Load() != 0 && f.withheld.Load()>>f.media.Info.Encodings != 0 {
			return true
		}
	}
	return false
}
