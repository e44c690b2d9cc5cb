package transport

import (
	"maps"
	"sync"
	"sync/atomic"

	"github.com/meridian-sfu/meridian/internal/media/prefetch"
)

// tableShards is the number of parts of a table. A change copies one part: two or three entries with 10,000 clients.
const tableShards = 4096

// tableKey is a key of a table.
type tableKey interface {
	comparable
	hash() uint16
}

// table is a map that is read without a lock, because every packet looks into it. A key that is missing has the zero value. The
// zero table is empty, and safe for concurrent use.
type table[K tableKey, V comparable] struct {
	mu     sync.Mutex                               // serializes changes
	shards [tableShards]atomic.Pointer[shard[K, V]] // replaced, never modified; nil without entries
}

// shard is a part of a table. With up to a few thousand clients most have a single entry. It is kept outside the map, where a look-up
// would wait for memory three more times.
type shard[K tableKey, V comparable] struct {
	key    K
	value  V
	others map[K]V
}

func (t *table[K, V]) shardOf(k K) *atomic.Pointer[shard[K, V]] {
	return &t.shards[k.hash()%tableShards]
}

// prefetchPlace loads what prefetch reads.
func (t *table[K, V]) prefetchPlace(k K) { prefetch.Of(t.shardOf(k)).Fetch() }

// prefetch loads what get reads first.
func (t *table[K, V]) prefetch(k K) { prefetch.Of(t.shardOf(k).Load()).Fetch() }

func (t *table[K, V]) get(k K) (v V) {
	switch s := t.shardOf(k).Load(); {
	case s == nil:
		return v
	case s.key == k:
		return s.value
	default:
		return s.others[k]
	}
}

func (t *table[K, V]) set(k K, v V) { t.update(k, func(V) V { return v }) }

// update replaces the value of a key by what change makes of it. No other change happens meanwhile.
func (t *table[K, V]) update(k K, change func(V) V) {
	t.mu.Lock()
	defer t.mu.Unlock()
	old := t.get(k)
	v := change(old)
	if v == old {
		return
	}
	fresh := map[K]V{}
	if s := t.shardOf(k).Load(); s != nil {
		maps.Copy(fresh, s.others)
		fresh[s.key] = s.value
	}
	var none V
	if v == none {
		delete(fresh, k)
	} else {
		fresh[k] = v
	}
	t.shardOf(k).Store(newShard(fresh))
}

// newShard returns a shard that owns the entries, or nil if there are none.
func newShard[K tableKey, V comparable](entries map[K]V) *shard[K, V] {
	for k, v := range entries {
		if delete(entries, k); len(entries) == 0 {
			entries = nil
		}
		return &shard[K, V]{k, v, entries}
	}
	return nil
}
