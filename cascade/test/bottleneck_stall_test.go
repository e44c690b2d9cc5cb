package test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/testnet"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// A path that holds all packets for a moment and then delivers them at once is not a bottleneck. A router that changes
// the route does this, or a host that was not scheduled. No layer is withheld because of it, even if it happens again
// and again.
func TestNoStepDownAfterAStall(t *testing.T) {
	testneed.WithoutRace(t)
	for _, stall := range []time.Duration{15 * ms, 60 * ms, 200 * ms, 300 * ms} {
		t.Run(fmt.Sprint(stall), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				path := testnet.Link{Delay: 40 * ms}
				n := newBottleneck(t, path, 1)
				n.conference(8)
				time.Sleep(2 * time.Second)
				n.produce()
				time.Sleep(5 * time.Second)
				from := time.Now()
				for range 4 {
					for left := stall; left > 0; left -= ms { // what is sent now arrives together with what is sent at the end
						held := path
						held.Delay += left
						n.set(held)
						time.Sleep(ms)
					}
					n.set(path)
					for range 200 {
						time.Sleep(10 * ms)
						require.Zero(t, n.status().Withheld)
					}
				}
				require.Greater(t, n.tally(from).video, 19e6)
				require.Empty(t, n.status().Drops)
				n.finish()
				require.Zero(t, n.silence())
			})
		})
	}
}

// A delay that looks like a queue, while the path has none, reduces the rate for one round trip only: the round trip is
// measured, and the cut is undone.
func TestNeedlessCutIsUndone(t *testing.T) {
	testneed.WithoutRace(t)
	synctest.Test(t, func(t *testing.T) {
		n := newBottleneck(t, testnet.Link{Delay: 40 * ms}, 1)
		n.conference(4)
		time.Sleep(2 * time.Second)
		n.produce()
		time.Sleep(3 * time.Second)
		n.link().Sender.DelayReports(40 * ms)
		for from := time.Now(); n.status().Rate.State != "limited"; time.Sleep(ms) {
			require.Less(t, time.Since(from), time.Second)
		}
		time.Sleep(85 * ms)
		for range 200 { // for more than two seconds, the delay counts as noise of the path
			require.Equal(t, "unlimited", n.status().Rate.State)
			require.Zero(t, n.status().Withheld)
			time.Sleep(10 * ms)
		}
		n.finish()
	})
}
