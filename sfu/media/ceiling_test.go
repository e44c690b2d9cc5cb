package media

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/testnet"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/media/layers"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// byteLog has a running total of bytes, ten times a second.
type byteLog []uint64

// peak returns the highest kbit/s of any ten seconds.
func (l byteLog) peak() (kbit float64) {
	for i := 100; i < len(l); i++ {
		kbit = max(kbit, float64(l[i]-l[i-100])*8/10_000)
	}
	return kbit
}

func (x *scenario) underCeiling(kbit uint32) {
	x.srtp.sentBytes = &x.path.g.sentBytes
	x.path.g.SetOwnCeilings(mesh.Ceilings{Subscriber: kbit})
}

// Whatever the sources, the path and the client do, no ten seconds exceed a subscriber's ceiling by a tenth, and audio stays whole.
func TestScenarioCeilingHolds(t *testing.T) {
	testneed.WithoutRace(t)
	for seed := range uint64(24) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := rand.New(rand.NewPCG(seed, 75))
				kbit := []uint32{64, 150, 300, 700, 1500}[r.IntN(5)]
				x := newScenario(t, testnet.Link{Delay: time.Duration(5+r.IntN(60)) * time.Millisecond})
				x.underCeiling(kbit)
				audio := x.watch(mesh.Audio, layers.Wanted{}, 32_000)
				var videos []*view
				log := byteLog{0}
				for step := range 400 {
					switch {
					case step == 0 || r.IntN(80) == 0: // a camera with a replay and large keyframes
						c := x.source(mesh.Video, [][]int{{90_000, 450_000, 1_700_000}, {250_000}, {2_500_000}}[r.IntN(3)]...)
						c.keeps, c.plain, c.keyBytes = true, len(c.rates) == 1, float64(r.IntN(60_000))
						x.begin(c)
						v := x.show(c, layers.Wanted{Quality: 2})
						videos = append(videos, v)
						time.AfterFunc(time.Second, func() { v.s.Activate(x.forwarder.Now()) })
					case r.IntN(20) == 0:
						videos[r.IntN(len(videos))].s.recoverPicture(x.forwarder.Now())
					}
					time.Sleep(100 * time.Millisecond)
					log = append(log, x.path.g.Traffic().BytesOut)
				}
				require.LessOrEqual(t, log.peak(), 1.1*float64(kbit), "ceiling %d", kbit)
				require.Greater(t, x.seen(audio).packets, 38*50)
				require.Less(t, x.seen(audio).worst, 100*time.Millisecond)
			})
		})
	}
}

// A ceiling costs layers, not freezes, and the layers return when it goes.
func TestScenarioVideoIsSmoothUnderACeiling(t *testing.T) {
	testneed.WithoutRace(t)
	synctest.Test(t, func(t *testing.T) {
		x := newScenario(t, testnet.Link{Delay: 20 * time.Millisecond})
		x.underCeiling(700)
		audio := x.watch(mesh.Audio, layers.Wanted{}, 32_000)
		camera := x.watch(mesh.Video, layers.Wanted{Quality: 2}, 150_000, 450_000, 1_700_000)
		time.Sleep(8 * time.Second)
		x.expect("under the ceiling", 30*time.Second, 450_000, audio, camera)
		require.Equal(t, 1, x.seen(camera).encoding)
		require.True(t, x.path.g.HeldBack(time.Second))
		require.True(t, x.path.g.OwnCeilingIsLower())

		x.underCeiling(0)
		time.Sleep(8 * time.Second)
		x.expect("without", 5*time.Second, 1_600_000, audio, camera)
	})
}
