package limits

import (
	"maps"
	"math"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/ratelimit"
	"github.com/meridian-sfu/meridian/tenant/project"
)

// never is the delay of a join that has no share.
const never = time.Duration(math.MaxInt64)

// party has a share: the newcomers of a project, or those who join its running calls.
type party struct {
	project mesh.Project
	running bool
}

// shares divides the node's turns equally among the parties that are joining. A join within its party's share does not wait behind the storm of
// another party. It still takes a turn, which the storm then lacks. A nil *shares gives nobody a share.
type shares struct {
	turns   *ratelimit.Keyed[party] // Each has the node's whole rate, and a join costs one for each party that is joining.
	joining map[party]time.Time     // latest join of each, for maxWait
}

func newShares(turns ratelimit.Rate) *shares {
	return &shares{ratelimit.NewKeyed[party](turns, 4*project.Max), map[party]time.Time{}}
}

// delay returns how long a join would wait for its party's share. A party that is alone needs none.
func (s *shares) delay(p party, now time.Time) time.Duration {
	if s == nil {
		return never
	}
	maps.DeleteFunc(s.joining, func(_ party, at time.Time) bool { return now.Sub(at) > maxWait })
	if cost := s.cost(p); cost > 1 {
		return s.turns.Delay(p, cost, now)
	}
	return never
}

// take counts a join, unless the share is used up for as long as a join may wait.
func (s *shares) take(p party, now time.Time) {
	if s == nil {
		return
	}
	s.joining[p] = now
	if s.turns.Delay(p, s.cost(p), now) <= maxWait {
		s.turns.Take(p, s.cost(p), now)
	}
}

func (s *shares) cost(p party) int {
	if _, counted := s.joining[p]; counted {
		return len(s.joining)
	}
	return len(s.joining) + 1
}
