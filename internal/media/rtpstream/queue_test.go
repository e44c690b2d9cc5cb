package rtpstream

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestQueue(t *testing.T) {
	q := NewQueue[int](2)
	_, evicted := q.Push(1)
	require.False(t, evicted)
	q.Push(2)
	old, evicted := q.Push(3)
	require.True(t, evicted)
	require.Equal(t, 1, old, "the oldest element is evicted")
	require.Equal(t, 2, q.Len())
	<-q.Wake()
	select {
	case <-q.Wake():
		t.Fatal("several pushes caused more than one signal")
	default:
	}
	v, ok := q.Pop()
	require.True(t, ok)
	require.Equal(t, 2, v)
	q.Close()
	q.Close()
	require.True(t, q.Closed())
	<-q.Wake()
	back, evicted := q.Push(9)
	require.True(t, evicted)
	require.Equal(t, 9, back)
	v, ok = q.Pop()
	require.True(t, ok, "elements pushed before Close can be popped")
	require.Equal(t, 3, v)
	_, ok = q.Pop()
	require.False(t, ok)
	require.Panics(t, func() { NewQueue[int](0) })
}

// Put does not signal Wake.
func TestQueuePutSignalsNobody(t *testing.T) {
	q := NewQueue[int](1)
	_, evicted, n := q.Put(1)
	require.Equal(t, 1, n)
	require.False(t, evicted)
	select {
	case <-q.Wake():
		t.Fatal("signalled")
	default:
	}
	old, evicted, n := q.Put(2)
	require.Equal(t, 1, n)
	require.True(t, evicted)
	require.Equal(t, 1, old)
	require.Equal(t, []int{2}, q.Take(nil, 9))
	q.Close()
	back, evicted, n := q.Put(3)
	require.Zero(t, n)
	require.True(t, evicted)
	require.Equal(t, 3, back)
}

// A queue grows with its contents, keeps the order, and evicts the oldest element only at its capacity.
func TestQueueGrows(t *testing.T) {
	const most = 50
	q := NewQueue[int](most)
	next := 0
	for i := range 10 {
		_, evicted := q.Push(i)
		require.False(t, evicted)
		v, ok := q.Pop()
		require.True(t, ok)
		require.Equal(t, i, v)
	}
	require.Len(t, q.ring.slots, ringBegins)
	for i := range most {
		_, evicted := q.Push(i)
		require.False(t, evicted, i)
	}
	for ; next < 5; next++ {
		old, evicted := q.Push(most + next)
		require.True(t, evicted)
		require.Equal(t, next, old)
	}
	for v, ok := q.Pop(); ok; v, ok = q.Pop() {
		require.Equal(t, next, v)
		next++
	}
	require.Equal(t, most+5, next)
}

// After Take, Wake is signalled for new elements only.
func TestQueueTake(t *testing.T) {
	q := NewQueue[int](3)
	for i := range 3 {
		q.Push(i)
	}
	<-q.Wake()
	require.Equal(t, []int{9, 0, 1}, q.Take([]int{9}, 2))
	q.Push(3)
	require.Empty(t, q.Wake(), "the queue was not empty")
	require.Equal(t, []int{2, 3}, q.Take(nil, 5))
	q.Push(4)
	<-q.Wake()
	require.Equal(t, []int{4}, q.Take(nil, 5))
	require.Empty(t, q.Take(nil, 5))
}
