package workers

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestNoJobWaitsAndIdleGoroutinesEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p Pool
		var begun atomic.Int32
		release := make(chan struct{})
		for range 3 * maxIdle {
			p.Go(func() { begun.Add(1); <-release })
		}
		synctest.Wait()
		require.EqualValues(t, 3*maxIdle, begun.Load())
		close(release)
		synctest.Wait()
		require.EqualValues(t, maxIdle, p.idle.Load())

		p.Go(func() { time.Sleep(time.Second) })
		synctest.Wait()
		require.EqualValues(t, maxIdle-1, p.idle.Load(), "an idle goroutine took the job")
		time.Sleep(time.Second + 2*idleTime)
		require.Zero(t, p.idle.Load())

		p.Go(func() {})
		p.Close()
		synctest.Wait()
		require.Zero(t, p.idle.Load())
	})
}
