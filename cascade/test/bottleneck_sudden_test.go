package test

import (
	"fmt"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/testnet"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// queueing lets time pass and returns the length of the path's queue in each millisecond. With RATE_PRINT=1 it prints
// the state of the rate control.
func (n *bottleneck) queueing(d time.Duration) (waits []time.Duration) {
	trace := os.Getenv("RATE_PRINT") != ""
	tx := n.link().Sender
	for past := time.Duration(0); past < d; past += ms {
		time.Sleep(ms)
		waits = append(waits, n.sw.Wait(n.host("a"), n.host("b")))
		if !trace || past%(5*ms) != 0 || past > time.Second {
			continue
		}
		n.t.Logf("%4d ms: queue %3d ms; %s", past/ms, waits[len(waits)-1]/ms, tx.Describe(n.a.Inspect().Now()))
	}
	return waits
}

// The path suddenly carries half of what is sent. The queue grows for a round trip before anything can be known of it.
// Then only audio is sent until the queue is short. This bounds both the queue and the delay of audio.
func TestSuddenBottleneck(t *testing.T) {
	testneed.WithoutRace(t)
	for _, x := range []struct {
		rtt, after time.Duration
		late       float64 // share of audio that is more than 60 ms late
	}{
		{40 * ms, 0, 0.005},
		{80 * ms, 0, 0.015},
		{80 * ms, 37 * ms, 0.015},
		{80 * ms, 74 * ms, 0.015},
		{80 * ms, 111 * ms, 0.015},
	} {
		t.Run(fmt.Sprintf("%v, after %v", x.rtt, x.after), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				path := testnet.Link{Delay: x.rtt / 2}
				n := newBottleneck(t, path, 1)
				n.conference(8)
				time.Sleep(2 * time.Second)
				n.produce()
				time.Sleep(5*time.Second + x.after)
				require.Zero(t, n.status().Withheld)
				path.Rate, path.Queue = 10e6, 300*ms
				n.set(path)
				from := time.Now()
				waits := n.queueing(10 * time.Second)
				y := n.tally(from)
				slices.Sort(waits)
				p99 := waits[len(waits)*99/100]
				audio, late := 0, 0
				for _, s := range n.cams {
					if !s.source.Info.Audio {
						continue
					}
					for _, a := range s.since(from) {
						if audio++; a.delay > path.Delay+60*ms {
							late++
						}
					}
				}
				t.Logf("queue p50 %v, p99 %v, most %v; %.2f %% of audio late; video %.2f Mbit/s; %v", waits[len(waits)/2], p99, waits[len(waits)-1],
					100*float64(late)/float64(audio), y.video/1e6, n.status().Drops)
				require.LessOrEqual(t, p99, 100*ms)
				require.LessOrEqual(t, float64(late), x.late*float64(audio))
				require.Greater(t, y.video, 7e6)
				n.finish()
				require.Zero(t, n.silence(), "audio is intact")
			})
		})
	}
}
