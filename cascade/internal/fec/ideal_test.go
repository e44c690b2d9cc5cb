package fec

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/meridian-sfu/meridian/cascade/internal/linktest"
)

// datagram is what a link sends in the model of BenchmarkIdealCode. One with neither video nor repair has audio.
type datagram struct {
	at            time.Duration
	video, repair int // bytes
}

// oneMegabit returns the datagrams of a camera in three encodings and a microphone, as bench/trunk sends them at 1 Mbit/s, with RepairRate spent on
// copies of audio and on repair packets at even intervals. media is the number of packets that are no repair.
func oneMegabit(length time.Duration, audioCopies int) (all []datagram, media int) {
	const videoRate, audioBytes, repairBytes = 955_000, 120, 700
	rng := rand.New(rand.NewPCG(1, 2))
	for frame := 0; time.Duration(frame)*time.Second/30 < length; frame++ {
		for _, share := range []float64{0.06, 0.22, 0.72} {
			weight := [...]float64{1.5, 0.75, 1, 0.75}[frame%4] * (0.75 + rng.Float64()/2)
			if frame%90 == 0 {
				weight = 5
			}
			bytes := int(videoRate * share / 8 / 30 * 90 / 94 * weight)
			for i, packets := 0, bytes/1150+1; i < packets; i++ {
				all = append(all, datagram{at: time.Duration(frame)*time.Second/30 + time.Duration(i)*min(time.Millisecond, 8*time.Millisecond/time.Duration(packets)), video: bytes / packets})
				media++
			}
		}
	}
	for at := time.Duration(0); at < length; at += 20 * time.Millisecond {
		for i := range 1 + audioCopies {
			all = append(all, datagram{at: at + time.Duration(i)*15*time.Millisecond})
		}
		media++
	}
	gap := 8 * repairBytes * time.Second / time.Duration(RepairRate-audioCopies*50*8*audioBytes)
	for at := time.Duration(0); at < length; at += gap {
		all = append(all, datagram{at: at, repair: repairBytes})
	}
	slices.SortStableFunc(all, func(a, b datagram) int { return cmp.Compare(a.at, b.at) })
	return all, media
}

// Reports the share of packets that an ideal code recovers too late on a small link: each byte of repair that arrives is worth one missing byte, no
// audio is ever late, and retransmissions cost nothing. Losses come in bursts, which last longer the fewer packets are sent.
//
// With the frames and the repair budget of a link of 1 Mbit/s that loses 5 % in bursts, that share is 0.4 %.
func BenchmarkIdealCode(b *testing.B) {
	const deadline = 60 * time.Millisecond
	for _, copies := range []int{1, 3} {
		b.Run(fmt.Sprintf("audioCopies=%d", copies), func(b *testing.B) {
			all, media := oneMegabit(time.Hour, copies)
			path, late, packets := linktest.NewGilbert(1, 0.05, 4), 0, 0
			for b.Loop() {
				var missing []time.Duration // when each was sent
				owed := 0                   // bytes
				for _, d := range all {
					switch lost := path.Lost(); {
					case lost && d.video > 0:
						missing, owed = append(missing, d.at), owed+d.video
					case !lost && len(missing) > 0:
						if owed -= d.repair; owed <= 0 {
							late += len(slices.DeleteFunc(missing, func(sent time.Duration) bool { return d.at-sent <= deadline }))
							missing, owed = missing[:0], 0
						}
					}
				}
				packets += media
			}
			b.ReportMetric(100*float64(late)/float64(packets), "%late")
		})
	}
}
