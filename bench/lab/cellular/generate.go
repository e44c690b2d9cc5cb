package cellular

import (
	"fmt"
	"math"
	"math/rand/v2"
	"time"

	"github.com/meridian-sfu/meridian/bench/lab/testnet"
)

// Kinds are the networks that Generate knows. "handover" is Wi-Fi that fades, and then LTE. "steady" is 5 Mbit/s, and "stalls" the same
// with stalls of 1, 3 and 6 s.
var Kinds = []string{"lte", "umts", "evdo", "handover", "stalls", "steady"}

// Length is that of a generated trace.
const Length = 2 * time.Minute

// radio describes a kind of network. The logarithm of its rate is a random walk that returns to the median. In poor coverage the rate is a
// tenth of that, and stalls are ten times as frequent.
type radio struct {
	down, up   float64 // median bits per second
	good, poor float64 // mean seconds of each coverage
	stallEvery float64 // mean seconds between two stalls of a direction in good coverage
	stall      float64 // their mean seconds
	slot       time.Duration
}

var radios = map[string]radio{
	"lte":  {down: 4.5e6, up: 2.5e6, good: 40, poor: 4, stallEvery: 60, stall: 1, slot: 4 * time.Millisecond},
	"umts": {down: 2e6, up: 1e6, good: 25, poor: 15, stallEvery: 25, stall: 1.5, slot: 20 * time.Millisecond},
	"evdo": {down: 500e3, up: 900e3, good: 35, poor: 12, stallEvery: 60, stall: 0.6, slot: 27 * time.Millisecond},
}

const (
	step     = 100 * time.Millisecond // for which a rate holds
	steps    = int(Length / step)
	maxStall = 6.0 // seconds
)

// Generate returns a network of one of Kinds.
func Generate(kind string, seed uint64) Network {
	n, rnd := Network{Name: fmt.Sprintf("%s:%d", kind, seed)}, rand.New(rand.NewPCG(seed, uint64(kind[0])))
	if kind == "stalls" || kind == "steady" {
		rates := make([]float64, steps)
		for i := range rates {
			if s := i / 10 % 60; kind == "steady" || s != 6 && (s < 20 || s >= 23) && (s < 40 || s >= 46) {
				rates[i] = 5e6
			}
		}
		n.Name, n.Down = kind, opportunities(rates, time.Millisecond, rnd)
		n.Up = n.Down
		return n
	}
	r, ok := radios[kind]
	if !ok {
		r = radios["lte"]
	}
	poor := r.coverage(rnd)
	down, up := r.rates(r.down, poor, rnd), r.rates(r.up, poor, rnd)
	if kind == "handover" {
		fades := 100 + rnd.IntN(150)
		gone := fades + 30 + rnd.IntN(50)
		back := gone + 3 + rnd.IntN(20)
		for i := range back {
			if down[i] = 0; i < gone {
				down[i] = 20e6 * math.Pow(0.005, float64(max(i-fades, 0))/float64(gone-fades))
			}
			up[i] = down[i]
		}
		n.Handover = time.Duration(back) * step
	}
	n.Down, n.Up = opportunities(down, r.slot, rnd), opportunities(up, r.slot, rnd)
	return n
}

// coverage returns for each step whether the coverage is poor.
func (r radio) coverage(rnd *rand.Rand) []bool {
	poor := make([]bool, steps)
	for i := 1; i < steps; i++ {
		lasts := r.good
		if poor[i-1] {
			lasts = r.poor
		}
		poor[i] = poor[i-1] != (rnd.Float64() < step.Seconds()/lasts)
	}
	return poor
}

// rates returns the bits per second of each step.
func (r radio) rates(median float64, poor []bool, rnd *rand.Rand) []float64 {
	rates := make([]float64, steps)
	var walk, fade, stalled float64
	for i := range rates {
		goal, every := 0.0, r.stallEvery
		if poor[i] {
			goal, every = math.Log(0.1), every/10
		}
		walk, fade = 0.97*walk+0.12*rnd.NormFloat64(), fade+(goal-fade)/4
		if stalled -= step.Seconds(); stalled <= 0 && rnd.Float64() < step.Seconds()/every {
			stalled = min(r.stall*rnd.ExpFloat64(), maxStall)
		}
		if stalled <= 0 {
			rates[i] = median * math.Exp(walk+fade+0.25*rnd.NormFloat64())
		}
	}
	return rates
}

// opportunities returns a trace with the given rates. The phone is served in two of three slots.
func opportunities(rates []float64, slot time.Duration, rnd *rand.Rand) (times []time.Duration) {
	bytes := 0.0
	for at := time.Duration(0); at < Length; at += slot {
		rate := rates[at/step]
		bytes += rate * slot.Seconds() / 8
		for served := rate > 0 && rnd.IntN(3) > 0; served && bytes >= testnet.TraceBytes; bytes -= testnet.TraceBytes {
			times = append(times, at)
		}
	}
	return append(times, Length)
}
