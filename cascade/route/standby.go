package route

import (
	"cmp"
	"slices"
	"time"
)

// MaxDuplicateLag is the largest additional cost of the second path if audio uses both. It limits the gap after a failure of the first path
// to 60 ms: the 20 ms of a packet, and half of the difference of the round trips.
const MaxDuplicateLag = 80 * time.Millisecond

// Standby returns the standby for the next hop first: another parent or gateway, the origin, or a detour over a third region. The standby of
// a parent covers the failure of that node alone. Other standbys have no node and no region in common with the first path between the origin
// and this node. It returns false if there is none. current is the standby in use, which is kept unless another one is clearly better.
func (s *Snapshot) Standby(q Query, first, current NextHop) (NextHop, bool) {
	self, here := s.byID[q.Self]
	origin, there := s.byID[q.Origin]
	if !here || !there || q.Role == Detour || self.Region == origin.Region && first.Kind != ViaGateway {
		return NextHop{}, false
	}
	q.Avoid = append(slices.Clone(q.Avoid), first.From)
	if w, ok := s.viaGateway(q); ok {
		return w, true
	}
	if first.Kind != Direct && !s.down(q.Origin, q.Self) {
		return s.direct(q), true
	}
	ways := s.detours(q, false)
	if len(ways) == 0 {
		return NextHop{}, false
	}
	best := slices.MinFunc(ways, func(a, b NextHop) int {
		return cmp.Or(cmp.Compare(a.Cost, b.Cost), cmp.Compare(weight(q.Source, b.From), weight(q.Source, a.From)))
	})
	for _, w := range ways {
		if w.From == current.From && current.Kind == ViaDetour && !isWorthSwitching(w.Cost, best.Cost) {
			return w, true
		}
	}
	return best, true
}

// ShouldDuplicate reports whether audio should use both paths at the same time: the direct one, and a detour whose cost is higher by at
// most MaxDuplicateLag. If audio uses both already, the limit is a quarter higher.
func ShouldDuplicate(first, standby NextHop, already bool) bool {
	lag := MaxDuplicateLag
	if already {
		lag += lag / 4
	}
	return first.Kind == Direct && standby.Kind == ViaDetour && standby.Cost-first.Cost <= lag
}
