package revocation

import (
	"bytes"
	"context"
	"fmt"
	"time"

	"github.com/meridian-sfu/meridian/cluster/kv"
)

// This file makes room in a full list without forgetting anything. A project's floor is one record that revokes all its
// tokens from before a time, and so replaces its records up to that time.

// The age from which records give way to a floor.
const (
	ownAge     = 30 * 24 * time.Hour  // those of the project that needs a place
	foreignAge = 366 * 24 * time.Hour // those of the others, which may have been deleted
)

// maxDropped limits the records that one request deletes. The others go when room is needed again.
const maxDropped = 32768

// floorPrefix and a project's tag are the key of its floor.
const floorPrefix = "\x00floor\x00\x00\x00\x00"

func floorKey(t tag) (k key) {
	copy(k[copy(k[:], floorPrefix):], t[:])
	return k
}

func (k key) isFloor() bool { return bytes.HasPrefix(k[:], []byte(floorPrefix)) }

// covered reports whether a floor replaces a record.
func (s *Store) covered(r record) bool {
	floor := s.before(floorKey(r.key.project()))
	return floor != 0 && !r.key.isFloor() && r.time() <= floor
}

// makeRoom commits floors for records of one project, and returns them. Errors: ErrFull, ErrNotCommitted.
func (s *Store) makeRoom(ctx context.Context, news []record) ([]record, error) {
	s.makingRoom.Lock()
	defer s.makingRoom.Unlock()
	if s.checkRoom(news) == nil {
		return nil, nil
	}
	floors, old := s.floorsFor(news[0].key.project(), time.Now())
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	if err := s.commit(ctx, floors); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNotCommitted, err)
	}
	_ = s.deps.Store.Delete(ctx, old...) // A part of them may be enough.
	return floors, s.checkRoom(news)
}

// floorsFor returns the floors that make room for a project, and some of the records that they replace.
func (s *Store) floorsFor(own tag, now time.Time) (floors []record, old []kv.Record) {
	latest := map[tag]int64{}
	for stored := range s.deps.Store.All(keyPrefix) {
		r := recordOf(stored)
		t, at, age := r.key.project(), r.time(), foreignAge
		if t == own {
			age = ownAge
		}
		if !r.key.isFloor() && at < now.Add(-age).Unix() {
			if latest[t] = max(latest[t], at); len(old) < maxDropped {
				old = append(old, stored)
			}
		}
	}
	for t, at := range latest {
		floors = append(floors, record{floorKey(t), at})
	}
	return floors, old
}
