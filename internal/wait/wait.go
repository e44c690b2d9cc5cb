// Package wait pauses a goroutine for as long as its context lasts, spaces retries, and wakes a goroutine that waits on a channel.
package wait

import (
	"context"
	"time"
)

// For reports whether d has passed before ctx ended.
func For(ctx context.Context, d time.Duration) bool {
	if d <= 0 {
		return ctx.Err() == nil
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		return false
	}
}

// Sleep is For with an error: that of ctx if it has ended first.
func Sleep(ctx context.Context, d time.Duration) error {
	if For(ctx, d) {
		return nil
	}
	return ctx.Err()
}

// Wake wakes the reader of a channel of capacity 1. It never blocks.
func Wake(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
