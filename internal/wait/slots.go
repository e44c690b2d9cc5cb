package wait

import (
	"context"
	"sync"

	"golang.org/x/sync/semaphore"
)

// Slots is a weighted semaphore for each key, so that one key cannot take all of something. It keeps nothing for a key
// that is not in use. The zero value is ready, and it is safe for concurrent use.
type Slots[K comparable] struct {
	mu   sync.Mutex
	keys map[K]*slots // guarded by mu
}

type slots struct {
	free  *semaphore.Weighted
	users int // guarded by Slots.mu; with those that wait
}

// Take waits, in the order of arrival, until a weight fits into the capacity of a key. That must be the same in all
// calls for the key. Unless ctx ends first, the caller calls release when it is done.
func (s *Slots[K]) Take(ctx context.Context, key K, weight, capacity int) (release func(), err error) {
	s.mu.Lock()
	if s.keys == nil {
		s.keys = map[K]*slots{}
	}
	k := s.keys[key]
	if k == nil {
		k = &slots{free: semaphore.NewWeighted(int64(capacity))}
		s.keys[key] = k
	}
	k.users++
	s.mu.Unlock()
	leave := func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if k.users--; k.users == 0 {
			delete(s.keys, key)
		}
	}
	n := int64(min(weight, capacity))
	if err := k.free.Acquire(ctx, n); err != nil {
		leave()
		return nil, err
	}
	return func() {
		k.free.Release(n)
		leave()
	}, nil
}
