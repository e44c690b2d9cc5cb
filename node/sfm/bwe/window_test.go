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
