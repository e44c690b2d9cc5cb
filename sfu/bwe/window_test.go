package bwe

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// However far the estimate lies above what is sent, video stops when feedback does, and stays so while audio goes on.
func TestWindowStaysNarrowDuringAStall(t *testing.T) {
	for _, estimate := range []float64{1.2e6, 3e6, 50e6} {
		e := New(DefaultConfig())
		e.hasFeedback, e.estimate = true, estimate
		e.Wish(1_200_000, 0)
		for n := uint64(1); n < 1750; n++ {
			now, bytes := time.Duration(n)*4*time.Millisecond, 50
			if e.Tick(now); e.Window(now) == Wide {
				require.Less(t, now, 2*time.Second, "estimate %v", estimate)
				bytes = 500
			}
			e.Sent(n, bytes, now, 0)
		}
	}
}

// A stall of the downlink counts once, even if the feedback on its late packets is lost. Lost feedback alone does not count.
func TestCatchUpsWithLostFeedback(t *testing.T) {
	const ms, began = time.Millisecond, 10 * time.Second
	for _, downlink := range []bool{false, true} {
		for _, lasts := range []time.Duration{time.Second, 3 * time.Second, 6 * time.Second} {
			for _, every := range []time.Duration{60 * ms, 100 * ms, 240 * ms} {
				e, ended := New(DefaultConfig()), began+lasts
				var unreported []time.Duration
				var message, want uint8
				for n := 1; n < 1000; n++ {
					now := time.Duration(n) * 20 * ms
					e.Sent(uint64(n), 100, now, 0)
					e.Tick(now)
					if downlink && now >= began && now < ended {
						unreported, want = append(unreported, ended), 1
						continue
					}
					if unreported = append(unreported, now); now%every != 0 {
						continue
					}
					if now < began || now >= ended+every {
						require.NoError(t, e.Feedback(appendFeedback(nil, uint16(n+1-len(unreported)), message, unreported), now))
					}
					unreported, message = nil, message+1
				}
				require.Equal(t, want, e.CatchUps(), "downlink %v, for %v, feedback every %v", downlink, lasts, every)
			}
		}
	}
}
