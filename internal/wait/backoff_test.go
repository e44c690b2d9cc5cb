package wait

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestBackoffDoublesUpToMax(t *testing.T) {
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 0))
		duration := func() time.Duration { return time.Duration(1+r.IntN(9)) * time.Millisecond << r.IntN(20) }
		b := Backoff{Min: duration(), Max: duration(), Jitter: seed%2 == 1}
		want, shortened := b.Min, false
		for range 200 {
			if r.IntN(80) == 0 {
				b.Reset()
				want = b.Min
			}
			want = min(want, b.Max)
			got := b.Next()
			require.LessOrEqual(t, got, want, "seed %d", seed)
			require.GreaterOrEqual(t, got, want/2-1, "seed %d", seed)
			shortened, want = shortened || got < want, 2*want
		}
		require.Equal(t, b.Jitter, shortened, "seed %d", seed)
	}
}
