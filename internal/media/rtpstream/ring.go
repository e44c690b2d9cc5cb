package rtpstream

// Ring is a bounded queue without a lock. It takes memory for what is in it. Queue is one for several goroutines.
type Ring[T any] struct {
	most  int // elements
	slots []T // grows when it is full, until it holds most
	head  int // index of the oldest
	n     int

	// A ring that has become empty begins again at the start of its first memory, which is then likely to be in the processor's cache.
	small []T // the first memory
	large []T // the largest memory so far
}

// ringBegins is how many elements a ring has memory for at first: most are nearly empty all their life.
const ringBegins = 16

// NewRing returns an empty ring for at most capacity elements. A capacity below 1 panics: it is our own mistake.
func NewRing[T any](capacity int) Ring[T] {
	if capacity < 1 {
		panic("rtpstream: ring without capacity")
	}
	small := make([]T, min(capacity, ringBegins))
	return Ring[T]{most: capacity, slots: small, small: small}
}

// Len returns the number of elements.
func (r *Ring[T]) Len() int { return r.n }

// Full reports whether the ring has no room.
func (r *Ring[T]) Full() bool { return r.n == r.most }

// Push appends v. The ring must not be full.
func (r *Ring[T]) Push(v T) {
	if r.n == len(r.slots) {
		r.grow()
	}
	r.slots[r.at(r.n)] = v
	r.n++
}

func (r *Ring[T]) grow() {
	if r.Full() {
		panic("rtpstream: push to a full ring")
	}
	if len(r.large) <= r.n {
		r.large = make([]T, min(2*r.n, r.most))
	}
	copy(r.large[copy(r.large, r.slots[r.head:]):], r.slots[:r.head])
	clear(r.slots)
	r.slots, r.head = r.large, 0
}

// at is the index of the i-th oldest element; a division would take as long as the rest of Push.
func (r *Ring[T]) at(i int) int {
	if i += r.head; i >= len(r.slots) {
		i -= len(r.slots)
	}
	return i
}

// Peek returns the oldest element in place. The ring must not be empty.
func (r *Ring[T]) Peek() *T { return &r.slots[r.head] }

// Pop takes the oldest element. The ring must not be empty.
func (r *Ring[T]) Pop() T {
	var zero T
	v := r.slots[r.head]
	r.slots[r.head] = zero
	r.head = r.at(1)
	if r.n--; r.n == 0 {
		r.slots, r.head = r.small, 0
	}
	return v
}
