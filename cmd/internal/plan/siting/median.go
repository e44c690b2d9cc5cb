package siting

import (
	"math"
	"math/rand/v2"
	"slices"
)

const (
	// restarts is the number of random sets from which the search starts for each size, besides the best set of the size before.
	restarts = 12
	// negligible is the gain in mean delay below which a set is not better than another. It keeps rounding from making the search circle.
	negligible = 1e-9
)

// medians is a p-median problem.
type medians struct {
	weights []float64   // shares of the places
	delays  [][]float64 // indexed by candidate, then by place
	kept    int         // So many of the first candidates are in every set.
}

// solve returns the best set that it finds for each size from the number of kept candidates, or 1, to n.
func (m medians) solve(n int) (sets [][]int) {
	random := rand.New(rand.NewPCG(1, 1))
	var best []int
	for len(best) < m.kept {
		best = append(best, len(best))
	}
	for size := max(1, m.kept); size <= n; size++ {
		best = slices.Clone(best)
		if len(best) < size {
			best = append(best, m.bestAddition(best))
		}
		least := m.improve(best)
		for range restarts {
			set := slices.Clone(best)
			for i, c := range random.Perm(len(m.delays) - m.kept)[:size-m.kept] {
				set[m.kept+i] = m.kept + c
			}
			if mean := m.improve(set); mean < least-negligible {
				best, least = set, mean
			}
		}
		sets = append(sets, best)
	}
	return sets
}

// service says for each place which member of a set is the nearest, and how far that one and the next are.
type service struct {
	nearest       []int
	first, second []float64
}

// unreachable stands for the delay to a region that does not exist.
const unreachable = 1e4

func (m medians) serve(set []int) service {
	n := len(m.weights)
	s := service{make([]int, n), slices.Repeat([]float64{unreachable}, n), slices.Repeat([]float64{unreachable}, n)}
	for member, c := range set {
		for p, d := range m.delays[c] {
			if d < s.first[p] {
				s.nearest[p], s.first[p], s.second[p] = member, d, s.first[p]
			} else if d < s.second[p] {
				s.second[p] = d
			}
		}
	}
	return s
}

// bestAddition returns the candidate that lowers the mean delay most. If none does, it is the one that is nearest to the people, and so the
// best refuge.
func (m medians) bestAddition(set []int) (best int) {
	s, least, leastAlone := m.serve(set), math.Inf(1), math.Inf(1)
	for c, delays := range m.delays {
		if slices.Contains(set, c) {
			continue
		}
		var mean, alone float64
		for p, d := range delays {
			mean, alone = mean+m.weights[p]*min(d, s.first[p]), alone+m.weights[p]*d
		}
		if mean < least-negligible || mean <= least+negligible && alone < leastAlone {
			best, least, leastAlone = c, mean, alone
		}
	}
	return best
}

// improve exchanges members of a set for other candidates until no exchange lowers the mean delay, which it returns.
func (m medians) improve(set []int) (mean float64) {
	s, losses := m.serve(set), make([]float64, len(set))
	for c, tried := 0, 0; tried < len(m.delays) && len(set) > m.kept; c, tried = (c+1)%len(m.delays), tried+1 {
		if slices.Contains(set, c) {
			continue
		}
		clear(losses)
		gain := 0.0
		for p, d := range m.delays[c] {
			switch {
			case d < s.first[p]:
				gain += m.weights[p] * (s.first[p] - d)
			case d < s.second[p]:
				losses[s.nearest[p]] += m.weights[p] * (d - s.first[p])
			default:
				losses[s.nearest[p]] += m.weights[p] * (s.second[p] - s.first[p])
			}
		}
		if loss := slices.Min(losses[m.kept:]); gain-loss > negligible {
			set[m.kept+slices.Index(losses[m.kept:], loss)] = c
			s, tried = m.serve(set), 0
		}
	}
	for p, d := range s.first {
		mean += m.weights[p] * d
	}
	return mean
}
