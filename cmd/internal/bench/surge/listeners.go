package surge

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/bench/load"
)

// Listeners are clients that only signal. They take the nodes in turn, and fill one room after the other.
type Listeners struct {
	URLs        []string
	Key, Secret string
	RoomSize    int
	Stay        time.Duration // after the join

	joins   atomic.Int64
	present sync.WaitGroup
	dropped atomic.Pointer[error]
}

// Join is a Request that has its effect with the JoinResponse.
func (l *Listeners) Join(ctx context.Context) (time.Time, error) {
	n := int(l.joins.Add(1) - 1)
	client, err := load.Listen(ctx, load.ListenerConfig{
		URL: l.URLs[n%len(l.URLs)], Key: l.Key, Secret: l.Secret, Room: fmt.Sprint("room-", n/l.RoomSize), Identity: fmt.Sprint("listener-", n),
	})
	if err != nil {
		return time.Time{}, err
	}
	l.present.Go(func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), l.Stay)
		defer cancel()
		if err := client.Stay(ctx); err != nil {
			l.dropped.CompareAndSwap(nil, &err)
		}
	})
	return time.Now(), nil
}

// Close waits until all have left. It returns an error if one was disconnected.
func (l *Listeners) Close() error {
	l.present.Wait()
	if err := l.dropped.Load(); err != nil {
		return fmt.Errorf("a listener was disconnected: %w", *err)
	}
	return nil
}
