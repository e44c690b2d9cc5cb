package hls

import (
	"context"
	"io"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestCacheLoadsOnceAndOutlastsAFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, outcome := NewCache[string, int](1<<20), Loaded[int]{Value: 1, Keep: time.Second, Spare: time.Minute}
		var loads atomic.Int32
		get := func(ctx context.Context) (int, error) {
			return c.Get(ctx, "a", func(ctx context.Context, _ int) Loaded[int] {
				loads.Add(1)
				time.Sleep(time.Second)
				assert.NoError(t, ctx.Err())
				return outcome
			})
		}
		expect := func(want int, wantErr error) {
			value, err := get(t.Context())
			assert.Equal(t, want, value)
			assert.ErrorIs(t, err, wantErr)
		}
		impatient, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		_, err := get(impatient)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		var wg sync.WaitGroup
		for range 100 {
			wg.Go(func() { expect(1, nil) })
		}
		wg.Wait()
		require.EqualValues(t, 1, loads.Load())

		outcome = Loaded[int]{Err: io.EOF, Passing: true}
		time.Sleep(50 * time.Second)
		expect(1, nil)
		time.Sleep(10 * time.Second)
		expect(0, io.EOF)
		outcome = Loaded[int]{Value: 2, Spare: time.Minute}
		expect(2, nil)
		outcome = Loaded[int]{Err: io.EOF}
		expect(0, io.EOF)
	})
}

func TestCacheIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := NewCache[int, int](10 * 2 * entryBytes)
		var wg sync.WaitGroup
		slow := func(context.Context, int) Loaded[int] {
			time.Sleep(time.Second)
			return Loaded[int]{Bytes: entryBytes, Keep: time.Minute}
		}
		for key := range maxLoads {
			wg.Go(func() { _, _ = c.Get(t.Context(), key, slow) })
		}
		synctest.Wait()
		_, err := c.Get(t.Context(), -1, slow)
		require.ErrorIs(t, err, ErrBusy)
		wg.Wait()
		synctest.Wait()
		require.Len(t, c.entries, 10)
		time.Sleep(time.Minute)
		c.Sweep()
		require.Empty(t, c.entries)
		require.Zero(t, c.bytes)
	})
}
