package warnings

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/token"
)

const (
	// clockOff is a difference that clocks kept by NTP never reach.
	clockOff = 5 * time.Second
	// clockUrgent is half of what tokens and certificates tolerate.
	clockUrgent = token.Leeway / 2
	clocksNamed = 3
)

// setClock is the advice for a wrong clock.
const setClock = "tokens and certificates will be refused: set the time by NTP (timedatectl set-ntp true)"

// JudgeClocks names the nodes whose clock is wrong. ahead holds how far the clocks of the other nodes are ahead of this one's. The median
// of all clocks counts as correct; with two nodes nobody can tell which clock is wrong.
func JudgeClocks(self mesh.NodeID, ahead map[mesh.NodeID]time.Duration) (text string, urgent bool) {
	if len(ahead) == 1 {
		for id, by := range ahead {
			if by.Abs() > clockOff {
				return fmt.Sprintf("the clocks of %s and %s differ by %s: %s", self, id, by.Abs().Round(time.Second), setClock), by.Abs() > clockUrgent
			}
		}
		return "", false
	}
	right := medianClock(ahead)
	if right.Abs() > clockOff {
		return fmt.Sprintf("this node's clock is %s that of the other nodes: %s", offBy(-right), setClock), right.Abs() > clockUrgent
	}
	wrong := slices.SortedFunc(maps.Keys(ahead), func(a, b mesh.NodeID) int {
		return cmp.Or(cmp.Compare((ahead[b]-right).Abs(), (ahead[a]-right).Abs()), cmp.Compare(a, b))
	})
	var named []string
	for _, id := range wrong {
		if by := ahead[id] - right; by.Abs() > clockOff && len(named) < clocksNamed {
			named = append(named, fmt.Sprintf("the clock of %s is %s that of the other nodes", id, offBy(by)))
			urgent = urgent || by.Abs() > clockUrgent
		}
	}
	if named == nil {
		return "", false
	}
	return strings.Join(named, ", ") + ": " + setClock, urgent
}

// medianClock returns how far the median of all clocks is ahead of this node's.
func medianClock(ahead map[mesh.NodeID]time.Duration) time.Duration {
	all := sortedClocks(ahead)
	return all[(len(all)-1)/2]
}

// ClockBehind returns how far this node's clock is behind the time on which all nodes agree: the median of their clocks. Of two middle ones it is the
// later, because a deadline that is too late does less harm than one that has passed.
func ClockBehind(ahead map[mesh.NodeID]time.Duration) time.Duration {
	all := sortedClocks(ahead)
	return all[len(all)/2]
}

// sortedClocks includes this node's clock.
func sortedClocks(ahead map[mesh.NodeID]time.Duration) []time.Duration {
	all := append(slices.Collect(maps.Values(ahead)), 0)
	slices.Sort(all)
	return all
}

func offBy(d time.Duration) string {
	if d < 0 {
		return (-d).Round(time.Second).String() + " behind"
	}
	return d.Round(time.Second).String() + " ahead of"
}
