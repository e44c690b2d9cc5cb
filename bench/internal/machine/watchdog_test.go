package machine

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestWatchdog(t *testing.T) {
	w := Watch(time.Millisecond)
	w.Close()
	w.stalls = nil
	at := func(seconds, ms int64) time.Time { return time.Unix(seconds, ms*1e6) }
	for i := range int64(watchKeep) + 10 {
		w.note(stall{at(i, 0), at(i, 5)})
	}
	w.note(stall{at(100, 0), at(100, 12)})
	w.note(stall{at(101, 0), at(101, 30)})
	require.Len(t, w.stalls, watchKeep)
	longest, sum := w.Stalls(at(99, 0), at(102, 0))
	require.Equal(t, 30*time.Millisecond, longest)
	require.Equal(t, 42*time.Millisecond, sum, "sum of the stalls longer than 10 ms")
	longest, sum = w.Stalls(at(200, 6), at(200, 7))
	require.Zero(t, longest)
	require.Zero(t, sum)
}
