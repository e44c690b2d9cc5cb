package limits

import (
	"maps"
	"math"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/project"
	"github.com/meridian-sfu/meridian/internal/ratelimit"
)

// never is the delay of a join that has no share.
const never = time.Duration(math.MaxInt64)

// shares divides the node's turns equally among the projects that are joining. A join within its project's share does not wait behind the storm of
// another project. It still takes a turn, which the storm then lacks. A nil *shares gives nobody a share.
type shares struct {
	turns   *ratelimit.Keyed[mesh.Project] // Each has the node's whole rate, and a join costs one for each project that is joining.
	joining map[mesh.Project]time.Time     // It has the latest join of each, for maxWait.
}

func newShares(turns ratelimit.Rate) *shares {
	return &shares{ratelimit.NewKeyed[mesh.Project](turns, 2*project.Max), map[mesh.Project]time.Time{}}
}

// delay returns how long a join would wait for its project's share. A project that is alone needs none.
func (s *shares) delay(p mesh.Project, now time.Time) time.Duration {
	if s == nil {
		return never
	}
	maps.DeleteFunc(s.joining, func(_ mesh.Project, at time.Time) bool { return now.Sub(at) > maxWait })
	if cost := s.cost(p); cost > 1 {
		return s.turns.Delay(p, cost, now)
	}
	return never
}

// take counts a join, unless the share is used up for as long as a join may wait.
func (s *shares) take(p mesh.Project, now time.Time) {
	if s == nil {
		return
	}
	s.joining[p] = now
	if s.turns.Delay(p, s.cost(p), now) <= maxWait {
		s.turns.Take(p, s.cost(p), now)
	}
}

func (s *shares) cost(p mesh.Project) int {
	if _, counted := s.joining[p]; counted {
		return len(s.joining)
	}
	return len(s.joining) + 1
}
