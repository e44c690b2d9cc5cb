package rtpstream

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// A ring keeps the order while it grows and wraps, and panics where it would lose an element.
func TestRing(t *testing.T) {
	const most = 3*ringBegins + 1
	r := NewRing[int](most)
	next, oldest := 0, 0
	for range ringBegins / 2 { // the oldest element is in the middle when the ring grows
		r.Push(next)
		next++
		require.Equal(t, oldest, r.Pop())
		oldest++
	}
	for ; !r.Full(); next++ {
		r.Push(next)
	}
	require.Equal(t, most, r.Len())
	require.Panics(t, func() { r.Push(0) })
	for range 2 * most {
		require.Equal(t, oldest, *r.Peek())
		require.Equal(t, oldest, r.Pop())
		r.Push(next)
		oldest, next = oldest+1, next+1
	}
	require.Panics(t, func() { NewRing[int](0) })
}

// After a burst a ring uses its first memory again. Further bursts keep their order, allocate nothing and leave nothing behind.
func TestRingAfterABurst(t *testing.T) {
	r := NewRing[*int](8 * ringBegins)
	values := make([]int, 5*ringBegins)
	inOrder := true
	burst := func(n int) {
		for i := range n {
			r.Push(&values[i])
		}
		for i := range n {
			inOrder = r.Pop() == &values[i] && inOrder
		}
	}
	burst(len(values))
	require.Zero(t, testing.AllocsPerRun(3, func() {
		burst(3)
		burst(ringBegins + 1)
		burst(len(values))
	}))
	require.True(t, inOrder)
	require.Equal(t, make([]*int, len(r.large)), r.large)
	require.Equal(t, make([]*int, ringBegins), r.small)
	r.Push(&values[0])
	require.Same(t, &r.small[0], r.Peek())
}
