package overload

import "time"

const (
	// targetLatency is the time of a probe above which batches halve. A ring passes through run queues some twenty times.
	targetLatency = 15 * time.Millisecond
	// batchInterval and growInterval are the least times between two batches, and between two steps up. Most of a request's cost comes after
	// other nodes have answered, so a quick probe does not prove that the last batch was cheap.
	batchInterval = 2 * time.Millisecond
	growInterval  = 50 * time.Millisecond
	// batchPerCore is the size with which a burst is met.
	batchPerCore = 2
)

// batchSize is the number of requests that start between two probes. It behaves like a congestion window.
type batchSize struct {
	n, initial int
	changed    time.Time
	smoothed   time.Duration // of the probes' latency
}

// update takes the time in which the last batch was used up, and that of the probe after it.
func (b *batchSize) update(lasted, latency time.Duration, now time.Time) {
	b.smoothed += (min(latency, 10*targetLatency) - b.smoothed) / 16
	switch {
	case latency > targetLatency:
		b.n = max(b.n/2, 1)
	case now.Sub(b.changed) < growInterval:
		return
	case lasted > b.interval(): // A size that is not needed is not proven.
		b.n = max(b.n/2, b.initial)
	default:
		b.n += 1 + b.n/4
	}
	b.changed = now
}

// interval returns the least time between two batches. Pacing by the smoothed latency keeps a few quick probes from starting a wave.
func (b *batchSize) interval() time.Duration {
	return min(max(b.smoothed, batchInterval), targetLatency)
}
