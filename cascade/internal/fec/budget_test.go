package fec

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// Whatever is requested, all kinds of repair together stay within the budget over any time, except for what was saved
// up and what audio may overdraw.
func TestRepairBudgetHolds(t *testing.T) {
	testneed.WithoutRace(t)
	for seed := range uint64(50) {
		rng := rand.New(rand.NewPCG(seed, 1))
		b := NewBudget()
		greed, perRound := rng.Float64(), 5+rng.IntN(200)
		media, rate, spent, least := 0.0, 0.0, 0.0, 0.0 // least: lowest difference between bytes spent and earned so far
		for n := range 20_000 {
			size := 200 + rng.IntN(1000)
			media += float64(size)
			b.Earn(size)
			if n%perRound == 0 {
				b.Round(RepairRate / 8 / 10)
				rate += RepairRate / 8 / 10
			}
			for range rng.IntN(4) {
				if size := rng.IntN(1200); rng.Float64() < greed && b.Take(Kind(rng.IntN(int(numKinds))), size) {
					spent += float64(size)
				}
			}
			earned := max(media*RepairPercent/100, rate)
			uneven := levelBytes + earned/100 // which of the two limits is higher changes
			least = min(least, spent-earned)
			require.LessOrEqual(t, spent-earned, StartSavings+0.2*maxSavings+uneven, "seed %d, %d packets", seed, n)
			require.LessOrEqual(t, spent-earned-least, 1.2*maxSavings+uneven, "seed %d, %d packets", seed, n)
		}
	}
}

// If bytes are short, parity is refused first, then copies of retransmissions, retransmissions of video, copies of
// audio, and last retransmissions of audio.
func TestRepairKindsAreRefusedInOrder(t *testing.T) {
	b := NewBudget()
	require.Zero(t, b.SavedShare())
	var yielded []Kind
	for b.Bytes > -maxSavings {
		thrift := b.SavedShare()
		for kind := range numKinds {
			if !b.Allows(kind, 100) && len(yielded) == int(kind) {
				yielded = append(yielded, kind)
				require.Greater(t, thrift, 0.95, "parity is planned leaner before any is refused")
			}
			require.Equal(t, int(kind) >= len(yielded), b.Allows(kind, 100))
		}
		b.Bytes -= 50
	}
	require.Len(t, yielded, int(numKinds))

	b = NewBudget()
	for b.Take(AudioRetransmission, 100) { // many requests
	}
	owed := b.Bytes
	require.Less(t, owed, 0.0)
	b.Earn(10_000)
	require.InDelta(t, owed+2700, b.Bytes, 1e-9, "what was spent is never forgotten")
	require.False(t, b.Take(Parity, 1))
}
