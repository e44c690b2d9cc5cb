package udpbatch

import (
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// An earlier expiry does not end a later pause, and a pause without the system's timer still works.
func TestPauseIsNeverShort(t *testing.T) {
	p := NewPause()
	for range 2 {
		for _, d := range []time.Duration{-1, 0, 1, 300 * time.Microsecond, 5 * time.Millisecond, 1, 2 * time.Millisecond} {
			began := time.Now()
			p.Sleep(d)
			require.GreaterOrEqual(t, time.Since(began), d)
		}
		p.Close()
	}
}

func TestPauseDoesNotAllocate(t *testing.T) {
	p := NewPause()
	defer p.Close()
	require.Zero(t, testing.AllocsPerRun(20, func() { p.Sleep(time.Microsecond) }))
}

// BenchmarkPause reports how long pauses of 1.5 ms take while garbage is collected, next to those of Go's timers. With GOMAXPROCS=1
// every processor marks, as with a node's heap; a list gives work to only one.
func BenchmarkPause(b *testing.B) {
	p := NewPause()
	defer p.Close()
	type node struct{ next *node }
	var heap *node
	for range 4 << 20 {
		heap = &node{heap}
	}
	done := make(chan struct{})
	defer close(done)
	go func() {
		for {
			select {
			case <-done:
				return
			default:
				runtime.GC()
			}
		}
	}()
	b.Run("system", func(b *testing.B) {
		for b.Loop() {
			p.Sleep(1500 * time.Microsecond)
		}
	})
	b.Run("go", func(b *testing.B) {
		for b.Loop() {
			time.Sleep(1500 * time.Microsecond)
		}
	})
	runtime.KeepAlive(heap)
}
