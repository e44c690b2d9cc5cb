package revocation

import (
	"context"
	"sync"
)

// Run counts the revocations and reports new ones, until ctx ends.
func (s *Store) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	for fetching := false; ; s.refresh() {
		if !fetching && s.deps.Store.CaughtUp() {
			fetching = true
			running.Go(func() {
				s.fetchFromPartner(ctx) // It may have some that Raft still lacks, as after a restore.
				close(s.caughtUp)
			})
		}
		select {
		case <-s.watcher.Changed():
		case <-ctx.Done():
			return nil
		}
	}
}

// refresh takes the changes of the key-value store.
func (s *Store) refresh() {
	added := false
	s.mu.Lock()
	for before, after := range s.watcher.Take() {
		added = added || after.Version > before.Version
		if before.Version == 0 {
			s.countLocked(recordOf(after).key, 1)
		} else if after.Version == 0 {
			s.countLocked(recordOf(before).key, -1)
		}
	}
	s.mu.Unlock()
	if added && s.deps.Changed != nil {
		s.deps.Changed()
	}
}

// countLocked notes that a key is added (1) or removed (-1).
func (s *Store) countLocked(k key, change int) {
	s.total += change
	if t, ok := k.tag(); ok {
		if s.tagged[t] += change; s.tagged[t] == 0 {
			delete(s.tagged, t)
		}
	}
}
