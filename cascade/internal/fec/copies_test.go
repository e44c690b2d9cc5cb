package fec

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// worthAt returns how many bytes of repair there are for each byte of media on a link with this rate.
func worthAt(rate float64) float64 {
	b := NewBudget()
	for range 100 {
		b.Earn(int(rate / 80))
		b.Round(RepairRate / 80)
	}
	return b.PerMediaByte()
}

// From one microphone to 60 Mbit/s, a link with a slightly higher rate has slightly less repair for each byte. No rule
// replaces another abruptly.
func TestRepairHasNoSteps(t *testing.T) {
	const step = 1.02
	ladder := NewLadder(Plan{loss: 0.05, burst: 4})
	at := func(rate float64) (perByte, copies, parity float64, window time.Duration) {
		perByte = worthAt(rate)
		var c Copier
		c.Plan(perByte, Plan{loss: 0.05, burst: 4}, MaxPackets)
		e := SlidingEncoder{ladder: ladder}
		e.SetPerMediaByte(perByte, 150*ms)
		return perByte, c.mean, e.share(), e.window()
	}
	perByte, copies, parity, window := at(49e3)
	require.Equal(t, 120*ms, window)
	for rate := 50e3; rate < 60e6; rate *= step {
		w, c, p, long := at(rate)
		require.InDelta(t, max(RepairPercent/100.0, min(maxPerMediaByte, RepairRate/rate)), w, 0.02*w, "%.0f", rate)
		require.InDelta(t, perByte, w, 0.03*perByte, "%.0f", rate)
		require.InDelta(t, copies, c, 0.15, "%.0f", rate)
		require.InDelta(t, parity, p, 0.05*parity, "%.0f", rate)
		require.InDelta(t, window, long, float64(6*ms), "%.0f", rate)
		perByte, copies, parity, window = w, c, p, long
	}
	require.Less(t, copies, 0.05, "short symbols do the same on a large link")
	require.InDelta(t, burstShare, parity, 0.01)
	require.InDelta(t, slideBurstAge, window, float64(ms))
}

func TestCopiesOfAudioLeaveParityForVideo(t *testing.T) {
	copies := func(audio, video float64) float64 { // bits per second
		var c Copier
		for range 2000 {
			c.Count(true, int(audio/1000))
			c.Count(false, int(video/1000))
		}
		c.Plan(worthAt(audio+video), Plan{loss: 0.05, burst: 4}, MaxPackets)
		return c.mean
	}
	require.InDelta(t, MaxCopies, copies(50e3, 300e3), 0.01)
	require.InDelta(t, MaxCopies, copies(200e3, 0), 0.01, "there is no video")
	require.InDelta(t, copyShare*RepairRate/200e3, copies(200e3, 1e6), 0.1)
}
