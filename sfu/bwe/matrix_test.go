package bwe

import (
	"fmt"
	"testing"
	"time"

	"github.com/meridian-sfu/meridian/internal/stats"
)

// pathVariants are the imperfections of real paths, each in a path of its own.
var pathVariants = []struct {
	name string
	path path
}{
	{"ideal", path{}},
	{"10 ms of jitter, 1 % lost", path{jitter: 10 * ms, loss: 0.01, feedbackLoss: 0.02}},
	{"30 ms of jitter, 2 % lost", path{jitter: 30 * ms, loss: 0.02, feedbackLoss: 0.05, feedbackInterval: 100 * ms}},
	{"5 % lost, and 20 % of feedback", path{jitter: 5 * ms, loss: 0.05, feedbackLoss: 0.2, feedbackInterval: 100 * ms}},
	{"feedback every 250 ms", path{feedbackInterval: 250 * ms}},
	{"interrupted for 100 ms twice a second", path{stall: 100 * ms}},
	{"a clock 300 ppm fast", path{drift: 3e-4}},
	{"a pacer with an interval of 20 ms", path{pacerInterval: 20 * ms}},
}

// BenchmarkMatrix prints the results of a gallery on many paths, and how quickly it adapts to changes. It runs five seeds for each
// combination of three round-trip times and three queues, and helps to tune the parameters.
func BenchmarkMatrix(b *testing.B) {
	for b.Loop() {
		printMatrix(5)
	}
}

func printMatrix(seeds int) {
	for _, kind := range pathVariants {
		for _, r := range []Bitrate{500_000, 1_500_000, 8_000_000} {
			var video, late, longest, freeze []float64
			forEachPath(seeds, func(p path, seed uint64) {
				s := newSim(New(DefaultConfig()), p, seed)
				gallery(s)
				if r > 5_000_000 {
					threeCameras(s)
					threeCameras(s)
				}
				s.run(30 * time.Second)
				f := s.figures(3, 30)
				video, late = append(video, 100*f.video*1e6/float64(r)), append(late, float64(f.audioDelay/ms))
				longest, freeze = append(longest, float64(f.longestQueue/ms)), append(freeze, float64(f.freeze/ms))
			}, r, kind.path)
			fmt.Printf("%-34s %4d kbit/s: video %2.0f %% of the path (worst run %2.0f), audio late by %2.0f ms at p95 (%3.0f), longest queue %3.0f ms (%3.0f), longest freeze %3.0f ms (%4.0f)\n",
				kind.name, r/1000, stats.Quantile(video, 0.5), stats.Quantile(video, 0), stats.Quantile(late, 0.5), stats.Quantile(late, 1), stats.Quantile(longest, 0.5), stats.Quantile(longest, 1), stats.Quantile(freeze, 0.5), stats.Quantile(freeze, 1))
		}
		var down, gone, back, whole []float64
		forEachPath(seeds, func(p path, seed uint64) {
			s := newSim(New(DefaultConfig()), p, seed)
			gallery(s)
			for _, step := range []struct {
				to    time.Duration
				after Bitrate
			}{{10, 400_000}, {20, 60_000}, {35, 1_500_000}, {50, 0}} {
				s.run(step.to * time.Second)
				s.path.rate = step.after
			}
			down = append(down, lastAbove(s.queueDelays, 10, 13, 100*ms))
			gone = append(gone, lastAbove(s.videoDelays, 20, 35, 0))
			for _, x := range s.videoDelays {
				if x.at > 35*time.Second {
					back = append(back, (x.at - 35*time.Second).Seconds())
					break
				}
			}
			for i := 35; i < 50; i++ {
				if s.seconds[i].video*8 > 1_000_000 {
					whole = append(whole, float64(i+1-35))
					break
				}
			}
		}, 1_500_000, kind.path)
		fmt.Printf("%-34s steps: to 400 kbit/s no queue of 100 ms after %.1f s (%.1f), to 60 kbit/s no video after %.1f s (%.1f), to 1.5 Mbit/s video after %.1f s (%.1f) and 1 Mbit/s of it in second %.0f (%.0f)\n",
			kind.name, stats.Quantile(down, 0.5), stats.Quantile(down, 0.9), stats.Quantile(gone, 0.5), stats.Quantile(gone, 0.9), stats.Quantile(back, 0.5), stats.Quantile(back, 0.9), stats.Quantile(whole, 0.5), stats.Quantile(whole, 0.9))
	}
}

// forEachPath iterates over round-trip times, queues and seeds.
func forEachPath(seeds int, run func(path, uint64), rate Bitrate, p path) {
	for _, rtt := range []time.Duration{20, 80, 250} {
		for _, queue := range []time.Duration{60, 150, 300} {
			for seed := range uint64(seeds) {
				p.rate, p.rtt, p.queue = rate, rtt*ms, queue*ms
				run(p, seed)
			}
		}
	}
}

// lastAbove returns the time of the last sample between from and to that exceeded most, in seconds after from.
func lastAbove(all []sample, from, to, most time.Duration) float64 {
	from, to = from*time.Second, to*time.Second
	found := from
	for _, x := range all {
		if x.at >= from && x.at < to && x.value > most {
			found = x.at
		}
	}
	return (found - from).Seconds()
}
