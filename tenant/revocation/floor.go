package revocation

import (
	"bytes"
	"time"
)

// This file makes room in a full list without forgetting anything. A project's floor is one record that revokes all its
// tokens from before a time, and so replaces its records up to that time.

// The age from which records give way to a floor.
const (
	ownAge     = 30 * 24 * time.Hour  // those of the project that needs a place
	foreignAge = 366 * 24 * time.Hour // those of the others, which may have been deleted
)

// floorPrefix and a project's tag are the key of its floor.
const floorPrefix = "\x00floor\x00\x00\x00\x00"

func floorKey(t tag) (k key) {
	copy(k[copy(k[:], floorPrefix):], t[:])
	return k
}

func (k key) isFloor() bool { return bytes.HasPrefix(k[:], []byte(floorPrefix)) }

// coveredLocked reports whether a floor replaces a record.
func (s *Store) coveredLocked(r record) bool {
	floor, ok := s.before[floorKey(r.key.project())]
	return ok && !r.key.isFloor() && r.time() <= floor
}

// floorsFor returns the floors that make room for a project.
func (s *Store) floorsFor(own tag, now time.Time) (floors []record) {
	latest := map[tag]int64{}
	s.mu.RLock()
	defer s.mu.RUnlock()
	for k, before := range s.before {
		t, at, age := k.project(), record{k, before}.time(), foreignAge
		if t == own {
			age = ownAge
		}
		if !k.isFloor() && at < now.Add(-age).Unix() {
			latest[t] = max(latest[t], at)
		}
	}
	for t, at := range latest {
		floors = append(floors, record{floorKey(t), at})
	}
	return floors
}

// dropCoveredLocked removes the records that floors replace.
func (s *Store) dropCoveredLocked() {
	for k, before := range s.before {
		if r := (record{k, before}); s.coveredLocked(r) {
			delete(s.before, k)
			delete(s.uncommitted, k)
			s.count(k, -1)
			s.digests[k[0]] -= r.digest()
		}
	}
}
