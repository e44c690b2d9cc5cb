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

	// Room lists the nodes that already carry the room. Among edges equally near to the client, these come first, then the one with
	// the shortest path to the farthest of them. May be empty.
	Room []mesh.NodeInfo
}

// RankedEdge is an Edge with the values computed by Rank.
type RankedEdge struct {
	Edge
	Distance    float64       // kilometres; negative if the client's location is unknown
	ExpectedRTT time.Duration // the measured RTT, or else derived from Distance; 0 if neither is known
	Load        float64       // 0 (idle) to 1 (full)
	Score       time.Duration // lower is better: RTT, the room's distance and a penalty for load
}

const (
	unknownRTT    = 150 * time.Millisecond // assumed for edges without a known RTT if others have one
	scoreStep     = 2 * time.Millisecond   // edges whose scores differ by less are equal: the client's hash decides
	loadCost      = 10 * time.Millisecond  // penalty at 50 % load
	sameNodeBonus = 4 * time.Millisecond   // advantage of a node that already has the room: one hop less, and no traffic between nodes
	nearlyFull    = 0.9                    // load from which the Asked node has no advantage over others
	maxLoadCost   = 500 * time.Millisecond

	tierFull     = 1
	tierDraining = 2
)

// Rank orders edges for a client, best first. Unhealthy edges are left out; full ones come after all others, and draining ones
// last. Clients are distributed over equal edges by rendezvous hashing, so that a client always gets the same order.
//
// The load penalty grows like a queue, l/(1−l): avoiding an idle nearby node gains nothing, avoiding one at 95 % gains much.
func Rank(q Query, edges []Edge) []RankedEdge {
	list := make([]candidate, 0, len(edges))
	for _, e := range edges {
		if e.Healthy {
			list = append(list, newCandidate(q, e))
		}
	}
	slices.SortFunc(list, compareCandidates)
	ranked := make([]RankedEdge, len(list))
	for i, c := range list {
		ranked[i] = c.RankedEdge
	}
	return ranked
}

// Best returns the first edge of Rank, without allocating. ok is false if none is healthy.
func Best(q Query, edges []Edge) (_ RankedEdge, ok bool) {
	var best candidate
	for _, e := range edges {
		if !e.Healthy {
			continue
		}
		if c := newCandidate(q, e); !ok || compareCandidates(c, best) < 0 {
			best, ok = c, true
		}
	}
	return best.RankedEdge, ok
}

// candidate is an edge with all that decides its rank.
type candidate struct {
	RankedEdge
	tier   int
	pinned bool
	guess  int // used if the location is unknown
	hash   uint64
}

func newCandidate(q Query, e Edge) candidate {
	c := candidate{RankedEdge: score(q, e), hash: rendezvous(q.Client, e.ID), pinned: q.Region != "" && e.Region == q.Region}
	c.guess = guess(q, c.RankedEdge)
	switch {
	case e.Draining:
		c.tier = tierDraining
	case c.Load >= 1:
		c.tier = tierFull
	}
	return c
}

func compareCandidates(a, b candidate) int {
	return cmp.Or(
		cmp.Compare(a.tier, b.tier),
		compareBool(b.pinned, a.pinned),
		cmp.Compare(a.guess, b.guess),
		cmp.Compare(a.Score/scoreStep, b.Score/scoreStep),
		cmp.Compare(b.hash, a.hash),
		cmp.Compare(a.ID, b.ID),
	)
}

// guess returns how suitable an edge is for a client of unknown location, based on the node it asked; 0 is best. A nearly full node
// gets no preference.
func guess(q Query, e RankedEdge) int {
	switch {
	case q.Known || q.Asked.ID == "" || e.Load >= nearlyFull:
		return 2
	case e.ID == q.Asked.ID:
		return 0
	case e.Region == q.Asked.Region:
		return 1
	}
	return 2
}

func score(q Query, e Edge) RankedEdge {
	r := RankedEdge{Edge: e, Distance: -1, ExpectedRTT: e.RTT, Load: loadOf(e.Load)}
	here := Place{Latitude: e.Latitude, Longitude: e.Longitude}
	if q.Known {
		r.Distance = Distance(q.Place, here)
		if r.ExpectedRTT <= 0 {
			r.ExpectedRTT = ExpectedRTT(r.Distance)
		}
	}
	r.Score = r.ExpectedRTT
	switch {
	case r.Score > 0:
	case q.Asked.ID != "":
		r.Score = ExpectedRTT(Distance(Place{Latitude: q.Asked.Latitude, Longitude: q.Asked.Longitude}, here))
	default:
		r.Score = unknownRTT
	}
	var room time.Duration
	for _, n := range q.Room {
		if n.ID == e.ID {
			r.Score -= sameNodeBonus
		} else {
			room = max(room, ExpectedRTT(Distance(here, Place{Latitude: n.Latitude, Longitude: n.Longitude})))
		}
	}
	// Only half, because repair and alternative routes improve the path between nodes, but not the client's own link.
	r.Score += room / 2
	r.Score += loadPenalty(r.Load)
	return r
}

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

// rendezvous returns a hash that orders the nodes differently for each client.
func rendezvous(client netip.Addr, node mesh.NodeID) uint64 {
	h := fnv.New64a()
	if client.IsValid() {
		b := client.As16() // IPv4 addresses are mapped to IPv6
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
