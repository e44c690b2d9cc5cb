package drain

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestNextGroup(t *testing.T) {
	for name, tc := range map[string]struct {
		waiting [][]string
		left    time.Duration
		want    []string
	}{
		"no clients":                     {nil, time.Minute, nil},
		"one client of a room at a time": {[][]string{{"a1", "a2", "a3"}}, time.Minute, []string{"a1"}},
		"five clients of many rooms":     {[][]string{{"a1", "a2"}, {"b1"}, {"c1"}, {}, {"d1"}, {"e1"}, {"f1"}}, time.Minute, []string{"a1", "b1", "c1", "d1", "e1"}},
		"more when time is short":        {[][]string{{"a1", "a2", "a3", "a4"}, {"b1", "b2"}}, 2 * time.Second, []string{"a1", "b1", "a2"}},
		"all when no time is left":       {[][]string{{"a1", "a2", "a3"}, {"b1"}}, 0, []string{"a1", "b1", "a2", "a3"}},
		"all when the deadline is over":  {[][]string{{"a1", "a2"}}, -time.Minute, []string{"a1", "a2"}},
	} {
		t.Run(name, func(t *testing.T) {
			require.Equal(t, tc.want, nextGroup(tc.waiting, tc.left))
		})
	}
	// The last client is asked when the time is over, and all groups have about the same size.
	waiting := [][]string{make([]string, 900), make([]string, 99), make([]string, 1)}
	for left := 40 * time.Second; left > 0; left -= tickInterval {
		require.LessOrEqual(t, len(nextGroup(waiting, left)), 26)
		for range nextGroup(waiting, left) {
			longest := slices.IndexFunc(waiting, func(w []string) bool { return len(w) > 0 })
			waiting[longest] = waiting[longest][1:]
		}
	}
	require.Equal(t, [][]string{{}, {}, {}}, waiting)
}
