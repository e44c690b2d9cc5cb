package wait

import (
	"context"
	"time"

	"github.com/cenkalti/backoff/v7"
)

// Backoff spaces retries with pauses that double from Min up to Max. It is not safe for concurrent use.
type Backoff struct {
	Min, Max time.Duration // both above 0
	// Jitter shortens each pause by up to half, so that nodes do not retry in step.
	Jitter bool

	state backoff.ExponentialBackOff
}

// Next returns the pause after one more failure.
func (b *Backoff) Next() time.Duration {
	s := &b.state
	s.InitialInterval, s.MaxInterval, s.Multiplier = min(b.Min, b.Max), b.Max, 2
	if !b.Jitter {
		return s.NextBackOff()
	}
	s.RandomizationFactor = 1.0 / 3 // 3/4 ± 1/4 of the interval
	return s.NextBackOff() * 3 / 4
}

// Wait reports whether the next pause has passed before ctx ended.
func (b *Backoff) Wait(ctx context.Context) bool { return For(ctx, b.Next()) }

// Reset starts again at Min.
func (b *Backoff) Reset() { b.state = backoff.ExponentialBackOff{} }
