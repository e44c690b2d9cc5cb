package calibrate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/bench/load"
	"github.com/meridian-sfu/meridian/bench/plan"
	"github.com/meridian-sfu/meridian/internal/stats"
)

// Runner starts a new mesh for a mix and runs its load. It returns the measurements and the RTP traffic between the nodes.
type Runner func(ctx context.Context, m Mix) (load.Result, Trunk, error)

// Trunk is the traffic between nodes during the measurement.
type Trunk struct {
	Packets, Bytes float64 // per second; bytes are those of RTP packets
}

// Outcome is the result of a calibration.
type Outcome struct {
	plan.Calibration
	Learned []plan.Point `json:"learned_from"`
	Runs    []Took       `json:"runs"` // in chronological order
}

// Run measures every mix and fits the model to the learned ones. All mixes are measured rounds times, one round after the other, to
// separate the cost of a mix from variations of the machine's speed. It ends with the first mix that fails, and when ctx ends.
func Run(ctx context.Context, learned, held []Mix, rounds int, run Runner, progress func(string)) (Outcome, error) {
	var out Outcome
	got, runs, err := measure(ctx, slices.Concat(learned, held), rounds, run, progress)
	if err != nil {
		return out, err
	}
	out.Runs = runs
	for i, m := range learned {
		out.Learned = append(out.Learned, plan.Point{
			Name: m.Name, Load: Expect(m, 0), Nodes: float64(m.Regions), Cores: got[i].cores, Memory: got[i].memory,
		})
	}
	if err := out.Fit(out.Learned); err != nil {
		return out, err
	}
	for i, m := range held {
		got, want := got[len(learned)+i], Expect(m, 0)
		out.Checks = append(out.Checks, plan.Check{
			Name: m.Name, Load: want, Nodes: float64(m.Regions), Cores: plan.Against{Predicted: out.Among(float64(m.Regions-1)).Need(want, float64(m.Regions)).Cores, Measured: got.cores},
			BytesOut: plan.Against{Predicted: want.BytesOut, Measured: got.bytes}, PacketOut: plan.Against{Predicted: want.AudioOut + want.VideoOut, Measured: got.packets},
			TrunkRTP: plan.Against{Predicted: want.TrunkBytesOut, Measured: got.trunk.Bytes + got.trunk.Packets*(plan.PacketOverhead-rtpHeader)},
		})
	}
	return out, nil
}

// rtpHeader is the part of a packet's overhead that nodes count as RTP.
const rtpHeader = 12

// measured holds the measured values of what a plan predicts.
type measured struct {
	cores, memory, packets, bytes float64
	trunk                         Trunk
}

var errUnmeasured = errors.New("calibrate: the nodes' CPU time could not be read, which needs Linux")

// measure returns the typical values of each mix, and the processor time of each run in chronological order. Rounds with losses are
// ignored, unless all have some.
func measure(ctx context.Context, mixes []Mix, rounds int, run Runner, progress func(string)) ([]measured, []Took, error) {
	all, spoiled := make([][]measured, len(mixes)), make([]error, len(mixes))
	var runs []Took
	began, done, total := time.Now(), 0, rounds*len(mixes)
	for round := range rounds {
		for _, i := range order(len(mixes), round) {
			left := ""
			if done > 0 {
				left = fmt.Sprintf(", about %v left", (time.Since(began) / time.Duration(done) * time.Duration(total-done)).Round(time.Second))
			}
			done++
			progress(fmt.Sprintf("[%d of %d%s] %s", done, total, left, mixes[i].Name))
			got, err := once(ctx, mixes[i], run)
			switch {
			case errors.Is(err, errLost):
				spoiled[i] = err
			case err != nil:
				return nil, nil, fmt.Errorf("%s: %w", mixes[i].Name, err)
			default:
				all[i], runs = append(all[i], got), append(runs, Took{mixes[i].Name, got.cores})
			}
		}
	}
	typical, even := make([]measured, len(mixes)), evenOut(runs)
	for i, m := range mixes {
		if len(all[i]) == 0 {
			return nil, nil, fmt.Errorf("%s: %w", m.Name, spoiled[i])
		}
		typical[i] = typicalOf(all[i], even[m.Name])
	}
	return typical, runs, nil
}

// typicalOf returns the median of everything except the processor time, because a client that is mistaken for one with little
// bandwidth gets another picture.
func typicalOf(rounds []measured, cores float64) measured {
	middle := func(of func(m measured) float64) float64 {
		v := make([]float64, len(rounds))
		for i, m := range rounds {
			v[i] = of(m)
		}
		return stats.Median(v)
	}
	return measured{
		cores:   cores,
		memory:  middle(func(m measured) float64 { return m.memory }),
		packets: middle(func(m measured) float64 { return m.packets }),
		bytes:   middle(func(m measured) float64 { return m.bytes }),
		trunk: Trunk{
			Packets: middle(func(m measured) float64 { return m.trunk.Packets }),
			Bytes:   middle(func(m measured) float64 { return m.trunk.Bytes }),
		},
	}
}

// errLost is for rounds in which the machine could not keep up.
var errLost = errors.New("the machine is too small or too busy")

func once(ctx context.Context, m Mix, run Runner) (measured, error) {
	r, trunk, err := run(ctx, m)
	switch {
	case err != nil:
		return measured{}, err
	case r.CPUCores == nil:
		return measured{}, errUnmeasured
	case r.SubscribersFailed > 0 || r.Loss > 0.01:
		return measured{}, fmt.Errorf("calibrate: %d subscribers failed and %.1f %% was lost: %w", r.SubscribersFailed, 100*r.Loss, errLost)
	}
	packets := float64(r.ForwardedPackets) / r.Duration
	got := measured{cores: *r.CPUCores, packets: packets, bytes: float64(r.Bitrate)/8 + packets*ipHeader, trunk: trunk}
	if r.RSS != nil { // not available for joins
		got.memory = float64(*r.RSS)
	}
	return got, nil
}

// ipHeader is the overhead of a packet beyond what clients count: IPv4 and UDP headers.
const ipHeader = 28
