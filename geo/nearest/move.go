package nearest

import (
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/geo"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// moveGain is what a call has to gain by a move, which costs it a short gap. It is more than any client goes out of its way for a room.
const moveGain = 50 * time.Millisecond

// Better returns an edge that is known to be much better for a client than the node that it is at, where it has the round trip rtt. Its network's
// figures have to agree with its own, because a slow access is slow everywhere. The caller has added the room to the plan's query.
func (p *Plan) Better(at mesh.NodeID, rtt time.Duration, edges []geo.Edge) (_ geo.RankedEdge, ok bool) {
	if len(p.Query.Paths) == 0 || p.Query.Region != "" || rtt < moveGain {
		return geo.RankedEdge{}, false
	}
	ranked := geo.Rank(p.Query, edges)
	i := slices.IndexFunc(ranked, func(e geo.RankedEdge) bool { return e.ID == at })
	if i < 0 {
		return geo.RankedEdge{}, false
	}
	here, best := ranked[i], ranked[0]
	l := p.Learned(best.Region)
	there := l.cost() + 2*l.Spread + best.LoadCost
	network := max(here.ExpectedRTT, p.Learned(here.Region).RTT) // A region without a figure is judged by its distance.
	return best, best.Region != here.Region && !best.Draining && best.Load < 1 && l.Trusted() &&
		rtt >= max(there+moveGain, there*3/2) && network >= l.RTT+moveGain
}
