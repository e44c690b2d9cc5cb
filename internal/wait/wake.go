package wait

import (
	"context"
	"time"
)

// ForWake is For with a channel that ends the pause early.
func ForWake(ctx context.Context, d time.Duration, wake <-chan struct{}) bool {
	select {
	case <-wake:
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}
