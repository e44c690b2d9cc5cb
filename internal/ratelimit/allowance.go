package ratelimit

import "time"

// Allowance limits the work that a peer may cause. Work is counted in steps that follow from the input, not in time, so
// that slow and fast machines refuse the same frames. The cost of a frame is known only afterwards. The allowance may
// then be negative, and no work starts until it is positive again. It has no lock and no clock.
//
// It is asked for every packet, which is why it is no Limiter: that costs several times as much (BenchmarkAllow).
type Allowance struct {
	rate, most float64 // steps per second, and steps that can be saved up
	Left       float64 // steps that may be done now; negative if the last work took more
	filled     time.Duration
}

// NewAllowance returns an allowance of rate steps per second, of which most can be saved up.
func NewAllowance(rate, most float64) Allowance { return Allowance{rate: rate, most: most, Left: most} }

// Open reports whether work may start.
func (a *Allowance) Open(now time.Duration) bool {
	a.Left = min(a.most, a.Left+a.rate*max(0, now-a.filled).Seconds())
	a.filled = max(a.filled, now)
	return a.Left > 0
}

// Low reports whether less than half of the maximum is left.
func (a *Allowance) Low(now time.Duration) bool { return !a.Open(now) || a.Left < a.most/2 }

// Spend subtracts the steps that were done.
func (a *Allowance) Spend(steps int) { a.Left -= float64(steps) }
