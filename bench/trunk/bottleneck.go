package trunk

import (
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/bench/lab/testnet"
	"github.com/meridian-sfu/meridian/internal/stats"
)

// A sender has adapted to a bottleneck when its traffic fits for settledTime.
const (
	bottleneckInterval = 10 * time.Millisecond  // resolution of the measurement
	maxFittingDelay    = 60 * time.Millisecond  // longest queueing delay of traffic that fits
	settledTime        = 500 * time.Millisecond // or until the bottleneck ends
)

// bottleneckReport describes a temporary bottleneck on the path to the receiver.
type bottleneckReport struct {
	StepDown time.Duration `json:"step_down"` // from the bottleneck's start until the traffic fits for settledTime; negative: never
	QueueP50 time.Duration `json:"queue_p50"` // queueing delay of packets at the bottleneck
	QueueP99 time.Duration `json:"queue_p99"`
	QueueMax time.Duration `json:"queue_max"`
	Overflow uint64        `json:"overflow"` // packets dropped
	Packets  uint64        `json:"packets"`  // packets that arrived at the bottleneck
}

// bottleneck is a temporary bottleneck.
type bottleneck struct {
	cell     Cell
	from, to int64 // on the monotonic clock
	active   bool
	waits    []time.Duration
	steps    []bottleneckStep
	overflow uint64
}

// bottleneckStep counts the traffic of one bottleneckInterval.
type bottleneckStep struct {
	bytes    int
	queue    time.Duration // longest queueing delay
	overflow bool
}

// newBottleneck returns the bottleneck of c. The counted time begins at counted.
func newBottleneck(c Cell, counted int64) *bottleneck {
	return &bottleneck{
		cell: c, from: counted + int64(c.BottleneckFrom), to: counted + int64(c.BottleneckTo),
		steps: make([]bottleneckStep, (c.BottleneckTo-c.BottleneckFrom)/bottleneckInterval+1),
	}
}

// update adds the bottleneck to the path or removes it when that is due.
func (n *bottleneck) update(now int64, shapers []*testnet.Shaper) {
	active := now >= n.from && now < n.to
	if active == n.active {
		return
	}
	n.active = active
	c := n.cell
	if !active {
		c = c.withoutBottleneck()
	}
	for _, s := range shapers {
		s.Set(c.link())
	}
}

// packet records a packet that arrived at the bottleneck: its queueing delay, and whether it was dropped.
func (n *bottleneck) packet(came int64, bytes int, wait time.Duration, v testnet.Verdict) {
	if came < n.from || came >= n.to {
		return
	}
	s := &n.steps[(came-n.from)/int64(bottleneckInterval)]
	s.bytes += bytes
	s.queue = max(s.queue, wait)
	s.overflow = s.overflow || v == testnet.Overflow
	n.waits = append(n.waits, wait)
	if v == testnet.Overflow {
		n.overflow++
	}
}

func (n *bottleneck) report() *bottleneckReport {
	slices.Sort(n.waits)
	return &bottleneckReport{
		StepDown: n.stepDown(), QueueP50: stats.Quantile(n.waits, 0.5), QueueP99: stats.Quantile(n.waits, 0.99), QueueMax: stats.Quantile(n.waits, 1),
		Overflow: n.overflow, Packets: uint64(len(n.waits)),
	}
}

// stepDown returns the time until the first step from which on the traffic fits for settledTime: nothing is dropped, the queue is
// short, and no more bytes arrive than the bottleneck carries.
func (n *bottleneck) stepDown() time.Duration {
	calm := int(settledTime / bottleneckInterval)
	steps := n.steps[:len(n.steps)-1]
	for first := range steps {
		part := steps[first:min(first+calm, len(steps))]
		bytes, fits := 0, true
		for _, s := range part {
			bytes += s.bytes
			fits = fits && !s.overflow && s.queue < maxFittingDelay
		}
		took := time.Duration(len(part)) * bottleneckInterval
		if fits && float64(bytes)*8 <= float64(n.cell.Bottleneck)*took.Seconds() {
			return time.Duration(first) * bottleneckInterval
		}
	}
	return -1
}
