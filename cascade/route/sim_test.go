package route

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/stats"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

const (
	simNodes     = 100 // in each region
	simSources   = 10
	simRounds    = 4
	simDownPairs = 12 // pairs of regions without a connection
	simSlowPairs = 40 // of 435 pairs of regions, with three times the delay and 2 % loss: enough to make a difference if nodes do not know of them
	simDeadNodes = 30 // dead nodes
)

// simMesh is the actual state of the simulated mesh. A node is in region index/simNodes.
type simMesh struct {
	rng       *rand.Rand
	ids       []mesh.NodeID
	index     map[mesh.NodeID]int
	rtt       [30][30]time.Duration
	downPairs map[[2]int]bool
	slowPairs map[[2]int]bool
	dead      map[int]bool
}

func newSimMesh(seed uint64) *simMesh {
	w := &simMesh{rng: rand.New(rand.NewPCG(seed, 1)), index: map[mesh.NodeID]int{}}
	for a := range azureRegions {
		w.rtt[a][a] = ms
		for b := range a {
			w.rtt[a][b], w.rtt[b][a] = azureRTTs[a][b], azureRTTs[a][b]
		}
		for i := range simNodes {
			id := mesh.NodeID(fmt.Sprintf("%s-%d", azureRegions[a], i))
			w.index[id] = len(w.ids)
			w.ids = append(w.ids, id)
		}
	}
	w.heal()
	return w
}

func (w *simMesh) heal() {
	w.downPairs, w.slowPairs, w.dead = map[[2]int]bool{}, map[[2]int]bool{}, map[int]bool{}
}

func (w *simMesh) pair() [2]int {
	a, b := w.rng.IntN(len(azureRegions)), w.rng.IntN(len(azureRegions)-1)
	if b >= a {
		b++
	}
	return [2]int{min(a, b), max(a, b)}
}

func (w *simMesh) fail() {
	w.heal()
	for range simDownPairs {
		w.downPairs[w.pair()] = true
	}
	for range simSlowPairs {
		w.slowPairs[w.pair()] = true
	}
	for range simDeadNodes {
		w.dead[w.rng.IntN(len(w.ids))] = true
	}
}

// regional returns the actual link between two regions.
func (w *simMesh) regional(a, b int) Link {
	key := [2]int{min(a, b), max(a, b)}
	l := Link{RTT: w.rtt[a][b], Down: w.downPairs[key]}
	if w.slowPairs[key] {
		l.RTT *= 3
		l.Loss = 0.02
	}
	return l
}

func (w *simMesh) link(from, to mesh.NodeID) (Link, bool) {
	a, b := w.index[from], w.index[to]
	l := w.regional(a/simNodes, b/simNodes)
	l.Down = l.Down || w.dead[a] || w.dead[b]
	return l, true
}

// linksKnownTo returns the links as one node knows them: its own ones accurately, for the others the delay without failures.
func (w *simMesh) linksKnownTo(self mesh.NodeID) func(from, to mesh.NodeID) (Link, bool) {
	return func(from, to mesh.NodeID) (Link, bool) {
		if from == self || to == self {
			return w.link(from, to)
		}
		return Link{RTT: w.rtt[w.index[from]/simNodes][w.index[to]/simNodes]}, true
	}
}

func (w *simMesh) alive() []Node {
	var all []Node
	for i, id := range w.ids {
		if !w.dead[i] {
			all = append(all, Node{ID: id, Region: azureRegions[i/simNodes]})
		}
	}
	return all
}

// decision identifies a choice of a next hop for one source.
type decision struct {
	self  mesh.NodeID
	role  Role
	tries int
}

// resolve follows the decisions of all nodes on a path. A detour without a link to the origin refuses, and is avoided.
func (w *simMesh) resolve(view func(mesh.NodeID) *Snapshot, known map[decision]NextHop, q Query) []mesh.NodeID {
	hops := []mesh.NodeID{q.Self}
	for len(hops) <= 4 {
		key := decision{q.Self, q.Role, len(q.Avoid)}
		best, ok := known[key]
		if !ok {
			best = view(q.Self).Best(q)
			known[key] = best
		}
		if l, _ := w.link(best.From, q.Self); l.Down {
			return nil
		}
		if best.Kind == ViaDetour {
			if l, _ := w.link(q.Origin, best.From); l.Down {
				q.Avoid = append(q.Avoid, best.From)
				if len(q.Avoid) > len(azureRegions) {
					return nil
				}
				continue
			}
		}
		hops = append(hops, best.From)
		switch best.Kind {
		case Direct:
			return hops
		case ViaGateway:
			q.Role = Serving
		case ViaDetour:
			q.Role = Detour
		}
		q.Self, q.Avoid = best.From, nil
	}
	return nil
}

// optimum returns the lowest cost between regions over any number of others.
func (w *simMesh) optimum(from int) []time.Duration {
	dist := make([]time.Duration, len(azureRegions))
	done := make([]bool, len(azureRegions))
	for i := range dist {
		dist[i] = math.MaxInt64
	}
	dist[from] = 0
	for range azureRegions {
		at := -1
		for i := range dist {
			if !done[i] && (at < 0 || dist[i] < dist[at]) {
				at = i
			}
		}
		done[at] = true
		for to := range dist {
			if l := w.regional(at, to); at != to && !l.Down && dist[at] != math.MaxInt64 {
				dist[to] = min(dist[to], dist[at]+l.Cost()+hopCost)
			}
		}
	}
	return dist
}

// simResult contains the counts of a simulation.
type simResult struct {
	stretch, overBest []float64
	detours, pulls    int
	unreachable       int
	copies            map[int]int // by the number of copies of one source between two regions
	regionCrossings   int
}

func (t *simResult) row(name, churn string) string {
	slices.Sort(t.stretch)
	slices.Sort(t.overBest)
	q := stats.Quantile[float64]
	most := 0
	crossings, pairs := 0, 0
	for n, times := range t.copies {
		most = max(most, n)
		crossings += n * times
		pairs += times
	}
	return fmt.Sprintf("%-26s %5.2f %5.2f %5.2f   %5.2f %5.2f   %5.3f %3d %9.1f   %5.2f%% %6.3f%%  %s", name,
		q(t.stretch, .5), q(t.stretch, .99), q(t.stretch, 1), q(t.overBest, .5), q(t.overBest, .99),
		float64(crossings)/float64(pairs), most, float64(t.regionCrossings)/float64(t.pulls)*float64(len(azureRegions)*simNodes),
		100*float64(t.detours)/float64(t.pulls), 100*float64(t.unreachable)/float64(t.pulls+t.unreachable), churn)
}

// upperP99 selects the higher sample when the 99th percentile falls between two.
const upperP99 = .99 + 1e-9

// pullEverywhere lets every node pull every source, and returns the next hops by source and node.
func (w *simMesh) pullEverywhere(t *simResult, view func(mesh.NodeID) *Snapshot, origins []int) map[[2]int]mesh.NodeID {
	next := map[[2]int]mesh.NodeID{}
	for s, origin := range origins {
		source := mesh.SourceID(fmt.Sprintf("TR_%d", s))
		best := w.optimum(origin / simNodes)
		known := map[decision]NextHop{}
		crossed := map[[2]mesh.NodeID]bool{} // links that the source crosses, each once
		for i, id := range w.ids {
			if w.dead[i] || w.dead[origin] || i == origin {
				continue
			}
			hops := w.resolve(view, known, Query{Self: id, Origin: w.ids[origin], Source: source})
			if hops == nil {
				t.unreachable++
				continue
			}
			t.pulls++
			next[[2]int{s, i}] = hops[1]
			var rtt, cost time.Duration
			across := 0
			for h := range len(hops) - 1 {
				l, _ := w.link(hops[h+1], hops[h])
				rtt += l.RTT
				cost += l.Cost() + hopCost
				crossed[[2]mesh.NodeID{hops[h+1], hops[h]}] = true
				if w.index[hops[h]]/simNodes != w.index[hops[h+1]]/simNodes {
					across++
				}
			}
			if i/simNodes == origin/simNodes {
				continue
			}
			if across > 1 {
				t.detours++
			}
			t.stretch = append(t.stretch, float64(rtt)/float64(w.rtt[origin/simNodes][i/simNodes]))
			t.overBest = append(t.overBest, float64(cost)/float64(best[i/simNodes]))
		}
		pairs := map[[2]int]int{}
		for c := range crossed {
			if a, b := w.index[c[0]]/simNodes, w.index[c[1]]/simNodes; a != b {
				pairs[[2]int{a, b}]++
				t.regionCrossings++
			}
		}
		for _, n := range pairs {
			t.copies[n]++
		}
	}
	return next
}

// TestSimulation pulls sources to 30 regions of 100 nodes each during failures. In one run every node knows all links. In the other it
// knows its own links, and has estimates for the others.
func TestSimulation(t *testing.T) {
	testneed.WithoutRace(t)
	table := []string{
		"                           path RTT over       cost over      copies on a link  copies  detoured  no       next hops changed by",
		"                           direct, healthy  best possible  where any         over    pulls     way      failures (and by how",
		"                             p50   p99   max     p50   p99    mean max          oceans                     many it had to be)",
	}
	rounds := simRounds
	if testing.Short() {
		rounds = 2
	}
	for _, mode := range []string{"all links known", "own links and estimates"} {
		w := newSimMesh(7)
		origins := make([]int, simSources)
		for s := range origins {
			origins[s] = w.rng.IntN(len(w.ids))
		}
		view := func() func(mesh.NodeID) *Snapshot {
			s := NewSnapshot(w.alive(), w.link)
			if mode == "all links known" {
				return func(mesh.NodeID) *Snapshot { return s }
			}
			return func(self mesh.NodeID) *Snapshot {
				own := *s
				own.link = w.linksKnownTo(self)
				return &own
			}
		}
		healthy := &simResult{copies: map[int]int{}}
		before := w.pullEverywhere(healthy, view(), origins)
		require.Zero(t, healthy.unreachable)
		require.Equal(t, map[int]int{1: healthy.copies[1]}, healthy.copies, "one copy for each region")
		table = append(table, healthy.row("no failures", ""))
		require.Less(t, stats.Quantile(healthy.stretch, upperP99), 1.12)

		failing := &simResult{copies: map[int]int{}}
		changed, must, of := 0, 0, 0
		for range rounds {
			w.fail()
			after := w.pullEverywhere(failing, view(), origins)
			for key, from := range before {
				to, still := after[key]
				if !still {
					continue
				}
				of++
				if l, _ := w.link(from, w.ids[key[1]]); l.Down || l.Loss > 0 {
					must++
				}
				if to != from {
					changed++
				}
			}
		}
		churn := fmt.Sprintf("%.2f%% (%.2f%%)", 100*float64(changed)/float64(of), 100*float64(must)/float64(of))
		table = append(table, failing.row(mode, churn))
		require.Less(t, stats.Quantile(failing.stretch, upperP99), 1.5, "although a tenth of the pairs have three times the delay")
		require.Less(t, stats.Quantile(failing.overBest, upperP99), 1.4)
		require.LessOrEqual(t, slices.MaxFunc(keys(failing.copies), cmp.Compare[int]), 3)
		require.Less(t, float64(failing.unreachable), 0.001*float64(failing.pulls))
		require.Less(t, float64(changed), 1.5*float64(must)+0.01*float64(of))
	}
	t.Log("\n" + strings.Join(table, "\n"))
}

func keys(m map[int]int) []int {
	var all []int
	for k := range m {
		all = append(all, k)
	}
	return all
}

func BenchmarkBest(b *testing.B) {
	w := newSimMesh(1)
	s := NewSnapshot(w.alive(), w.link)
	gateway, _ := s.Gateway("TR_1", "japaneast")
	for name, self := range map[string]mesh.NodeID{"gateway": gateway, "member": "japaneast-1"} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for range b.N {
				s.Best(Query{Self: self, Origin: "eastus-3", Source: "TR_1"})
			}
		})
	}
}
