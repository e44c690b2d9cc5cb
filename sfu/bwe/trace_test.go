package bwe

import (
	"fmt"
	"os"
	"strconv"
	"testing"
	"time"
)

// BenchmarkTrace prints the state of an estimator ten times a second. To see the third scenario with seed 1:
//
//	MERIDIAN_BWE_SEED=1 go test ./sfu/bwe -run - -bench 'Trace/^2$' -benchtime 1x
func BenchmarkTrace(b *testing.B) {
	seed, _ := strconv.ParseUint(os.Getenv("MERIDIAN_BWE_SEED"), 10, 64)
	for n := range scenarios {
		b.Run(strconv.Itoa(n), func(*testing.B) { printTrace(n, seed) })
	}
}

func printTrace(n int, seed uint64) {
	e, next := New(DefaultConfig()), time.Duration(0)
	scenarios[n].run(e, seed, func(now time.Duration) {
		for ; next <= now; next += 100 * ms {
			st := e.Stats()
			fmt.Printf("%5.1f s %-8s estimate %5d k, pace %5d k, acked %5d k, carried %5.0f k of %5.0f k, queue %3d ms for %4d ms, threshold %3d ms, loss %.2f, rtt %3d ms, %d probes, %d overuses\n",
				next.Seconds(), st.State, int(e.estimate/1000), e.Pace(next)/1000, st.Acked/1000, e.view.carried/1000, e.view.offered/1000,
				st.Queue/ms, e.view.standing/ms, e.threshold()/ms, st.Loss, st.RTT/ms, st.Probes, st.Overuses)
		}
	})
}
