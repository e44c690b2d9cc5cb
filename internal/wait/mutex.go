package wait

import "context"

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
