package calibrate

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/apiclient"
)

// pollInterval is how often nodes are asked for their traffic.
const pollInterval = time.Second

// Watch polls the metrics of nodes until stop is called, which returns the traffic between them per second while there was media.
func Watch(ctx context.Context, metrics []string) (stop func() Trunk) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan Trunk, 1)
	go func() {
		var seconds []Trunk
		var last Trunk
		lastAt := time.Time{}
		for tick := time.NewTicker(pollInterval); ; {
			select {
			case <-ctx.Done():
				tick.Stop()
				done <- middle(seconds)
				return
			case now := <-tick.C:
				sum, err := sent(ctx, metrics)
				if err != nil {
					continue // the next poll includes it
				}
				if !lastAt.IsZero() {
					s := now.Sub(lastAt).Seconds()
					seconds = append(seconds, Trunk{(sum.Packets - last.Packets) / s, (sum.Bytes - last.Bytes) / s})
				}
				last, lastAt = sum, now
			}
		}
	}()
	return func() Trunk {
		cancel()
		return <-done
	}
}

// middle returns the median of the seconds that had at least half of the maximum traffic. The others belong to the start and the
// end.
func middle(seconds []Trunk) Trunk {
	most := 0.0
	for _, s := range seconds {
		most = max(most, s.Bytes)
	}
	seconds = slices.DeleteFunc(seconds, func(s Trunk) bool { return s.Bytes < most/2 })
	if most == 0 {
		return Trunk{}
	}
	slices.SortFunc(seconds, func(a, b Trunk) int { return int(a.Bytes - b.Bytes) })
	return seconds[len(seconds)/2]
}

// sent returns the traffic that nodes have sent to others so far.
func sent(ctx context.Context, urls []string) (sum Trunk, err error) {
	for _, url := range urls {
		metrics, err := apiclient.Scrape(ctx, url)
		if err != nil {
			return sum, fmt.Errorf("calibrate: %w", err)
		}
		packets, _ := metrics.Sum("meridian_cascade_packets_total", `direction="out"`) // a single node has no links
		bytes, _ := metrics.Sum("meridian_cascade_bytes_total", `direction="out"`)
		sum = Trunk{sum.Packets + packets, sum.Bytes + bytes}
	}
	return sum, nil
}
