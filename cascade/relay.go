package cascade

import (
	"time"

	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/meshpb/cascadepb"
)

// relay notes that flow f passes on a source of another node, if it does. The path that this node sends upstream then
// includes the nodes behind f. It refuses flows that would form a loop or be too long.
func (c *Cascade) relay(src *rtpstream.Source, f *outFlow) cascadepb.RefuseReason {
	c.mu.Lock()
	r := c.byMedia[src]
	var reason cascadepb.RefuseReason
	switch {
	case r == nil:
	case r.arrivesThroughLocked(f.path):
		reason = cascadepb.RefuseReason_REFUSE_REASON_LOOP
	case f.hops >= maxHops:
		reason = cascadepb.RefuseReason_REFUSE_REASON_TOO_FAR
	default:
		r.relayedTo[f] = struct{}{}
		f.Relayed.Store(true)
	}
	c.mu.Unlock()
	if r != nil {
		r.DemandChanged()
	}
	return reason
}

// reachChanged makes the nodes from which a source is pulled learn which nodes it reaches now.
func (c *Cascade) reachChanged(src *rtpstream.Source) {
	c.mu.Lock()
	r := c.byMedia[src]
	c.mu.Unlock()
	if r != nil {
		r.DemandChanged()
	}
}

// unrelay undoes relay when flow f ends.
func (c *Cascade) unrelay(src *rtpstream.Source, f *outFlow) {
	c.mu.Lock()
	r := c.byMedia[src]
	if r != nil {
		delete(r.relayedTo, f)
	}
	c.mu.Unlock()
	if r != nil {
		r.DemandChanged()
	}
}

// pendingResume is what another node already has of a source that it pulls from here, although nothing of it has
// arrived here yet. This node then asks its own upstream node to continue from there.
type pendingResume struct {
	points wire.ResumePoints
	at     time.Duration
}

// deferResume stores the resume points of flow f for the request upstream. It returns false if the source is local or
// has already arrived here.
func (c *Cascade) deferResume(f *outFlow, h wire.ResumePoints) bool {
	if h == (wire.ResumePoints{}) || !f.Relayed.Load() {
		return false
	}
	c.mu.Lock()
	r := c.byMedia[f.sub.Source()]
	c.mu.Unlock()
	if r == nil || r.received.Load() {
		return false
	}
	r.pendingResume.Store(&pendingResume{h, c.now()})
	return true
}
