package route

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Node is a live node of the mesh.
type Node struct {
	ID       mesh.NodeID
	Region   mesh.Region
	Draining bool // cannot be a gateway, a parent or a detour
	Flat     bool // it takes no part in trees and pins, so the mesh has no trees; package node never sets it
}

// Link describes the path from one node to another. The round trip covers both directions. Loss and jitter are for the direction from the
// first node to the second, if they are measured separately.
type Link struct {
	RTT    time.Duration // 0 if unknown
	Jitter time.Duration // interarrival jitter of RFC 3550, a mean deviation
	Loss   float64       // share of packets lost before repair, 0 to 1
	Down   bool          // no packets arrive
	Age    time.Duration // of the measurement
}

// MaxAge is the validity of a measurement of a link.
const MaxAge = 10 * time.Second

// Snapshot is one node's view of the mesh at one moment. It must not change after the first query.
type Snapshot struct {
	byID    map[mesh.NodeID]Node
	regions []region
	flat    bool // a node is Flat
	link    func(from, to mesh.NodeID) (Link, bool)
}

type region struct {
	name  mesh.Region
	nodes []candidate
}

// candidate is a node that may be a gateway.
type candidate struct {
	id   mesh.NodeID
	hash uint64
}

// NewSnapshot returns a snapshot. link returns the measurement for media from one node to another, or false if there is none. If several
// nodes have the same ID, the first one is used.
func NewSnapshot(nodes []Node, link func(from, to mesh.NodeID) (Link, bool)) *Snapshot {
	s := &Snapshot{byID: make(map[mesh.NodeID]Node, len(nodes)), link: link}
	index := make(map[mesh.Region]int)
	for _, n := range nodes {
		if _, twice := s.byID[n.ID]; twice {
			continue
		}
		s.byID[n.ID], s.flat = n, s.flat || n.Flat
		i, ok := index[n.Region]
		if !ok {
			i = len(s.regions)
			index[n.Region] = i
			s.regions = append(s.regions, region{name: n.Region})
		}
		if !n.Draining {
			s.regions[i].nodes = append(s.regions[i].nodes, candidate{n.ID, hash(string(n.ID))})
		}
	}
	return s
}

// Within returns the view of a room that is pinned. It has only the nodes of those regions, without the Flat ones.
func (s *Snapshot) Within(pin mesh.Pin) *Snapshot {
	if pin == "" {
		return s
	}
	var nodes []Node
	for _, n := range s.byID {
		if pin.Allows(n.Region) && !n.Flat {
			nodes = append(nodes, n)
		}
	}
	slices.SortFunc(nodes, func(a, b Node) int { return cmp.Compare(a.ID, b.ID) })
	return NewSnapshot(nodes, s.link)
}

// measured returns a link, and whether it is up and has a valid round trip.
func (s *Snapshot) measured(from, to mesh.NodeID) (Link, bool) {
	l, ok := s.link(from, to)
	return l, ok && !l.Down && l.RTT > 0 && l.Age <= MaxAge
}

// down reports whether a link is known to be down.
func (s *Snapshot) down(from, to mesh.NodeID) bool {
	l, ok := s.link(from, to)
	return ok && l.Down && l.Age <= MaxAge
}

const (
	framePackets = 10                     // 2.5 Mbit/s at 30 frames a second is 9 packets of 1150 bytes each
	jitterMargin = 4                      // deviations of the delay that a playout buffer covers (Ramjee 1994)
	hopCost      = 4 * time.Millisecond   // of an additional node on the path: both directions, 99th percentile
	unknownCost  = 400 * time.Millisecond // of a link that was never measured: longer than once around the Earth
)

// Cost estimates the time that a link adds between a camera and a screen, and back:
//
//	RTT · (1 + P) + 4 · jitter,    P = 1 − (1 − loss)^10
//
// P is the chance that one of the ten packets of a frame is lost; the frame then waits one round trip for the repair. Playout buffers cover
// four deviations of the delay.
func (l Link) Cost() time.Duration {
	loss := min(max(l.Loss, 0), 1)
	late := 1 - math.Pow(1-loss, framePackets)
	return l.RTT + time.Duration(float64(l.RTT)*late) + jitterMargin*max(l.Jitter, 0)
}

// cost returns Link.Cost, or unknownCost if there is no valid measurement.
func (s *Snapshot) cost(from, to mesh.NodeID) time.Duration {
	if l, ok := s.measured(from, to); ok {
		return l.Cost()
	}
	return unknownCost
}

// Gateway returns the node that pulls a source for the other nodes of a region. It skips the nodes in avoid, and returns false if no other
// is left.
func (s *Snapshot) Gateway(source mesh.SourceID, in mesh.Region, avoid ...mesh.NodeID) (mesh.NodeID, bool) {
	for _, r := range s.regions {
		if r.name == in {
			return gateway(source, r.nodes, func(id mesh.NodeID) bool { return !slices.Contains(avoid, id) })
		}
	}
	return "", false
}

// gateway returns the candidate with the highest weight for which ok is true.
func gateway(source mesh.SourceID, nodes []candidate, ok func(mesh.NodeID) bool) (best mesh.NodeID, found bool) {
	var highest uint64
	key := hash(string(source))
	for _, c := range nodes {
		w := mix(key ^ c.hash)
		if found && (w < highest || (w == highest && c.id > best)) || !ok(c.id) {
			continue
		}
		best, highest, found = c.id, w, true
	}
	return best, found
}

// weight orders the nodes, differently for each source.
func weight(source mesh.SourceID, node mesh.NodeID) uint64 {
	return mix(hash(string(source)) ^ hash(string(node)))
}

// hash is FNV-1a.
func hash(s string) uint64 {
	x := uint64(14695981039346656037)
	for i := range len(s) {
		x = (x ^ uint64(s[i])) * 1099511628211
	}
	return x
}

// mix is the finaliser of MurmurHash3: each bit of x affects each bit of the result.
func mix(x uint64) uint64 {
	x ^= x >> 33
	x *= 0xff51afd7ed558ccd
	x ^= x >> 33
	x *= 0xc4ceb9fe1a85ec53
	return x ^ x>>33
}
