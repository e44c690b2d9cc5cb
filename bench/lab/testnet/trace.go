package testnet

import (
	"slices"
	"time"
)

// TraceBytes is how many bytes may pass at each time of a Trace.
const TraceBytes = 1500

// Trace is a capacity that varies, as in Mahimahi's mm-link.
type Trace struct {
	// Times are those at which TraceBytes may pass, in ascending order. The trace repeats after the last one, which must be positive.
	Times []time.Duration
	Start time.Time
}

// At returns the time of the opportunity with an index, which may lie in a repetition.
func (t *Trace) At(i int64) time.Time {
	n := int64(len(t.Times))
	return t.Start.Add(time.Duration(i/n)*t.Times[n-1] + t.Times[i%n])
}

// Before returns the number of opportunities before a time, which is the index of the next.
func (t *Trace) Before(at time.Time) int64 {
	since, length := max(at.Sub(t.Start), 0), t.Times[len(t.Times)-1]
	rounds := max(since-1, 0) / length
	i, _ := slices.BinarySearch(t.Times, since-rounds*length)
	return int64(rounds)*int64(len(t.Times)) + int64(i)
}

// enqueueTraced queues a packet for the link's trace, unless it would leave too late. Opportunities that find the queue empty are lost.
func (s *Shaper) enqueueTraced(now time.Time, size int) bool {
	t := s.link.Trace
	gone := t.Before(now) * TraceBytes
	end := max(s.traced, gone) + int64(max(size, 1))
	leaves := t.At((end - 1) / TraceBytes)
	if wait, bytes := s.link.queueLimits(); wait > 0 && leaves.Sub(now) > wait || bytes > 0 && s.traced > gone && end-gone > bytes {
		return false
	}
	s.traced, s.free = end, leaves
	return true
}
