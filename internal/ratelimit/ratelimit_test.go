package ratelimit

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestLimiter(t *testing.T) {
	l, now := New(PerSecond(8, time.Second)), At(0)
	require.False(t, l.Allow(9, now), "more than a burst is never allowed")
	require.True(t, l.Allow(8, now), "and what is refused does not count")
	require.False(t, l.Allow(1, now))
	require.Equal(t, time.Second/4, l.Delay(2, now))
	require.Equal(t, time.Second/4, l.Take(2, now), "Delay has counted nothing")
	require.Equal(t, 3*time.Second, l.Take(22, now), "Take accepts more than a burst")
	require.False(t, l.Allow(1, At(3*time.Second)))
	require.True(t, l.Allow(8, At(time.Hour)))
	require.False(t, l.Allow(1, At(time.Hour)), "only a burst is saved up")
}

// Goroutines read the clock before they get the lock, so under load their times arrive out of order.
func TestTimeCountsOnce(t *testing.T) {
	l, allowed := New(Rate{PerSecond: 100, Burst: 10}), 0
	for now := time.Second; now < 2*time.Second; now += time.Millisecond {
		for _, at := range []time.Duration{now, now - 50*time.Millisecond} {
			if l.Allow(1, At(at)) {
				allowed++
			}
		}
	}
	require.InDelta(t, 110, allowed, 1)

	l = New(Per(1, time.Second))
	for range 10 {
		l.Take(1, At(time.Second))
		l.Take(1, At(0))
	}
	require.Equal(t, 20*time.Second, l.Delay(1, At(time.Second)))
}

func TestNoLimit(t *testing.T) {
	l, k := New(PerSecond(0, time.Second)), NewKeyed[int](Rate{}, 10)
	require.True(t, l.Allow(1e9, At(0)) && k.Allow(1, 1e9, At(0)))
	require.Zero(t, l.Take(1e9, At(0))+l.Delay(1e9, At(0))+k.Take(1, 1e9, At(0))+k.Delay(1, 1e9, At(0)))
	require.Zero(t, k.Len())
}

func TestFloodOfKeys(t *testing.T) {
	const abuser, most = -1, 100
	k := NewKeyed[int](Per(5, time.Minute), most)
	require.True(t, k.Allow(abuser, 5, At(0)))
	for key := range 10 * most {
		require.True(t, k.Allow(key, 1, At(0)), "a new key is not locked out")
		require.LessOrEqual(t, k.Len(), most)
	}
	require.False(t, k.Allow(abuser, 1, At(0)), "a key at its limit is not forgotten")
	require.InDelta(t, 12, k.Delay(abuser, 1, At(0)).Seconds(), 0.001)
	k.Sweep(At(2 * time.Minute))
	require.Zero(t, k.Len())
}

func TestRecoveredKeysAreForgotten(t *testing.T) {
	k := NewKeyed[int](Per(1, time.Second), 1_000_000)
	for key := range 1000 {
		require.True(t, k.Allow(key, 1, At(time.Duration(key)*time.Second)))
	}
	require.LessOrEqual(t, k.Len(), firstSweep)
}

// BenchmarkAllow compares a Limiter with the arithmetic alone, which is what a limit on the packet path costs.
func BenchmarkAllow(b *testing.B) {
	b.Run("limiter", func(b *testing.B) {
		l := New(PerSecond(1000, time.Second))
		for now := time.Duration(0); b.Loop(); now += time.Millisecond {
			l.Allow(1, At(now))
		}
	})
	b.Run("arithmetic", func(b *testing.B) {
		var left float64
		var filled time.Duration
		for now := time.Duration(0); b.Loop(); now += time.Millisecond {
			left, filled = min(1000, left+1000*(now-filled).Seconds())-1, now
		}
	})
}
