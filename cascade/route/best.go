package route

import (
	"cmp"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Role is determined by the nodes for which a node pulls a source.
type Role uint8

// Roles of a node for a source.
const (
	Watcher Role = iota // only for its own participants
	Serving             // also for other nodes of its region: the node is their gateway or parent
	Detour              // also for nodes of other regions: the node is their detour
)

// Query describes the node Self, which needs a next hop for pulling a source.
type Query struct {
	Self   mesh.NodeID
	Origin mesh.NodeID
	Source mesh.SourceID
	Role   Role
	Avoid  []mesh.NodeID // nodes that recently refused to relay the source
	Room   []mesh.NodeID // nodes with participants in the source's room, each once; Self may be missing
}

// Kind is the kind of a next hop.
type Kind uint8

// Kinds of next hops.
const (
	Direct     Kind = iota // the origin
	ViaGateway             // the gateway of the region, or the node's parent in the region's tree
	ViaDetour              // a gateway of a third region
)

// NextHop is the node from which a source is pulled.
type NextHop struct {
	From mesh.NodeID
	Kind Kind
	Cost time.Duration // of the path from the origin; for a gateway, only of the link from it
}

// Best returns the best next hop now. If no other is clearly better, it is the origin, even if the link to it is down.
func (s *Snapshot) Best(q Query) NextHop {
	if w, ok := s.viaGateway(q); ok {
		return w
	}
	direct := s.direct(q)
	_, measured := s.measured(q.Origin, q.Self)
	dead := s.down(q.Origin, q.Self)
	if !measured && !dead {
		return direct // the first pull measures the link
	}
	detours := s.detours(q, dead)
	if len(detours) == 0 {
		return direct
	}
	best := slices.MinFunc(detours, func(a, b NextHop) int {
		return cmp.Or(cmp.Compare(a.Cost, b.Cost), cmp.Compare(weight(q.Source, b.From), weight(q.Source, a.From)))
	})
	if dead || isWorthSwitching(direct.Cost, best.Cost) {
		return best
	}
	return direct
}

func (s *Snapshot) direct(q Query) NextHop {
	return NextHop{From: q.Origin, Kind: Direct, Cost: s.cost(q.Origin, q.Self)}
}

// viaGateway returns the node's parent or the gateway of its region, if the node should pull from one.
func (s *Snapshot) viaGateway(q Query) (NextHop, bool) {
	usable := func(id mesh.NodeID) bool { return !slices.Contains(q.Avoid, id) && !s.down(id, q.Self) }
	t := s.tree(q)
	if id, ok := t.parent(q.Self, usable); ok {
		return NextHop{From: id, Kind: ViaGateway, Cost: s.cost(id, q.Self)}, true
	}
	self, here := s.byID[q.Self]
	if !here || q.Role != Watcher && !t.mayBranch() || s.byID[q.Origin].Region == self.Region {
		return NextHop{}, false
	}
	for _, r := range s.regions {
		if r.name != self.Region {
			continue
		}
		id, ok := gateway(q.Source, r.nodes, usable)
		if ok && id != q.Self {
			return NextHop{From: id, Kind: ViaGateway, Cost: s.cost(id, q.Self)}, true
		}
	}
	return NextHop{}, false
}

// detours returns the paths over the gateway of each region for which both links are measured and up. The regions of the origin and of this
// node are considered only if the direct path is down, because a path over them that seems shorter is a measurement error.
func (s *Snapshot) detours(q Query, dead bool) []NextHop {
	if q.Role == Detour {
		return nil
	}
	var ways []NextHop
	for _, r := range s.regions {
		if here := r.name == s.byID[q.Self].Region; here && s.feedsRegion(q) || (here || r.name == s.byID[q.Origin].Region) && !dead {
			continue
		}
		if slices.ContainsFunc(q.Avoid, func(id mesh.NodeID) bool { return s.byID[id].Region == r.name }) {
			continue // what one node of a region cannot reach, the others cannot reach either
		}
		id, ok := gateway(q.Source, r.nodes, func(id mesh.NodeID) bool { return id != q.Self && id != q.Origin })
		if !ok {
			continue
		}
		first, up := s.measured(q.Origin, id)
		second, up2 := s.measured(id, q.Self)
		if up && up2 {
			ways = append(ways, NextHop{From: id, Kind: ViaDetour, Cost: first.Cost() + hopCost + second.Cost()})
		}
	}
	return ways
}

// feedsRegion reports whether any node of its region may pull the source from this node, which therefore takes no detour over one of them.
// That is not so for a parent in the origin's region: its detour leads over a node of the first level, which pulls from the origin.
func (s *Snapshot) feedsRegion(q Query) bool {
	return q.Role == Serving && (s.byID[q.Origin].Region != s.byID[q.Self].Region || !s.tree(q).mayBranch())
}
