package ratelimit

import (
	"cmp"
	"slices"
	"sync"
	"time"
)

// firstSweep is the number of keys at which recovered ones are first removed.
const firstSweep = 64

// Keyed has a Limiter for each key. It forgets keys that have their whole burst again. When it is full it also forgets the half that has used least,
// so a flood of new keys locks nobody out. It frees a key only if half of the table has used as much as that key.
type Keyed[K comparable] struct {
	rate Rate
	most int

	mu       sync.Mutex
	limiters map[K]*Limiter // guarded by mu
	sweepAt  int            // guarded by mu; the number of keys at which the next sweep is due
}

// NewKeyed returns limiters for at most so many keys.
func NewKeyed[K comparable](r Rate, most int) *Keyed[K] {
	return &Keyed[K]{rate: r, most: most, limiters: map[K]*Limiter{}, sweepAt: min(firstSweep, most)}
}

// Allow is Limiter.Allow for a key.
func (k *Keyed[K]) Allow(key K, n int, now time.Time) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.limiterLocked(key, now).Allow(n, now)
}

// Take is Limiter.Take for a key.
func (k *Keyed[K]) Take(key K, n int, now time.Time) time.Duration {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.limiterLocked(key, now).Take(n, now)
}

// Delay is Limiter.Delay for a key.
func (k *Keyed[K]) Delay(key K, n int, now time.Time) time.Duration {
	k.mu.Lock()
	defer k.mu.Unlock()
	return cmp.Or(k.limiters[key], New(k.rate)).Delay(n, now)
}

// Len returns the number of keys that are remembered.
func (k *Keyed[K]) Len() int {
	k.mu.Lock()
	defer k.mu.Unlock()
	return len(k.limiters)
}

// Sweep forgets the keys that have their whole burst again. That also happens by itself as keys are added.
func (k *Keyed[K]) Sweep(now time.Time) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.sweepLocked(k.most, now)
}

func (k *Keyed[K]) limiterLocked(key K, now time.Time) *Limiter {
	l := k.limiters[key]
	if l != nil || k.rate.PerSecond <= 0 {
		return l
	}
	switch n := len(k.limiters); {
	case n >= k.most:
		k.sweepLocked(k.most/2, now)
	case n >= k.sweepAt:
		k.sweepLocked(k.most, now)
	}
	l = New(k.rate)
	k.limiters[key] = l
	return l
}

// sweepLocked keeps at most so many keys, and none that has recovered.
func (k *Keyed[K]) sweepLocked(keep int, now time.Time) {
	type use struct {
		key  K
		used float64
	}
	var uses []use
	for key, l := range k.limiters {
		if used := l.used(now); used > 0 {
			uses = append(uses, use{key, used})
		} else {
			delete(k.limiters, key)
		}
	}
	if len(uses) > keep {
		slices.SortFunc(uses, func(a, b use) int { return cmp.Compare(b.used, a.used) })
		for _, u := range uses[keep:] {
			delete(k.limiters, u.key)
		}
	}
	k.sweepAt = max(2*len(k.limiters), firstSweep)
}
