package broadcast

import (
	"maps"
	"time"
)

const (
	// reportLasts covers two reports of a viewer, which come every 15 s on average.
	reportLasts = 40 * time.Second
	maxSampled  = 256
	maxSample   = 1 << 20
)

// audience estimates the viewers of HLS by adaptive sampling (Flajolet, "On adaptive sampling", 1990). Each viewer draws a number, and reports it only
// if sample divides it. So at most maxSampled report, however many watch. The zero value has none.
type audience struct {
	depth     uint
	changedAt time.Time
	heard     map[uint32]time.Time
}

func (a *audience) sample() uint32 { return 1 << a.depth }

func (a *audience) size() int { return len(a.heard) << a.depth }

func (a *audience) add(number uint32, now time.Time) {
	if number%a.sample() != 0 {
		return
	}
	if a.heard == nil {
		a.heard = map[uint32]time.Time{}
	}
	for a.heard[number] = now; len(a.heard) > maxSampled; {
		if a.sample() == maxSample { // These numbers are not random.
			delete(a.heard, number)
			return
		}
		a.depth, a.changedAt = a.depth+1, now
		maps.DeleteFunc(a.heard, func(n uint32, _ time.Time) bool { return n%a.sample() != 0 })
	}
}

// expire forgets silent viewers, and widens a sample that has become small.
func (a *audience) expire(now time.Time) {
	maps.DeleteFunc(a.heard, func(_ uint32, at time.Time) bool { return now.Sub(at) > reportLasts })
	if a.depth > 0 && len(a.heard) < maxSampled/8 && now.Sub(a.changedAt) > reportLasts/2 {
		a.depth, a.changedAt = a.depth-1, now
	}
}
