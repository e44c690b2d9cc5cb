package geo

import (
	"cmp"
	"hash/fnv"
	"net/netip"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Edge is a node that a client could connect to.
type Edge struct {
	mesh.NodeInfo
	RTT     time.Duration // measured between this client and the node; 0 if unknown
	Healthy bool          // unhealthy nodes are never offered
}

// Query describes the client that edges are ranked for.
type Query struct {
	Client netip.Addr  // distributes clients over equal edges; may be invalid
	Place  Place       // location of the client; ignored unless Known
	Known  bool        // Place is valid
	Region mesh.Region // requested by the client: its edges come first; may be empty

	// Asked is the node that the client contacted. If the client's location is unknown, as in an office network, with a VPN or
	// behind an untrusted proxy, this node is the best guess: it comes first, then its region, then the others by distance from it.
	// If empty, clients are distributed over all edges.
	Asked mesh.NodeInfo

	// Room lists the nodes that already carry the room. Among edges equally near to the client, these come first. May be empty.
	Room []mesh.NodeInfo
	// Talkers lists the nodes of those who talk in the room. An edge's path to the farthest of them counts for its rank. If it is
	// empty, Room is taken.
	Talkers []mesh.NodeInfo
	// RoomName chooses among equal edges while no node carries the room, so that its first people meet at one node. May be empty.
	RoomName mesh.RoomName
	// Link returns the round trip between two nodes. If it is nil or returns false, the distance between them is used.
	Link func(a, b mesh.NodeID) (time.Duration, bool)

	// Paths are what is known of the paths from the client's network to some regions. An Edge's own RTT takes precedence.
	Paths []Path
	// Unmeasured is added to the score of the edges that have neither a Path nor an RTT, because the client's own access delays
	// those as much as the measured ones.
	Unmeasured time.Duration
}

// Path is a measured path from a client's network to a region.
type Path struct {
	Region  mesh.Region
	RTT     time.Duration
	Penalty time.Duration // for loss, and for doubts about RTT
}

// RankedEdge is an Edge with the values computed by Rank.
type RankedEdge struct {
	Edge
	Distance    float64       // kilometres; negative if the client's location is unknown
	ExpectedRTT time.Duration // the measured RTT, or else derived from Distance; 0 if neither is known
	Load        float64       // 0 (idle) to 1 (full)
	Score       time.Duration // lower is better: the sum of the client's path, RoomCost and LoadCost
	RoomCost    time.Duration // for the path to those who talk; negative if the node has them all
	LoadCost    time.Duration
}

const (
	unknownRTT    = 150 * time.Millisecond // assumed for edges without a known RTT if others have one
	scoreStep     = 2 * time.Millisecond   // edges whose scores differ by less are equal: the client's hash decides
	loadCost      = 10 * time.Millisecond  // penalty at 50 % load
	sameNodeBonus = 4 * time.Millisecond   // advantage of a node that already has the room: one hop less, and no traffic between nodes
	nearlyFull    = 0.9                    // load from which the Asked node has no advantage over others
	maxLoadCost   = 500 * time.Millisecond

	// linkWeight is below 1, because repair and alternative routes improve the path between nodes, but not the client's own link.
	linkWeight = 0.8
	// roomReach is how much farther than its nearest edge a client goes for a room. Each packet that it loses costs its round trip.
	roomReach = 40 * time.Millisecond

	// asNear is how much worse than the first edge another may be, and still count as equally good.
	asNear = 20 * time.Millisecond

	tierFull     = 1
	tierDraining = 2
)

// Rank orders edges for a client, best first. Unhealthy edges are left out; full ones come after all others, and draining ones
// last. Clients are distributed over equal edges by rendezvous hashing, so that a client always gets the same order.
//
// The load penalty grows like a queue, l/(1−l): avoiding an idle nearby node gains nothing, avoiding one at 95 % gains much.
func Rank(q Query, edges []Edge) []RankedEdge {
	r := newRanking(&q, edges)
	list := make([]candidate, 0, len(edges))
	for i := range edges {
		if edges[i].Healthy {
			list = append(list, r.candidate(&edges[i]))
		}
	}
	slices.SortFunc(list, compareCandidates)
	ranked := make([]RankedEdge, len(list))
	for i := range list {
		ranked[i] = list[i].ranked()
	}
	return ranked
}

// Best returns the first edge of Rank, without allocating. ok is false if none is healthy.
func Best(q Query, edges []Edge) (_ RankedEdge, ok bool) {
	r := newRanking(&q, edges)
	var best candidate
	for i := range edges {
		if !edges[i].Healthy {
			continue
		}
		if c := r.candidate(&edges[i]); !ok || compareCandidates(c, best) < 0 {
			best, ok = c, true
		}
	}
	if !ok {
		return RankedEdge{}, false
	}
	return best.ranked(), true
}

// AsGood reports whether an edge serves the client about as well as the first of its ranking.
func (q *Query) AsGood(e, first *RankedEdge) bool {
	return e.ID == first.ID || !e.Draining && e.Load < 1 && e.Score <= first.Score+asNear &&
		(e.Region == q.Region) == (first.Region == q.Region) // a region that was chosen for the client stands alone
}

// ranking is what all edges of one query have in common.
type ranking struct {
	q           *Query
	nearest     time.Duration // the client's path to its nearest edge that takes clients; set only if the room has nodes
	nearestRoom time.Duration // the room's cost at that edge
}

func newRanking(q *Query, edges []Edge) ranking {
	r := ranking{q: q}
	if len(q.Room)+len(q.Talkers) == 0 {
		return r
	}
	var nearest *Edge
	for i := range edges {
		if e := &edges[i]; e.Healthy && !e.Draining && loadOf(e.Load) < 1 {
			if _, _, cost := r.path(e); nearest == nil || cost < r.nearest {
				nearest, r.nearest = e, cost
			}
		}
	}
	if nearest != nil {
		r.nearestRoom = r.roomCost(nearest)
	}
	return r
}

// candidate is an edge with all that decides its rank.
type candidate struct {
	edge                   *Edge
	distance, load         float64
	rtt, score, room, busy time.Duration
	tier                   int
	requested              bool
	guess                  int // used if the location is unknown
	hash                   uint64
}

func (c *candidate) ranked() RankedEdge {
	return RankedEdge{Edge: *c.edge, Distance: c.distance, ExpectedRTT: c.rtt, Load: c.load, Score: c.score, RoomCost: c.room, LoadCost: c.busy}
}

func (r *ranking) candidate(e *Edge) candidate {
	c := candidate{edge: e, load: loadOf(e.Load), hash: r.rendezvous(e.ID), requested: r.q.Region != "" && e.Region == r.q.Region}
	c.distance, c.rtt, c.score = r.path(e)
	c.room, c.busy = r.roomCost(e), loadPenalty(c.load)
	if c.score > r.nearest+roomReach {
		c.room = max(c.room, r.nearestRoom)
	}
	c.score += c.room + c.busy
	c.guess = r.guess(e, c.load)
	switch {
	case e.Draining:
		c.tier = tierDraining
	case c.load >= 1:
		c.tier = tierFull
	}
	return c
}

func compareCandidates(a, b candidate) int {
	return cmp.Or(
		cmp.Compare(a.tier, b.tier),
		compareBool(b.requested, a.requested),
		cmp.Compare(a.guess, b.guess),
		cmp.Compare(a.score/scoreStep, b.score/scoreStep),
		cmp.Compare(b.hash, a.hash),
		cmp.Compare(a.edge.ID, b.edge.ID),
	)
}

// guess returns how suitable an edge is for a client of unknown location, based on the node it asked; 0 is best. A nearly full node
// gets no preference.
func (r *ranking) guess(e *Edge, load float64) int {
	switch {
	case r.q.Known || r.q.Asked.ID == "" || load >= nearlyFull:
		return 2
	case e.ID == r.q.Asked.ID:
		return 0
	case e.Region == r.q.Asked.Region:
		return 1
	}
	return 2
}

// path returns the client's distance from an edge, the round trip that it can expect, and what that path adds to the score.
func (r *ranking) path(e *Edge) (km float64, rtt, cost time.Duration) {
	q := r.q
	if km = -1; q.Known {
		km = Distance(q.Place, placeOf(&e.NodeInfo))
	}
	if e.RTT > 0 {
		return km, e.RTT, e.RTT
	}
	for _, p := range q.Paths {
		if p.Region == e.Region {
			return km, p.RTT, p.RTT + p.Penalty
		}
	}
	switch {
	case q.Known:
		rtt = ExpectedRTT(km)
		return km, rtt, rtt + q.Unmeasured
	case q.Asked.ID != "":
		return km, 0, ExpectedRTT(Distance(placeOf(&q.Asked), placeOf(&e.NodeInfo)))
	}
	return km, 0, unknownRTT
}

// roomCost returns what an edge adds to the delay between the client and the farthest of those who talk.
func (r *ranking) roomCost(e *Edge) time.Duration {
	talkers := r.q.Talkers
	if len(talkers) == 0 {
		talkers = r.q.Room
	}
	var farthest time.Duration
	for i := range talkers {
		farthest = max(farthest, r.link(&e.NodeInfo, &talkers[i]))
	}
	cost := time.Duration(linkWeight * float64(farthest))
	for i := range r.q.Room {
		if r.q.Room[i].ID == e.ID {
			return cost - sameNodeBonus
		}
	}
	return cost
}

func (r *ranking) link(a, b *mesh.NodeInfo) time.Duration {
	if a.ID == b.ID {
		return 0
	}
	if r.q.Link != nil {
		if rtt, ok := r.q.Link(a.ID, b.ID); ok {
			return rtt
		}
	}
	return ExpectedRTT(Distance(placeOf(a), placeOf(b)))
}

func placeOf(n *mesh.NodeInfo) Place { return Place{Latitude: n.Latitude, Longitude: n.Longitude} }

// loadOf returns the higher of CPU and participant load, 0 to 1.
func loadOf(l mesh.Load) float64 {
	load := l.CPU
	if l.Capacity > 0 {
		load = max(load, float64(l.Participants)/float64(l.Capacity))
	}
	if !(load > 0) { // also true for NaN
		return 0
	}
	return min(load, 1)
}

func loadPenalty(load float64) time.Duration {
	const steep = float64(maxLoadCost) / float64(maxLoadCost+loadCost) // load at which the curve reaches maxLoadCost
	if load >= steep {
		return maxLoadCost
	}
	return time.Duration(float64(loadCost) * load / (1 - load))
}

// rendezvous returns a hash that orders the nodes differently for each client, or for each room that no node carries yet.
func (r *ranking) rendezvous(node mesh.NodeID) uint64 {
	h := fnv.New64a()
	if r.q.RoomName != "" && len(r.q.Room) == 0 {
		_, _ = h.Write([]byte(r.q.RoomName))
	} else if r.q.Client.IsValid() {
		b := r.q.Client.As16() // IPv4 addresses are mapped to IPv6
		_, _ = h.Write(b[:])
	}
	_, _ = h.Write([]byte(node))
	// FNV leaves the last bytes, in which node names differ, in the low bits. This mixes them (the finalizer of MurmurHash3).
	x := h.Sum64()
	x ^= x >> 33
	x *= 0xff51afd7ed558ccd
	x ^= x >> 33
	x *= 0xc4ceb9fe1a85ec53
	return x ^ x>>33
}

func compareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}
