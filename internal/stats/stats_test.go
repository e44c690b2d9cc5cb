package stats

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestQuantile(t *testing.T) {
	require.Zero(t, Quantile[int](nil, 0.5))
	v := []time.Duration{5, 1, 4, 2, 3}
	require.Equal(t, time.Duration(3), Quantile(v, 0.5))
	require.Equal(t, time.Duration(5), Quantile(v, 0.95))
	require.Equal(t, time.Duration(1), Quantile(v, 0))
	require.Equal(t, []time.Duration{5, 1, 4, 2, 3}, v)
}

func TestEveryPercentileOfAHundred(t *testing.T) {
	var v []int
	for i := range 100 {
		v = append(v, i)
	}
	for p := 1; p <= 100; p++ {
		require.Equal(t, p, QuantileOf(v, func(i int) int { return 100 - i }, float64(p)/100))
	}
}

func TestMedian(t *testing.T) {
	require.Equal(t, []float64{0, 2, 2.5}, []float64{Median(nil), Median([]float64{9, 1, 2}), Median([]float64{9, 1, 3, 2})})
}
