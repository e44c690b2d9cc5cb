package test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cascade/internal/fec"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// Losses in bursts cost small links no more than large ones: 27 bytes for each 100 bytes sent, or, if nearly all media
// is audio, the bytes of a second copy and a fifth more.
func TestRepairStaysInItsBudget(t *testing.T) {
	testneed.WithoutRace(t)
	for name, x := range map[string]struct {
		wan
		audio float64 // share of audio that may be missing within the one-way delay and 60 ms, over minutes
	}{
		"one microphone":    {wan{mics: 1}, 0.05},
		"five microphones":  {wan{}, 0.003},
		"0.5 Mbit/s":        {wan{rate: 500e3}, 0.004},
		"1 Mbit/s":          {wan{rate: 1e6}, 0.004},
		"2 Mbit/s":          {wan{rate: 2e6}, 0.003},
		"0.5 Mbit/s frames": {wan{rate: 500e3, frames: true}, 0.035},
		"1 Mbit/s frames":   {wan{rate: 1e6, frames: true}, 0.03},
		"2 Mbit/s frames":   {wan{rate: 2e6, frames: true}, 0.03},
		"20 Mbit/s frames":  {wan{rate: 20e6, frames: true}, 0.003},
	} {
		t.Run(name, func(t *testing.T) {
			x.rtt, x.loss, x.burst = 150*ms, 0.05, 4
			x.length = wanSeconds(t, 5)
			seeds := environment(t, "MERIDIAN_WAN_SEEDS", 2)
			targets := time.Duration(seeds)*x.length >= 3*time.Minute
			audio := 0.0
			for seed := range seeds {
				x.seed = 14 + uint64(seed)
				res := x.run(t)
				out := res.sender.Out
				share := max(float64(out.AudioBytes+out.VideoBytes)*fec.RepairPercent/100, fec.RepairRate/8*(x.length+5*time.Second).Seconds())
				require.LessOrEqual(t, float64(res.sender.RepairBytes), share+fec.StartSavings)
				audio += res.audio / float64(seeds)
			}
			t.Logf("audio missing: %.3f %%", 100*audio)
			if targets { // the budget is used
				require.LessOrEqual(t, audio, x.audio)
			}
		})
	}
}
