package revocation

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// In the table the list is divided into shards by the first bits of the keys. A shard is a sequence of records, sorted by key. With Max revocations
// it has about 47 kB.
const (
	shards      = 512
	shardPrefix = "revoked/"
)

// Table is a key-value store in Raft, of which every node has a copy. Other users have other keys.
type Table interface {
	// Update atomically replaces a value by the result of change, which may be called repeatedly. It returns nil when the result is committed.
	Update(ctx context.Context, key string, change func(value string) (string, error)) error
	// Read passes on this node's copy. caughtUp means that it has all that was committed before the node started. changed is closed when either changes.
	Read(each func(key, value string)) (caughtUp bool, changed <-chan struct{})
}

func (k key) shard() string {
	return shardPrefix + strconv.Itoa(int(binary.LittleEndian.Uint16(k[:]))%shards)
}

// commit adds revocations of one shard to the table, and drops those there that a floor replaces.
func (s *Store) commit(ctx context.Context, news []record) error {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	err := s.deps.Table.Update(ctx, news[0].key.shard(), func(value string) (string, error) {
		list, err := parseRecords([]byte(value))
		s.mu.RLock()
		list = slices.DeleteFunc(append(list, news...), func(r record) bool {
			_, tableLacksFloor := s.uncommitted[floorKey(r.key.project())]
			return !tableLacksFloor && s.coveredLocked(r)
		})
		s.mu.RUnlock()
		slices.SortFunc(list, func(a, b record) int {
			return cmp.Or(bytes.Compare(a.key[:], b.key[:]), cmp.Compare(b.before, a.before))
		})
		return string(appendRecords(nil, slices.CompactFunc(list, func(a, b record) bool { return a.key == b.key }))), err
	})
	if err == nil {
		s.noteCommitted(news)
	}
	return err
}

// commitRest commits the revocations that the table lacks: those that were made without a quorum or by an earlier release, or restored from a backup.
func (s *Store) commitRest(ctx context.Context) {
	var rest []record
	s.mu.RLock()
	for k, before := range s.uncommitted {
		rest = append(rest, record{k, before})
	}
	s.mu.RUnlock()
	if err := s.commitAll(ctx, rest); err != nil {
		s.log.Debug("revocations not committed", "err", err)
	}
}

// commitAll commits records of any shards. Floors go first, because they make room.
func (s *Store) commitAll(ctx context.Context, list []record) error {
	for _, floors := range []bool{true, false} {
		byShard := map[string][]record{}
		for _, r := range list {
			if r.key.isFloor() == floors {
				byShard[r.key.shard()] = append(byShard[r.key.shard()], r)
			}
		}
		for _, news := range byShard {
			if err := s.commit(ctx, news); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *Store) noteCommitted(list []record) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range list {
		if s.uncommitted[r.key] <= r.before {
			delete(s.uncommitted, r.key)
		}
	}
}

// follow adds the table's revocations to the list until ctx ends. It calls caughtUp whenever the list has those of a table that has caught up.
func (s *Store) follow(ctx context.Context, caughtUp func()) {
	for seen, wasCurrent := map[string]string{}, false; ; {
		var list []record
		current, changed := s.deps.Table.Read(func(key, value string) {
			if !strings.HasPrefix(key, shardPrefix) {
				return
			}
			if seen[key] != value {
				shard, _ := parseRecords([]byte(value)) // commit reports a damaged one
				list = append(list, shard...)
			}
			seen[key] = value // An equal string that shares its memory makes the next comparison cheap.
		})
		if len(list) > 0 {
			if err := s.add(list); err != nil {
				s.log.Error("revocations of other nodes not taken", "err", err)
			}
			s.noteCommitted(list)
		}
		if current {
			caughtUp()
		} else if wasCurrent { // The node changes to another Raft group, which may lack any of them.
			s.mu.Lock()
			s.uncommitted = maps.Clone(s.before)
			s.mu.Unlock()
		}
		wasCurrent = current
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}
