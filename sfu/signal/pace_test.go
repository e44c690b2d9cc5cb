package signal

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A burst passes at once. A client that never stops is read at the configured rates.
func TestPace(t *testing.T) {
	cfg := Config{MessageRate: 100, MessageByteRate: 1000}
	for name, size := range map[string]int{"messages": 1, "bytes": 10} {
		p := newPace(&cfg)
		now := time.Unix(1e9, 0)
		for range 1000 {
			require.LessOrEqual(t, p.wait(size, now), time.Duration(0), name)
		}
		began := now
		for range 1000 {
			now = now.Add(max(0, p.wait(size, now)))
		}
		require.Equal(t, 10*time.Second, now.Sub(began), name)
	}
	require.LessOrEqual(t, newPace(&Config{}).wait(1<<20, time.Now()), time.Duration(0), "no limit")
}
