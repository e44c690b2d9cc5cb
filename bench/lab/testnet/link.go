package testnet

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"time"
)

// Link describes the path in one direction. The zero Link delivers all packets at once.
type Link struct {
	Delay      time.Duration // one way, before jitter
	Jitter     time.Duration // a random value up to this is added to Delay, uniformly distributed
	Reorder    bool          // packets may overtake each other because of jitter; otherwise they keep their order
	Loss       float64       // fraction of packets lost before the queue, 0 to 1
	Burst      float64       // mean number of consecutive lost packets (Gilbert–Elliott); up to 1 losses are independent
	Rate       int64         // bits per second of UDP payload; 0 is unlimited
	Trace      *Trace        // takes the place of Rate
	Queue      time.Duration // maximum wait for Rate before packets are dropped
	QueueBytes int64         // maximum number of bytes waiting for Rate before packets are dropped; an idle link accepts a packet of any size
}

// DefaultQueue is the maximum wait for a Link's Rate if neither Queue nor QueueBytes is set.
const DefaultQueue = 100 * time.Millisecond

func (l Link) queueLimits() (wait time.Duration, bytes int64) {
	if l.Queue == 0 && l.QueueBytes == 0 {
		return DefaultQueue, 0
	}
	return l.Queue, l.QueueBytes
}

// Validate returns all problems of l, joined.
func (l Link) Validate() error {
	var errs []error
	check := func(ok bool, format string, args ...any) {
		if !ok {
			errs = append(errs, fmt.Errorf("testnet: "+format, args...))
		}
	}
	check(l.Delay >= 0, "delay %v is negative", l.Delay)
	check(l.Jitter >= 0, "jitter %v is negative", l.Jitter)
	check(l.Loss >= 0 && l.Loss <= 1, "loss %v is not a fraction from 0 to 1", l.Loss)
	check(l.Burst >= 0 && !math.IsInf(l.Burst, 1), "burst %v is not a number of packets", l.Burst)
	if l.Burst > 1 && l.Loss < 1 {
		// At least one packet passes between two bursts.
		check(l.Loss <= l.Burst/(l.Burst+1), "loss %v needs longer bursts than %v", l.Loss, l.Burst)
	}
	check(l.Rate >= 0, "rate %d is negative", l.Rate)
	check(l.Queue >= 0, "queue %v is negative", l.Queue)
	check(l.QueueBytes >= 0, "queue of %d bytes is negative", l.QueueBytes)
	if t := l.Trace; t != nil {
		check(len(t.Times) > 0 && slices.IsSorted(t.Times) && t.Times[0] >= 0 && t.Times[len(t.Times)-1] > 0, "the times of the trace do not ascend from 0")
	}
	return errors.Join(errs...)
}
