package rtpstream

import "sync"

// Queue is the only queue type between goroutines: a Ring with a wake channel of capacity 1. When it is full, the oldest element is
// evicted; the caller counts and releases it. It is safe for concurrent use.
type Queue[T any] struct {
	mu     sync.Mutex
	ring   Ring[T] // guarded by mu
	closed bool    // guarded by mu
	wake   chan struct{}
}

// Init initializes an empty queue for at most capacity elements. A capacity below 1 is a programming error and panics.
func (q *Queue[T]) Init(capacity int) {
	q.ring, q.wake = NewRing[T](capacity), make(chan struct{}, 1)
}

// NewQueue returns an initialized queue.
func NewQueue[T any](capacity int) *Queue[T] {
	q := new(Queue[T])
	q.Init(capacity)
	return q
}

// Push appends v. If the queue was full, it returns the oldest element and evicted = true. After Close it returns v itself as
// evicted.
func (q *Queue[T]) Push(v T) (old T, evicted bool) {
	old, evicted, n := q.Put(v)
	if n == 1 && !evicted {
		q.signal()
	}
	return old, evicted
}

// Put is Push without signalling Wake, for readers that are woken in another way. n is the new length, or 0 after Close.
func (q *Queue[T]) Put(v T) (old T, evicted bool, n int) {
	q.mu.Lock()
	if q.closed {
		q.mu.Unlock()
		return v, true, 0
	}
	if q.ring.Full() {
		old, evicted = q.ring.Pop(), true
	}
	q.ring.Push(v)
	n = q.ring.Len()
	q.mu.Unlock()
	return old, evicted, n
}

func (q *Queue[T]) signal() {
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

// Take removes the oldest elements, at most the given number, and appends them to out.
func (q *Queue[T]) Take(out []T, most int) []T {
	q.mu.Lock()
	for n := min(q.ring.Len(), most); n > 0; n-- {
		out = append(out, q.ring.Pop())
	}
	q.mu.Unlock()
	return out
}

// Peek appends the oldest elements to out, at most the given number, and leaves them in the queue.
func (q *Queue[T]) Peek(out []T, most int) []T {
	q.mu.Lock()
	for i := range min(q.ring.Len(), most) {
		out = append(out, q.ring.slots[q.ring.at(i)])
	}
	q.mu.Unlock()
	return out
}

// Pop removes the oldest element.
func (q *Queue[T]) Pop() (v T, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.ring.Len() == 0 {
		return v, false
	}
	return q.ring.Pop(), true
}

// Wake is signalled after a Push into an empty queue and after Close. Readers must empty the queue before they wait.
func (q *Queue[T]) Wake() <-chan struct{} { return q.wake }

// Len returns the number of queued elements.
func (q *Queue[T]) Len() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.ring.Len()
}

// Closed reports whether Close was called. Elements pushed before it can still be popped.
func (q *Queue[T]) Closed() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.closed
}

// Close rejects further pushes and wakes the reader. It is idempotent.
func (q *Queue[T]) Close() {
	q.mu.Lock()
	q.closed = true
	q.mu.Unlock()
	q.signal()
}
