package ratelimit

import (
	"math"
	"sync"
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
type Limiter struct {
	bucket *rate.Limiter

	mu     sync.Mutex // held while events are counted
	latest time.Time  // guarded by mu
}

// New returns a limiter that has its whole burst, or nil if r is no limit.
func New(r Rate) *Limiter {
	if r.PerSecond <= 0 {
		return nil
	}
	return &Limiter{bucket: rate.NewLimiter(rate.Limit(r.PerSecond), max(r.Burst, 1))}
}

// advanceLocked returns the latest time that it was told. Callers read the clock before they get the lock, and a rate.Limiter that is told an earlier
// time earns the tokens since then a second time.
func (l *Limiter) advanceLocked(now time.Time) time.Time {
	if now.After(l.latest) {
		l.latest = now
	}
	return l.latest
}

// Allow counts n events if they may happen now, and reports whether they may.
func (l *Limiter) Allow(n int, now time.Time) bool {
	if l == nil {
		return true
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.bucket.AllowN(l.advanceLocked(now), n)
}

// Take counts n events, even more than a burst, and returns how long they have to wait.
func (l *Limiter) Take(n int, now time.Time) (wait time.Duration) {
	if l == nil {
		return 0
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for now = l.advanceLocked(now); n > 0; n -= l.bucket.Burst() {
		wait = l.bucket.ReserveN(now, min(n, l.bucket.Burst())).DelayFrom(now)
	}
	return wait
}

// Delay returns what Take would return, and counts nothing.
func (l *Limiter) Delay(n int, now time.Time) time.Duration {
	if l == nil {
		return 0
	}
	lacking := max(0, float64(n)-l.bucket.TokensAt(now))
	return time.Duration(lacking / float64(l.bucket.Limit()) * float64(time.Second))
}

// used returns how much of the burst is missing.
func (l *Limiter) used(now time.Time) float64 {
	return float64(l.bucket.Burst()) - l.bucket.TokensAt(now)
}
