package congestion

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// judged is a packet's queueing delay, and the part of it that StallDelay leaves to the sender.
type judged struct{ arrival, queue, left time.Duration }

// sendOver sends packets of 1,000 bytes for 20 s, two at a time, over a path with an endless queue. Rates are bits per second.
func sendOver(rate int, capacity func(at time.Duration) int) (all []judged) {
	const bits, step, offset = 8000, time.Millisecond, -time.Hour
	var s StallDelay
	var free time.Duration
	for sent := time.Duration(0); sent < 20*time.Second; sent += 2 * bits * time.Second / time.Duration(rate) {
		for range 2 {
			free = max(free, sent)
			for passed := 0; passed < bits; free += step {
				passed += capacity(free) / int(time.Second/step)
			}
			all = append(all, judged{free, free - sent, free - sent - s.Add(bits/8, free-sent+offset, free)})
		}
	}
	return all
}

// dip returns the capacity of a path of 4 Mbit/s that falls to a rate after 5 s.
func dip(rate int, length time.Duration) func(time.Duration) int {
	return func(at time.Duration) int {
		if at >= 5*time.Second && at < 5*time.Second+length {
			return rate
		}
		return 4_000_000
	}
}

func longest(all []judged) (queue, left time.Duration) {
	for _, p := range all {
		queue, left = max(queue, p.queue), max(left, p.left)
	}
	return queue, left
}

func TestStallDelayHidesStallsFromTheLowestLayer(t *testing.T) {
	for name, capacity := range map[string]func(time.Duration) int{"a long stall": dip(0, 6*time.Second), "a dip": dip(30_000, 2*time.Second)} {
		queue, left := longest(sendOver(150_000, capacity))
		require.Greater(t, queue, time.Second, name)
		require.Less(t, left, queue/10, name)
	}
}

func TestStallDelayLeavesCongestion(t *testing.T) {
	for name, tc := range map[string]struct {
		rate     int
		capacity func(time.Duration) int
	}{
		"a path that was never wide": {150_000, func(time.Duration) int { return 100_000 }},
		"a wide path that is full":   {1_000_000, dip(600_000, 10*time.Second)},
	} {
		for _, p := range sendOver(tc.rate, tc.capacity) {
			require.Equal(t, p.queue, p.left, "%s, at %v", name, p.arrival)
		}
	}
	queue, left := longest(sendOver(1_000_000, dip(0, time.Second)))
	require.Greater(t, left, queue/2, "a stall of more than the lowest layer")
}

func TestStallDelayExpiresOnAPathThatStaysNarrow(t *testing.T) {
	for _, p := range sendOver(150_000, dip(100_000, time.Hour)) {
		if p.arrival > 9*time.Second {
			require.Greater(t, p.left, 200*time.Millisecond, "at %v", p.arrival)
		}
		if p.arrival > 13*time.Second {
			require.Equal(t, p.queue, p.left, "at %v", p.arrival)
		}
	}
}

// Whatever a client claims as send times, the corrected arrivals stay in order, and none is later than the true one.
func TestStallDelayKeepsTheOrder(t *testing.T) {
	for seed := range uint64(100) {
		rnd := rand.New(rand.NewPCG(seed, 0))
		span := func() time.Duration { return time.Duration(rnd.Int64N(1 << rnd.IntN(35))) }
		var s StallDelay
		var now, delay, latest time.Duration
		for range 1000 {
			now, delay = now+span(), delay+span()-span()
			at := now - s.Add(rnd.IntN(1500), delay, now)
			require.True(t, latest <= at && at <= now, "seed %d: %v after %v, at %v", seed, at, latest, now)
			latest = at
		}
	}
}
