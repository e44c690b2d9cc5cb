// Package stats computes quantiles and medians of samples. No function changes its argument.
package stats

import (
	"cmp"
	"math"
	"slices"
)

// Quantile returns the q-quantile by nearest rank: the smallest value that at least a share q of the values do not exceed. It returns zero if
// there are none. Sorted values are not copied.
func Quantile[T cmp.Ordered](values []T, q float64) (v T) {
	if len(values) == 0 {
		return v
	}
	rank := int(math.Ceil(q*float64(len(values)) - 1e-9)) // 0.07 * 100 is above 7 in floating point
	return sorted(values)[max(rank, 1)-1]
}

// QuantileOf is Quantile of one value of each sample.
func QuantileOf[S any, T cmp.Ordered](samples []S, value func(S) T, q float64) T {
	values := make([]T, len(samples))
	for i, s := range samples {
		values[i] = value(s)
	}
	slices.Sort(values)
	return Quantile(values, q)
}

// Median returns the middle value, or the mean of the middle two, which keeps an estimate from few rounds unbiased. It returns 0 if there are none.
func Median(values []float64) float64 {
	if len(values) == 0 {
		return 0
	}
	v := sorted(values)
	return (v[(len(v)-1)/2] + v[len(v)/2]) / 2
}

func sorted[T cmp.Ordered](values []T) []T {
	if slices.IsSorted(values) {
		return values
	}
	return slices.Sorted(slices.Values(values))
}
