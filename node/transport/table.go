package transport

import (
	"maps"
	"sync"
	"sync/atomic"
)

// tableShards is the number of parts of a table. A change copies one part: some forty entries with 10,000 clients.
const tableShards = 256

// tableKey is a key of a table.
type tableKey interface {
	comparable
	hash() uint16
}

// table is a map that is read without a lock, because every packet looks into it. A key that is missing has the zero value. The
// zero table is empty, and safe for concurrent use.
type table[K tableKey, V comparable] struct {
	mu     sync.Mutex                           // serializes changes
	shards [tableShards]atomic.Pointer[map[K]V] // replaced, never modified
}

func (t *table[K, V]) get(k K) (v V) {
	if m := t.shards[k.hash()%tableShards].Load(); m != nil {
		v = (*m)[k]
	}
	return v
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
	shard, fresh := &t.shards[k.hash()%tableShards], map[K]V{}
	if m := shard.Load(); m != nil {
		maps.Copy(fresh, *m)
	}
	var none V
	if v == none {
		delete(fresh, k)
	} else {
		fresh[k] = v
	}
	shard.Store(&fresh)
}
