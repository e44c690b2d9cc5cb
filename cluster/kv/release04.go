package kv

import (
	"cmp"
	"context"
	"errors"
	"slices"
)

// This file keeps a mesh's table in the format of release 0.4 until it is upgraded. That has at most maxRecords04
// records, and deletes none. So some spaces pack their records into a fixed number of shards (release04_shards.go).

const maxRecords04 = 4096

// put04 is the put of release 0.4, to the letter: voters of both releases execute it.
func (t *Table) put04(r Record) (changed bool, _ error) {
	switch current := t.Get(r.Key); {
	case current == r:
		return false, nil
	case current.Version >= r.Version:
		return false, ErrStale
	case current.Version == 0 && t.Len() >= maxRecords04:
		return false, ErrFull
	}
	t.set(r.Key, r)
	return true, nil
}

// unpacked returns the records that a table of release 0.4 stands for.
func (t *Table) unpacked() (out Table) {
	for shard := range t.All("") {
		for _, r := range unpack(shard) {
			out.set(r.Key, r)
		}
	}
	return out
}

// upgrade converts the table at an index of the log. Voters of all later releases must get the same result.
func (t *Table) upgrade(index uint64) (changed bool) {
	if t.Upgraded {
		return false
	}
	next := t.unpacked()
	numberTombstones(t, &next, index)
	next.Upgraded = true
	*t = next
	return true
}

// apply04Locked takes a record that the group has stored.
func (s *Store) apply04Locked(shard Record) {
	gone := map[string]bool{}
	for _, r := range unpack(s.packed.set(shard.Key, shard)) {
		gone[r.Key] = true
	}
	for _, r := range unpack(shard) {
		if delete(gone, r.Key); s.records.Get(r.Key) != r {
			s.setLocked(&s.records, r.Key, r)
		}
	}
	for key := range gone {
		s.setLocked(&s.records, key, Record{})
	}
}

// Shard04 returns the record of release 0.4 that has, or would have, a key of a space with shards. ok is false once
// the store is upgraded.
func (s *Store) Shard04(key string) (shard Record, ok bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	name := packings[SpaceOf(key)].shard(key)
	shard = s.packed.Get(name)
	shard.Key = name
	return shard, !s.records.Upgraded
}

// commit04 is commitSome for a table that is not upgraded.
func (s *Store) commit04(ctx context.Context, changes []Change) (int, error) {
	p, packs := packings[SpaceOf(changes[0].Key)]
	if c := changes[0]; !packs {
		return 1, s.raft.Commit(ctx, Command{Put04: Record{c.Key, cmp.Or(c.Version, c.Expect+1), c.Data}})
	}
	name, n := p.shard(changes[0].Key), 0
	for i, c := range changes {
		if p.shard(c.Key) == name {
			changes[i], changes[n] = changes[n], c
			n++
		}
	}
	release, err := s.turns.Take(ctx, "shard "+name, 1, 1)
	if err != nil {
		return 0, err
	}
	defer release()
	for {
		shard, ok := s.Shard04(changes[0].Key)
		if !ok {
			return 0, ErrInvalid
		}
		records, stale := resolveAll(unpack(shard), changes[:n])
		if len(records) == 0 {
			return n, stale
		}
		data, err := p.pack(shard.Data, records)
		if err == nil && len(data) > MaxValueBytes {
			err = ErrFull
		}
		if err == nil {
			err = s.raft.Commit(ctx, Command{Put04: Record{name, shard.Version + 1, data}})
		}
		if !errors.Is(err, ErrStale) {
			return n, cmp.Or(err, stale)
		}
	}
}

// resolveAll returns the records that changes alter in a list. A deleted one has only its key.
func resolveAll(list []Record, changes []Change) (altered []Record, stale error) {
	for _, c := range changes {
		var current Record
		if at := slices.IndexFunc(list, func(r Record) bool { return r.Key == c.Key }); at >= 0 {
			current = list[at]
		}
		next, err := c.resolve(current, 0)
		if stale = cmp.Or(stale, err); next != current {
			next.Key = c.Key
			altered = append(altered, next)
		}
	}
	return altered, stale
}
