package ratelimit

import (
	"math"
	"time"

	"golang.org/x/time/rate"
)

// Rate is a limit. The zero value is no limit.
type Rate struct {
	PerSecond float64
	Burst     int // So many events may come at once after a pause.
}

// PerSecond returns the rate of n events a second, which may be saved up for a while. With n = 0 there is no limit.
func PerSecond(n int, saved time.Duration) Rate {
	return Rate{float64(n), int(min(max(1, float64(n)*saved.Seconds()), math.MaxInt32))}
}

// Per returns the rate of n events at once, and n more in each period.
func Per(n int, period time.Duration) Rate { return Rate{float64(n) / period.Seconds(), n} }

// At converts the reading of a clock that counts from any fixed moment.
func At(d time.Duration) time.Time { return time.Unix(0, int64(d)) }

// Limiter limits one kind of events. A nil Limiter allows everything.
type Limiter rate.Limiter

// New returns a limiter that has its whole burst, or nil if r is no limit.
func New(r Rate) *Limiter {
	if r.PerSecond <= 0 {
		return nil
	}
	return (*Limiter)(rate.NewLimiter(rate.Limit(r.PerSecond), max(r.Burst, 1)))
}

func (l *Limiter) bucket() *rate.Limiter { return (*rate.Limiter)(l) }

// Allow counts n events if they may happen now, and reports whether they may.
func (l *Limiter) Allow(n int, now time.Time) bool { return l == nil || l.bucket().AllowN(now, n) }

// Take counts n events, even more than a burst, and returns how long they have to wait.
func (l *Limiter) Take(n int, now time.Time) (wait time.Duration) {
	for l != nil && n > 0 {
		part := min(n, l.bucket().Burst())
		wait, n = l.bucket().ReserveN(now, part).DelayFrom(now), n-part
	}
	return wait
}

// Delay returns what Take would return, and counts nothing.
func (l *Limiter) Delay(n int, now time.Time) time.Duration {
	if l == nil {
		return 0
	}
	lacking := max(0, float64(n)-l.bucket().TokensAt(now))
	return time.Duration(lacking / float64(l.bucket().Limit()) * float64(time.Second))
}

// used returns how much of the burst is missing.
func (l *Limiter) used(now time.Time) float64 {
	return float64(l.bucket().Burst()) - l.bucket().TokensAt(now)
}
