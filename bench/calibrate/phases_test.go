package calibrate

import (
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/stats"
)

// The machine is 40 % faster for some minutes at times. The minimum over several rounds would fall into such minutes for some
// mixes, but not for others.
func TestEvenOut(t *testing.T) {
	const mixes, rounds, seeds = 25, 4, 50
	var evened, least float64
	for seed := range uint64(seeds) {
		r := rand.New(rand.NewPCG(seed, 1))
		truth, low := make([]float64, mixes), make([]float64, mixes)
		for i := range truth {
			truth[i], low[i] = 0.01+r.Float64()/2, 1
		}
		var all []Took
		speed, left := 1.0, 0
		for round := range rounds {
			for _, mix := range order(mixes, round) {
				if left--; left <= 0 {
					speed, left = []float64{1, 0.6}[r.IntN(2)], 8+r.IntN(20)
				}
				x := Took{strconv.Itoa(mix), truth[mix] * speed * (1 + 0.03*r.NormFloat64())}
				all, low[mix] = append(all, x), min(low[mix], x.Cores)
			}
		}
		evened, least = evened+relativeError(inOrder(evenOut(all)), truth)/seeds, least+relativeError(low, truth)/seeds
	}
	t.Logf("error of the relative costs: %.3f, using the minimum of all rounds: %.3f", evened, least)
	require.Less(t, evened, 0.04)
	require.Less(t, 2*evened, least)
}

func inOrder(of map[string]float64) []float64 {
	out := make([]float64, len(of))
	for i := range out {
		out[i] = of[strconv.Itoa(i)]
	}
	return out
}

// relativeError returns the mean relative difference between got and want, ignoring a common factor.
func relativeError(got, want []float64) (sum float64) {
	shares := make([]float64, len(got))
	for i := range got {
		shares[i] = got[i] / want[i]
	}
	middle := stats.Median(shares)
	for _, s := range shares {
		sum += max(s/middle-1, 1-s/middle) / float64(len(shares))
	}
	return sum
}

func TestEvenOutOfOneRound(t *testing.T) {
	require.Equal(t, map[string]float64{"a": 1, "b": 2}, evenOut([]Took{{"b", 2}, {"a", 1}}))
	require.Empty(t, evenOut(nil))
}
