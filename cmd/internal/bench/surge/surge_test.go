package surge

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/load"
	"github.com/meridian-sfu/meridian/bench/rings"
)

func TestCapacityOfAServerThatNeverRefuses(t *testing.T) {
	for _, first := range []float64{20, 500} {
		synctest.Test(t, func(t *testing.T) {
			core := make(chan struct{}, 1)
			do := func(context.Context) (time.Time, error) {
				core <- struct{}{}
				time.Sleep(10 * time.Millisecond)
				<-core
				return time.Now(), nil
			}
			best, err := Capacity(t.Context(), do, first, 4*time.Second, func(Trial) {})
			require.NoError(t, err)
			require.InDelta(t, 100, best.Offered/4, 10)

			over := Offer(t.Context(), do, 600, 2*time.Second)
			require.InDelta(t, 100, over.Goodput, 1, "late completions do not raise it")
			require.ErrorContains(t, errors.Join(over.Problems(2*time.Second)...), "the slowest took 40")
		})
	}
}

func TestOnlyRefusalsWithRetryAfterAreProper(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		outcomes := []error{
			nil, &load.RefusedError{Status: 429, RetryAfter: "1"}, &load.RefusedError{Status: 503}, &load.RefusedError{Status: 500, RetryAfter: "1"},
			rings.ErrNoRing, context.DeadlineExceeded,
		}
		var n atomic.Int64
		trial := Offer(t.Context(), func(context.Context) (time.Time, error) { return time.Now(), outcomes[n.Add(1)-1] }, len(outcomes), time.Second)
		trial.Load, trial.Capacity, trial.Terms, trial.Disturbed = "rings", 2, 1, "an inbox was lost"
		require.Contains(t, Table([]Trial{trial}),
			"| 6 rings a second | 1 | 1 (50 %) | 0 / 0 | 1 × 429 | 0 | 1 × 500, 1 × 503 without Retry-After, 1 × no answer, 1 × no ring | 1 |")
		require.Len(t, trial.Problems(0), 4)
	})
}
