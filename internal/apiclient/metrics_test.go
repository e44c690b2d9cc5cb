package apiclient

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSum(t *testing.T) {
	const m = Metrics("# HELP a Bytes.\na{way=\"in\",peer=\"x y\"} 1\na{way=\"out\"} 2e3\nab 4\nbad many\ncut{\nlast 5")
	for want, query := range map[float64][]string{2001: {"a"}, 2000: {"a", `way="out"`}, 4: {"ab"}, 5: {"last"}} {
		got, err := m.Sum(query[0], query[1:]...)
		require.NoError(t, err)
		require.InDelta(t, want, got, 0)
	}
	_, err := m.Sum("a", `way="up"`)
	require.ErrorIs(t, err, ErrNoMetric)
	for _, name := range []string{"bad", "cut"} {
		_, err = m.Sum(name)
		require.ErrorContains(t, err, "metric "+name+":")
	}
}
