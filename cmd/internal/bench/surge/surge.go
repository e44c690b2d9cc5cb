// Package surge offers a mesh more joins or rings than it can carry. The load is open: requests start when they are due, whatever became of earlier
// ones, their times count from then, and none is repeated.
//
// # Entry points
//
// [Offer] and [Capacity] take a [Request], such as [Listeners.Join]. [Trial.Problems] judges, and [Table] prints.
//
// # Goroutines
//
// One for each request until Offer returns, and two for each listener until Listeners.Close does.
//
// # Units and limits
//
// Rates are per second. A request is given up after 15 s.
package surge

import (
	"context"
	"errors"
	"math"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/bench/load"
	"github.com/meridian-sfu/meridian/bench/rings"
	"github.com/meridian-sfu/meridian/internal/stats"
	"github.com/meridian-sfu/meridian/internal/wait"
)

const (
	patience = 15 * time.Second
	pacing   = 5 * time.Millisecond

	// A mesh carries a rate if it completes this share, with this latency at p95.
	carriedShare = 0.99
	carriedMs    = 300
)

// Request joins or rings once, and returns when that had its effect.
type Request func(context.Context) (time.Time, error)

// Offer starts n requests evenly over a time, which may be 0, and waits for them.
func Offer(ctx context.Context, do Request, n int, over time.Duration) Trial {
	t := Trial{Offered: n, Seconds: over.Seconds(), Refused: map[string]int{}, Failed: map[string]int{}}
	var (
		wg                 sync.WaitGroup
		mu                 sync.Mutex
		completed, refused []time.Duration
	)
	began, took := time.Now(), over
	for i := 0; i < n && ctx.Err() == nil; i++ {
		due := began.Add((over * time.Duration(i) / time.Duration(n)).Truncate(pacing))
		wait.For(ctx, time.Until(due))
		wg.Go(func() {
			ctx, cancel := context.WithDeadline(ctx, due.Add(patience))
			defer cancel()
			at, err := do(ctx)
			mu.Lock()
			defer mu.Unlock()
			if err == nil {
				completed, took = append(completed, at.Sub(due)), max(took, at.Sub(began))
			} else if outcome, proper := classify(err); proper {
				t.Refused[outcome]++
				refused = append(refused, time.Since(due))
			} else if t.Failed[outcome]++; t.FirstFailure == "" {
				t.FirstFailure = err.Error()
			}
		})
	}
	wg.Wait()
	t.Completed, t.Latency, t.RefusedAfter = len(completed), spread(completed), spread(refused)
	t.Goodput = float64(t.Completed) / max(took, pacing).Seconds()
	return t
}

// classify names an error, and reports whether it is a proper refusal.
func classify(err error) (outcome string, proper bool) {
	refused, answered := errors.AsType[*load.RefusedError](err)
	switch {
	case errors.Is(err, rings.ErrNoRing):
		return "no ring", false
	case !answered:
		return "no answer", false
	case refused.Status != http.StatusTooManyRequests && refused.Status != http.StatusServiceUnavailable:
		return strconv.Itoa(refused.Status), false
	case refused.RetryAfter == "":
		return strconv.Itoa(refused.Status) + " without Retry-After", false
	}
	return strconv.Itoa(refused.Status), true
}

func spread(times []time.Duration) rings.Spread {
	slices.Sort(times)
	ms := func(q float64) float64 { return float64(stats.Quantile(times, q).Milliseconds()) }
	return rings.Spread{P50: ms(0.5), P95: ms(0.95), Max: ms(1)}
}

// Capacity returns the trial with the highest rate that is carried, within a tenth. It tries each rate for a step, beginning with first.
func Capacity(ctx context.Context, do Request, first float64, step time.Duration, progress func(Trial)) (best Trial, err error) {
	Offer(ctx, do, int(first*step.Seconds()), step) // A cold mesh would seem to carry less.
	low, high := 0.0, math.Inf(1)
	for rate := first; high > 1.1*low && ctx.Err() == nil; {
		if rate*step.Seconds() < 1 {
			return best, errors.New("the mesh carries no rate at all: is the machine busy?")
		}
		t := Offer(ctx, do, int(rate*step.Seconds()), step)
		if progress(t); float64(t.Completed) >= carriedShare*float64(t.Offered) && t.Latency.P95 <= carriedMs {
			best, low = t, rate
		} else {
			high = rate
			wait.For(ctx, step/2) // for the backlog
		}
		rate = min(1.4*rate, (low+high)/2)
	}
	return best, ctx.Err()
}
