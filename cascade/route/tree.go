package route

import (
	"cmp"
	"slices"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// The shape of the tree in a region.
const (
	fanOut = 8 // nodes of its region that pull a source from one node
	// meanFanOut sets the size of the levels below the first. It leaves room, so that most nodes get the parent they prefer, and
	// few have to move when another comes or goes.
	meanFanOut = 6
	treeLevels = 3 // below the root; the last one takes all remaining nodes
)

// tree is the way of a source to the nodes of one region that have its room. The root is the origin or the gateway. The nodes are
// ranked by their weight for the source, and fill the levels in that order. So a parent always outranks its children, and nodes
// that disagree on who is in the room still form no loop. Draining nodes come last and have no children.
//
//	root ─┬─ 1 ─┬─ 9 ── 57 …
//	      ├─ 2  ├─ 12
//	      ⋮     ⋮
//	      └─ 8
type tree []branch

// branch is a node of a tree.
type branch struct {
	Node
	weight uint64
}

// tree returns the tree of the region of q.Self. It is empty if the mesh has none, and for the root.
func (s *Snapshot) tree(q Query) (t tree) {
	self, here := s.byID[q.Self]
	if !here || s.flat || q.Role == Detour || len(q.Room) < fanOut/2 {
		return nil
	}
	root := q.Origin
	if s.byID[root].Region != self.Region {
		root, _ = s.Gateway(q.Source, self.Region)
	}
	if root == q.Self {
		return nil
	}
	t = append(t, branch{self, weight(q.Source, self.ID)})
	for _, id := range q.Room {
		if n, member := s.byID[id]; member && n.Region == self.Region && id != root && id != q.Self {
			t = append(t, branch{n, weight(q.Source, id)})
		}
	}
	slices.SortFunc(t, func(a, b branch) int {
		switch {
		case a.Draining == b.Draining:
			return cmp.Or(cmp.Compare(b.weight, a.weight), cmp.Compare(a.ID, b.ID))
		case a.Draining:
			return 1
		}
		return -1
	})
	return t
}

// mayBranch reports whether the nodes that pull from one of the tree's nodes may be its children. That holds for a tree of half the
// size that needs a second level, because children can have a later view of the room, and stay for a moment when it shrinks.
func (t tree) mayBranch() bool { return len(t) > fanOut/2 }

// parent returns the parent of a node, or if that is not usable, another node of the parent's level. It returns false if the node
// has to pull from the root.
func (t tree) parent(of mesh.NodeID, usable func(mesh.NodeID) bool) (mesh.NodeID, bool) {
	at := slices.IndexFunc(t, func(b branch) bool { return b.ID == of })
	if at < fanOut {
		return "", false
	}
	above, first, end := 0, fanOut, fanOut+fanOut*meanFanOut // where the level above and the node's own begin, and where that ends
	for level := 2; at >= end; level++ {
		above, first, end = first, end, end+(end-first)*meanFanOut
		if level+1 == treeLevels {
			end = len(t)
		}
	}
	parents, level := t[above:first], t[first:min(end, len(t))]
	if i := slices.IndexFunc(parents, func(b branch) bool { return b.Draining }); i >= 0 {
		parents = parents[:i]
	}
	if len(parents) == 0 {
		return "", false
	}
	// In the order of their ranks, the nodes of the level take the parent they prefer among those with room.
	most := max(fanOut, (len(level)+len(parents)-1)/len(parents))
	children := make([]int, len(parents))
	var chosen int
	for _, child := range level[:at-first+1] {
		chosen = parents.preferredBy(child, func(i int) bool { return children[i] < most })
		children[chosen]++
	}
	if !usable(parents[chosen].ID) {
		if chosen = parents.preferredBy(t[at], func(i int) bool { return usable(parents[i].ID) }); chosen < 0 {
			return "", false
		}
	}
	return parents[chosen].ID, true
}

// preferredBy returns the index of the node that rendezvous hashing selects for a child among those for which ok is true, or -1.
func (t tree) preferredBy(child branch, ok func(i int) bool) int {
	best, highest := -1, uint64(0)
	for i := range t {
		if w := mix(child.weight ^ t[i].weight); (best < 0 || w > highest) && ok(i) {
			best, highest = i, w
		}
	}
	return best
}
