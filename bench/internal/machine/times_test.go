package machine

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The fields are those of proc_stat(5).
func TestParseTimes(t *testing.T) {
	const tick = 10 * time.Millisecond
	require.Equal(t, Times{Busy: (1 + 2 + 3 + 6 + 7 + 8) * tick, Idle: (4 + 5) * tick, Steal: 8 * tick}, parseTimes("cpu  1 2 3 4 5 6 7 8 9 10\ncpu0 1 2 3\n"))
	for _, bad := range []string{"", "cpu 1 2", "intr 1 2 3 4 5 6 7 8 9", "cpu a b c d e f g h i", "cpu 1 2 3 4 5 6 7 x 9"} {
		require.Zero(t, parseTimes(bad), bad)
	}
}
