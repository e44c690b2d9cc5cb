package hls

import (
	"container/list"
	"context"
	"errors"
	"sync"
	"time"
)

const (
	loadTimeout = 10 * time.Second
	maxLoads    = 256  // of one Cache at once
	entryBytes  = 1024 // what an entry counts beside its value, so that failures are bounded too
)

// ErrBusy reports that a Cache loads as many values as it may.
var ErrBusy = errors.New("too many files are being fetched")

// Loaded is the outcome of a load.
type Loaded[V any] struct {
	Value V
	Err   error
	Bytes int
	Keep  time.Duration // for which it answers requests
	// Spare is for how long after that Value stands in for loads whose outcome is Passing.
	Spare   time.Duration
	Passing bool // Err may soon be over
}

// Cache keeps values briefly, and loads each once however many ask for it. When it is full it drops the oldest. It is safe for concurrent use.
type Cache[K comparable, V any] struct {
	most int

	mu      sync.Mutex
	entries map[K]*entry[K, V] // guarded by mu
	order   list.List          // guarded by mu; of the entries that are loaded, the oldest first
	bytes   int                // guarded by mu
	loads   int                // guarded by mu
}

type entry[K comparable, V any] struct {
	key  K
	done chan struct{} // closed after the fields below are set
	Loaded[V]
	fresh, spare time.Time
	element      *list.Element // nil while it is loaded
}

// NewCache returns a cache of at most so many bytes.
func NewCache[K comparable, V any](bytes int) *Cache[K, V] {
	return &Cache[K, V]{most: bytes, entries: map[K]*entry[K, V]{}}
}

// Get returns the value of a key. A load gets the value that it replaces, if that is still kept. It outlasts the caller that began it, because
// others may wait for it.
func (c *Cache[K, V]) Get(ctx context.Context, key K, load func(ctx context.Context, former V) Loaded[V]) (value V, _ error) {
	c.mu.Lock()
	e := c.entries[key]
	if e == nil || e.element != nil && !time.Now().Before(e.fresh) {
		if c.loads == maxLoads {
			c.mu.Unlock()
			return value, ErrBusy
		}
		former := new(entry[K, V])
		if e != nil {
			former = e
			c.dropLocked(e)
		}
		e = &entry[K, V]{key: key, done: make(chan struct{})}
		c.entries[key] = e
		c.loads++
		go func() { // ends by its timeout
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), loadTimeout)
			defer cancel()
			c.settle(e, former, load(ctx, former.Value))
		}()
	}
	c.mu.Unlock()
	select {
	case <-e.done:
		return e.Value, e.Err
	case <-ctx.Done():
		return value, ctx.Err()
	}
}

func (c *Cache[K, V]) settle(e, former *entry[K, V], l Loaded[V]) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	e.Loaded, e.fresh, e.spare = l, now.Add(l.Keep), now.Add(l.Keep+l.Spare)
	if l.Passing && former.Err == nil && now.Before(former.spare) {
		e.Loaded, e.spare = former.Loaded, former.spare
	}
	e.element = c.order.PushBack(e)
	c.bytes, c.loads = c.bytes+e.Bytes+entryBytes, c.loads-1
	close(e.done)
	c.sweepLocked(now)
}

// Sweep frees the values that are no longer of use.
func (c *Cache[K, V]) Sweep() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sweepLocked(time.Now())
}

func (c *Cache[K, V]) sweepLocked(now time.Time) {
	for c.order.Len() > 0 {
		oldest := c.order.Front().Value.(*entry[K, V])
		if c.bytes <= c.most && now.Before(oldest.spare) {
			return
		}
		c.dropLocked(oldest)
	}
}

func (c *Cache[K, V]) dropLocked(e *entry[K, V]) {
	c.order.Remove(e.element)
	c.bytes -= e.Bytes + entryBytes
	delete(c.entries, e.key)
}
