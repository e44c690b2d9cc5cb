package agents

import (
	"cmp"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

const (
	announceEvery = 5 * time.Second // between two looks at the load of the workers
	loadStep      = 0.1             // Other nodes do not hear of a smaller change of the free capacity.
	busyFrom      = 0.3             // below this free capacity, workers of other nodes are preferred; LiveKit's target load is 0.7
)

// supply holds the workers of all nodes, as they announce them. It is pure. The capacity of a group is that of its worker with the lowest
// load: 1 without load, 0 if none takes jobs.
type supply struct {
	self  mesh.NodeID
	alive func(mesh.NodeID) bool
	nodes map[mesh.NodeID]map[group]float32
}

// alike reports whether other nodes need not hear that a capacity has changed.
func alike(a, b float32) bool { return (a == 0) == (b == 0) && max(a-b, b-a) < loadStep }

// update replaces what a node has. It returns the groups that are new, or that had no capacity and have some again.
func (s *supply) update(node mesh.NodeID, groups map[group]float32) (better []group) {
	before := s.nodes[node]
	for g, free := range groups {
		if was, known := before[g]; !known || (was == 0 && free > 0) {
			better = append(better, g)
		}
	}
	if len(groups) == 0 {
		delete(s.nodes, node)
		return nil
	}
	s.nodes[node] = groups
	return better
}

func (s *supply) exists(g group) bool {
	for _, groups := range s.nodes {
		if _, ok := groups[g]; ok {
			return true
		}
	}
	return false
}

func (s *supply) free(g group) bool {
	for id, groups := range s.nodes {
		if groups[g] > 0 && !s.lost(id) {
			return true
		}
	}
	return false
}

func (s *supply) lost(id mesh.NodeID) bool { return id != s.self && !s.alive(id) }

// choose returns the nodes with capacity, best first: this one unless its workers are busy, then by load.
func (s *supply) choose(g group) []mesh.NodeID {
	type candidate struct {
		id   mesh.NodeID
		free float32
	}
	var all []candidate
	for id, groups := range s.nodes {
		if free := groups[g]; free > 0 && !s.lost(id) {
			if id == s.self && free >= busyFrom {
				free = 2
			}
			all = append(all, candidate{id, free})
		}
	}
	slices.SortFunc(all, func(a, b candidate) int { return cmp.Or(cmp.Compare(b.free, a.free), cmp.Compare(a.id, b.id)) })
	ids := make([]mesh.NodeID, len(all))
	for i, c := range all {
		ids[i] = c.id
	}
	return ids
}
