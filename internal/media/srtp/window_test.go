package srtp

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

// The index is the one nearest to the newest index, also around a wrap (RFC 3711 §3.3.1 and appendix A).
func TestIndexOfASequenceNumber(t *testing.T) {
	var x Window
	require.EqualValues(t, 65535, x.Guess(65535), "the first cycle begins anywhere")
	for _, c := range []struct {
		newest   uint64
		sequence uint16
		index    uint64
	}{
		{100, 101, 101},
		{100, 99, 99},
		{100, 100 + 1<<15, 100 + 1<<15},
		{100, 65535, 65535},               // there is no cycle before the first
		{65535, 0, 1 << 16},               // around the end
		{65535, 32766, 1<<16 + 32766},     // as far as half a cycle
		{65535, 32767, 32767},             // no further
		{1<<16 + 5, 65530, 65530},         // late, of the cycle before
		{1<<16 + 5, 32773, 1<<16 + 32773}, // half a cycle ahead
		{1<<16 + 5, 32774, 32774},
		{7<<16 + 40000, 7000, 8<<16 + 7000},
		{7<<16 + 40000, 7233, 7<<16 + 7233},
		{1<<48 - 1, 65534, 1<<48 - 2},
	} {
		x := Window{begun: true, newest: c.newest}
		require.Equal(t, c.index, x.Guess(c.sequence), "%d after %d", c.sequence, c.newest)
	}
}

// No index is accepted twice, nor one that is too old to tell (RFC 3711 §3.3.2).
func TestIndexWindowRefusesReplays(t *testing.T) {
	var x Window
	require.False(t, x.Has(1000))
	require.True(t, x.Take(1000))
	require.True(t, x.Has(1000))
	require.True(t, x.Take(998))
	require.False(t, x.Take(998))
	require.True(t, x.Take(1000+WindowSize-1))
	require.True(t, x.Has(1000))
	require.False(t, x.Has(1001))
	require.True(t, x.Take(1000+WindowSize))
	require.True(t, x.Has(1000), "too old")
	require.True(t, x.Has(3))
	require.True(t, x.Take(1<<40), "a jump")
	require.True(t, x.Has(1000+WindowSize))
	require.False(t, x.Has(1<<40-1))
}

// An index lower than all accepted ones cannot be a replay, however old it is.
func TestIndexWindowRestarts(t *testing.T) {
	var x Window
	require.False(t, x.Precedes(5))
	require.True(t, x.Take(30500))
	require.True(t, x.Take(30501))
	require.False(t, x.Precedes(30499), "just late")
	require.False(t, x.Precedes(30500))
	require.True(t, x.Precedes(12000))
	x.Restart(12000)
	require.False(t, x.Take(12000))
	require.True(t, x.Take(12001))
	require.True(t, x.Take(30499), "numbers come to where they were")
	require.False(t, x.Take(30500))
	require.False(t, x.Take(30501))
	require.True(t, x.Take(30502))
	require.False(t, x.Precedes(12000), "taken")
	x.Restart(100)
	for _, taken := range []uint64{12000, 12001, 30500, 30502} {
		require.False(t, x.Take(taken))
	}
	require.True(t, x.Take(30503))
}

// No index of an SSRC is sealed twice (RFC 7714 §8.4: a nonce is used once).
func TestWindowTakesAnIndexOnce(t *testing.T) {
	var x Window
	require.True(t, x.Take(1000))
	require.False(t, x.Take(1000))
	require.True(t, x.Take(1002))
	require.True(t, x.Take(1001), "late")
	require.False(t, x.Take(1001))
	require.True(t, x.Take(1000+WindowSize), "the window moves")
	require.False(t, x.Take(1000), "out of it")
	require.False(t, x.Take(1001))
	require.True(t, x.Take(1003), "in it, not sealed yet")
	require.True(t, x.Take(1<<40))
	require.False(t, x.Take(1000+WindowSize))

	random, seen := rand.New(rand.NewPCG(3, 4)), map[uint64]bool{}
	y, at := Window{}, uint64(5000)
	for range 200_000 {
		at += random.Uint64N(4)
		if random.IntN(1000) == 0 {
			at += random.Uint64N(3 * WindowSize)
		}
		index := at - random.Uint64N(700)
		if y.Take(index) {
			require.False(t, seen[index])
			seen[index] = true
		}
	}
}
