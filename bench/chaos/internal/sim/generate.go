package sim

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"
)

// dice makes the choices of one goroutine.
type dice struct{ *rand.Rand }

func newDice(seed, stream uint64) dice { return dice{rand.New(rand.NewPCG(seed, stream))} } // #nosec G404 -- repeatable on purpose

func (d dice) oneIn(n int) bool { return d.IntN(n) == 0 }

func (d dice) upTo(limit time.Duration) time.Duration {
	return time.Duration(d.Int64N(int64(limit))).Round(100 * time.Millisecond)
}

// some returns count of the numbers below n.
func (d dice) some(count, n int) []int {
	return slices.Sorted(slices.Values(d.Perm(n)[:min(count, n)]))
}

func pick[T any](d dice, from ...T) T { return from[d.IntN(len(from))] }

// Generate returns the schedule of a seed. Small meshes are more frequent, because faults meet there more often.
func Generate(seed uint64) Schedule {
	d := newDice(seed, 0)
	nodes := pick(d, 1, 2, 3, 3, 3, 3, 3, 3, 4, 4, 5, 5, 6, 7+d.IntN(3))
	s := Schedule{Seed: seed, Fixed: min(nodes, pick(d, 3, 3, nodes, 1+d.IntN(nodes)))}
	s.Autoscaled = nodes - s.Fixed
	switch {
	case newDice(seed, 2).oneIn(6):
		s.Episodes = append(s.Episodes, s.outage(d))
	case d.oneIn(8):
		s.Episodes = append(s.Episodes, []Step{{Fault: Replace, Nodes: slots(0, pick(d, s.Fixed, nodes)), For: pick[time.Duration](d, 1, 1, 10, 80) * time.Second}})
	default:
		s.Episodes = append(s.Episodes, s.overlapping(d))
	}
	if s.Autoscaled > 0 && d.oneIn(3) {
		s.Episodes = append(s.Episodes, []Step{{Fault: ScaleIn, Nodes: slots(s.Fixed, nodes), For: d.upTo(20 * time.Second)}})
	} else if d.oneIn(3) {
		s.Episodes = append(s.Episodes, s.overlapping(d))
	}
	return s
}

// outage returns an episode in which all nodes crash one after the other, and return in any order. So the quorum that resumes is seldom the
// one that wrote last, which independent faults hardly ever bring about.
func (s Schedule) outage(d dice) (episode []Step) {
	var now time.Duration
	gap := func() time.Duration { return d.upTo(time.Minute / time.Duration(max(3, s.Nodes()))) }
	for i, slot := range d.Perm(s.Nodes()) {
		if i > 0 {
			now += gap()
		}
		episode = append(episode, Step{At: now, Fault: Crash, Nodes: []int{slot}})
	}
	now += 2 * time.Second
	for _, i := range d.Perm(s.Nodes()) {
		episode[i].For = now - episode[i].At
		now += gap()
	}
	if s.Nodes() >= 3 && !d.oneIn(3) {
		episode[d.IntN(len(episode))].Fault = EmptyDisk
	}
	return episode
}

// overlapping returns an episode of two to six faults within the fault model.
func (s Schedule) overlapping(d dice) (episode []Step) {
	nodes := s.Nodes()
	kinds := []Fault{Crash, Crash, Crash, Crash, EmptyDisk, EmptyDisk}
	for _, f := range allFaults { // Each episode leaves out some kinds, so that the others meet more often.
		if f != Replace && d.oneIn(2) {
			kinds = append(kinds, f)
		}
	}
	if d.oneIn(3) {
		kinds = append(kinds[6:], Pause, Partition)
	}
	mayLoseDisk := nodes >= 3
	for range 2 + d.IntN(5) {
		step := Step{At: d.upTo(20 * time.Second), Fault: pick(d, kinds...), Nodes: d.some(1, nodes), For: d.upTo(pick[time.Duration](d, 3, 15, 15, 30, 30) * time.Second)}
		if d.oneIn(40) {
			step.For += 80 * time.Second // Voters are replaced meanwhile.
		}
		switch step.Fault {
		case Crash, Drain, Pause, FullDisk: // one node, the founder, some or all
			step.Nodes = pick(d, step.Nodes, step.Nodes, step.Nodes, []int{0}, d.some(1+d.IntN(nodes), nodes), slots(0, nodes))
		case Partition, OneWay, SlowLinks:
			step.Nodes = d.some(1+d.IntN(max(1, nodes-1)), nodes)
		case CutLink:
			step.Nodes = d.some(2, nodes)
		case Rolling:
			step.Nodes, step.For = slots(0, nodes), d.upTo(2*time.Second)
		case ReceiverDown:
			step.Nodes = nil
		case EmptyDisk, StaleDisk, ScaleIn:
			if step.Fault == ScaleIn {
				step.Nodes = []int{nodes - 1}
			}
			if !mayLoseDisk || step.Fault == ScaleIn && s.Autoscaled == 0 {
				step.Fault = Crash
			} else {
				mayLoseDisk = false
			}
		}
		episode = append(episode, step)
	}
	slices.SortStableFunc(episode, func(a, b Step) int { return cmp.Compare(a.At, b.At) })
	first := episode[0].At
	for i := range episode {
		episode[i].At -= first
	}
	return episode
}
