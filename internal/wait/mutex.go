package wait

import (
	"context"
	"math"

	"golang.org/x/sync/semaphore"
)

// Mutex is a lock that may be held across network I/O. Unlike with sync.Mutex, a waiter can give up, and virtual time advances while it waits.
type Mutex struct{ held chan struct{} }

// NewMutex returns an unlocked mutex.
func NewMutex() Mutex { return Mutex{make(chan struct{}, 1)} }

// Lock waits for the lock.
func (m Mutex) Lock() { m.held <- struct{}{} }

// Unlock releases the lock.
func (m Mutex) Unlock() { <-m.held }

// Do runs f under the lock, unless ctx ends first.
func (m Mutex) Do(ctx context.Context, f func() error) error {
	select {
	case m.held <- struct{}{}:
		defer m.Unlock()
		return f()
	case <-ctx.Done():
		return ctx.Err()
	}
}

// RWMutex is a sync.RWMutex whose holders may sleep: virtual time advances while others wait for them.
type RWMutex struct{ shares *semaphore.Weighted }

// NewRWMutex returns an unlocked mutex.
func NewRWMutex() RWMutex { return RWMutex{semaphore.NewWeighted(math.MaxInt64)} }

// Lock waits for the readers that have come before, and holds up later ones.
func (m RWMutex) Lock() { _ = m.shares.Acquire(context.Background(), math.MaxInt64) }

// Unlock undoes Lock.
func (m RWMutex) Unlock() { m.shares.Release(math.MaxInt64) }

// RLock waits for the writers that have come before.
func (m RWMutex) RLock() { _ = m.shares.Acquire(context.Background(), 1) }

// RUnlock undoes RLock.
func (m RWMutex) RUnlock() { m.shares.Release(1) }
