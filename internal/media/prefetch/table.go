package prefetch

import (
	"slices"
	"sync/atomic"
)

// tableKeys is the number of keys in a Table. A client with a microphone, a camera and a screen has seven streams, and its reports.
const tableKeys = 8

// Table has a List for each of a few keys. The zero value is empty. It is safe for concurrent use, but of two concurrent calls of
// Set one may have no effect.
type Table struct{ entries atomic.Pointer[entries] }

// entries is the immutable content of a Table, the newest first.
type entries struct {
	keys  [tableKeys]uint32
	lists [tableKeys]List
}

// Fetch begins to load the memory that Get reads.
func (t *Table) Fetch() { Of(t.entries.Load()).Fetch() }

// Get returns the list of a key, or nil. It must not be modified.
func (t *Table) Get(key uint32) List {
	if e := t.entries.Load(); e != nil {
		if i := slices.Index(e.keys[:], key); i >= 0 {
			return e.lists[i]
		}
	}
	return nil
}

// Set stores a copy of l. A full table forgets the key that was set longest ago. Set allocates only if the list has changed.
func (t *Table) Set(key uint32, l List) {
	if slices.Equal(t.Get(key), l) {
		return
	}
	fresh := new(entries)
	fresh.keys[0], fresh.lists[0] = key, append(make(List, 0, len(l)), l...)
	if old := t.entries.Load(); old != nil {
		n := 1
		for i, k := range old.keys {
			if k != key && old.lists[i] != nil && n < tableKeys {
				fresh.keys[n], fresh.lists[n] = k, old.lists[i]
				n++
			}
		}
	}
	t.entries.Store(fresh)
}
