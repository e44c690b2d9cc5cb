package writebehind

import (
	"container/list"
	"iter"
)

// Skip is the weight of a row that Take passes over.
const Skip = -1

// Config bounds a queue. A limit of 0 is none.
type Config[V any] struct {
	Limit int         // on the sum of the sizes
	Size  func(V) int // positive; nil for 1

	// Tenant makes a full queue evict the oldest row of the tenant that takes the most. If it is nil, the queue refuses the row that does not fit.
	// The rows of one key have the same tenant.
	Tenant func(V) string
	// Overflow is called with each row that is evicted or refused. It may be nil, and must not change the queue.
	Overflow func(V)

	BatchRows   int
	BatchWeight int // a batch ends with the row that reaches it
}

// Queue has the rows that wait to be written, oldest first. It is not safe for concurrent use.
type Queue[K comparable, V any] struct {
	cfg     Config[V]
	order   list.List // of *Row[K, V]
	index   map[K]*list.Element
	size    int
	tenants map[string]int // their shares of size, without zeros
	version uint64
}

// Row is a value as one Put has left it.
type Row[K comparable, V any] struct {
	Key   K
	Value V

	size    int
	version uint64
}

// NewQueue returns an empty queue.
func NewQueue[K comparable, V any](cfg Config[V]) *Queue[K, V] {
	return &Queue[K, V]{cfg: cfg, index: map[K]*list.Element{}, tenants: map[string]int{}}
}

// Put appends a row, or replaces that of its key in place.
func (q *Queue[K, V]) Put(key K, value V) {
	r := &Row[K, V]{Key: key, Value: value, size: 1, version: q.version + 1}
	if q.cfg.Size != nil {
		r.size = q.cfg.Size(value)
	}
	e, growth := q.index[key], r.size
	if e != nil {
		growth -= q.row(e).size
	}
	if q.cfg.Tenant == nil && q.exceeds(q.size+growth) {
		q.overflow(value)
		return
	}
	if q.version = r.version; e != nil {
		e.Value = r
	} else {
		q.index[key] = q.order.PushBack(r)
	}
	for q.grow(value, growth); q.exceeds(q.size); {
		q.evict()
	}
}

// Get returns the value that waits under a key.
func (q *Queue[K, V]) Get(key K) (value V, ok bool) {
	if e := q.index[key]; e != nil {
		return q.row(e).Value, true
	}
	return value, false
}

// All returns the rows, oldest first. The loop may delete the row that it is at.
func (q *Queue[K, V]) All() iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		for e := q.order.Front(); e != nil; {
			r := q.row(e)
			if e = e.Next(); !yield(r.Key, r.Value) {
				return
			}
		}
	}
}

// Take returns a batch of the oldest rows, which stay until Ack, and reports whether it has ended before the last row. weigh returns the weight of a
// row, or Skip, and may delete a row that it skips. It may be nil.
func (q *Queue[K, V]) Take(weigh func(K, V) int) (batch []Row[K, V], more bool) {
	reaches := func(n, limit int) bool { return limit > 0 && n >= limit }
	e, sum := q.order.Front(), 0
	for e != nil && !reaches(len(batch), q.cfg.BatchRows) && !reaches(sum, q.cfg.BatchWeight) {
		r, weight := q.row(e), 0
		if e = e.Next(); weigh != nil {
			weight = weigh(r.Key, r.Value)
		}
		if weight != Skip {
			batch, sum = append(batch, *r), sum+weight
		}
	}
	return batch, e != nil
}

// Ack removes rows that are written. One that was replaced since Take goes to the end instead, so that it cannot starve the others.
func (q *Queue[K, V]) Ack(written ...Row[K, V]) {
	for _, r := range written {
		switch e := q.index[r.Key]; {
		case e == nil:
		case q.row(e).version == r.version:
			q.Delete(r.Key)
		default:
			q.order.MoveToBack(e)
		}
	}
}

// Delete removes a row, and reports whether it was there. A write may still have it: see Writer.Pause.
func (q *Queue[K, V]) Delete(key K) bool {
	e := q.index[key]
	if e != nil {
		q.grow(q.row(e).Value, -q.row(e).size)
		q.order.Remove(e)
		delete(q.index, key)
	}
	return e != nil
}

// DeleteFunc deletes the rows whose keys match, and returns their number.
func (q *Queue[K, V]) DeleteFunc(matches func(K) bool) (n int) {
	for key := range q.All() {
		if matches(key) && q.Delete(key) {
			n++
		}
	}
	return n
}

// Size returns the sum of the rows' sizes.
func (q *Queue[K, V]) Size() int { return q.size }

// Version grows with each row that Put accepts.
func (q *Queue[K, V]) Version() uint64 { return q.version }

// Values returns the values of a batch.
func Values[K comparable, V any](batch []Row[K, V]) (values []V) {
	for _, r := range batch {
		values = append(values, r.Value)
	}
	return values
}

func (*Queue[K, V]) row(e *list.Element) *Row[K, V] { return e.Value.(*Row[K, V]) }

func (q *Queue[K, V]) exceeds(size int) bool { return q.cfg.Limit > 0 && size > q.cfg.Limit }

func (q *Queue[K, V]) grow(value V, by int) {
	if q.size += by; q.cfg.Tenant == nil {
		return
	}
	tenant := q.cfg.Tenant(value)
	if q.tenants[tenant] += by; q.tenants[tenant] == 0 {
		delete(q.tenants, tenant)
	}
}

func (q *Queue[K, V]) evict() {
	largest := 0
	for _, size := range q.tenants {
		largest = max(largest, size)
	}
	for key, value := range q.All() {
		if q.tenants[q.cfg.Tenant(value)] == largest {
			q.Delete(key)
			q.overflow(value)
			return
		}
	}
}

func (q *Queue[K, V]) overflow(value V) {
	if q.cfg.Overflow != nil {
		q.cfg.Overflow(value)
	}
}
