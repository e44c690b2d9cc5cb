package calibrate

import (
	"math/rand/v2"

	"github.com/meridian-sfu/meridian/internal/stats"
)

// nearby is the number of measurements before and after one that indicate the machine's speed: two minutes.
const nearby = 3

// Took is the processor time of one run of a mix, in cores, at the machine's speed at that time.
type Took struct {
	Mix   string  `json:"mix"`
	Cores float64 `json:"cores"`
}

// order returns the order in which n mixes are measured in a round. It varies, so that evenOut can separate a mix from its
// neighbours.
func order(n, round int) []int {
	return rand.New(rand.NewPCG(uint64(round), 0)).Perm(n) // the same order in every calibration
}

// evenOut removes variations of the machine's speed from measurements, which must be in chronological order. A virtual machine can
// be 50 % slower or faster for some minutes, so mixes are measured at different speeds. Adjacent measurements have the same speed,
// which is estimated by comparing them with the same mixes at other times. evenOut returns the processor time of each mix at the
// machine's usual speed.
func evenOut(all []Took) map[string]float64 {
	phases := make([]float64, len(all))
	for i := range phases {
		phases[i] = 1
	}
	usual := map[string]float64{}
	for range 50 { // enough to converge
		even := map[string][]float64{}
		for i, t := range all {
			even[t.Mix] = append(even[t.Mix], t.Cores/phases[i])
		}
		for mix, cores := range even {
			usual[mix] = stats.Median(cores)
		}
		for i := range all {
			var speed []float64
			for _, t := range all[max(0, i-nearby):min(len(all), i+nearby+1)] {
				if usual[t.Mix] > 0 {
					speed = append(speed, t.Cores/usual[t.Mix])
				}
			}
			phases[i] = stats.Median(speed)
		}
		middle := stats.Median(phases) // keeps the phases from drifting together
		for i := range phases {
			if phases[i] /= middle; !(phases[i] > 0) {
				phases[i] = 1 // no measurements nearby
			}
		}
	}
	return usual
}
