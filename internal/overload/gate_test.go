package overload

import (
	"context"
	"math/rand/v2"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

const maxDelay = 500 * time.Millisecond

func runGate(t *testing.T, probe func()) *Gate {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // Run reads it, and the tests model one core.
	defer synctest.Wait()
	g := New(maxDelay, prometheus.NewRegistry())
	var running sync.WaitGroup
	running.Go(func() { g.Run(t.Context(), probe) })
	t.Cleanup(running.Wait)
	return g
}

// core does work in the order of its arrival, as Go's scheduler does.
type core struct {
	mu    sync.Mutex
	until time.Time
}

func (c *core) work(cost time.Duration) {
	c.mu.Lock()
	took := max(time.Until(c.until), 0) + cost
	c.until = time.Now().Add(took)
	c.mu.Unlock()
	time.Sleep(took)
}

// probe queues behind the batch that has just started.
func (c *core) probe() { time.Sleep(time.Microsecond); c.work(0) }

type outcome struct {
	done, refused int
	slowest       time.Duration
}

// offer starts n requests as a Poisson process, and waits for them.
func offer(seed uint64, n int, gap time.Duration, do func() error) (o outcome) {
	var wg sync.WaitGroup
	var mu sync.Mutex
	for rng := rand.New(rand.NewPCG(seed, 1)); n > 0; n-- {
		time.Sleep(time.Duration(rng.ExpFloat64() * float64(gap)))
		wg.Go(func() {
			began := time.Now()
			err := do()
			mu.Lock()
			defer mu.Unlock()
			if o.slowest = max(o.slowest, time.Since(began)); err != nil {
				o.refused++
			} else {
				o.done++
			}
		})
	}
	wg.Wait()
	return o
}

func TestStormKeepsGoodputAndSparesOthers(t *testing.T) {
	for seed := range uint64(8) {
		synctest.Test(t, func(t *testing.T) {
			const length = 3 * time.Second
			rng, cpu := rand.New(rand.NewPCG(seed, 0)), new(core)
			cost, factor := time.Duration(1000+rng.IntN(4000))*time.Microsecond, 2+rng.IntN(5)
			t.Logf("seed %d: %d times the capacity, at %v each", seed, factor, cost)
			g, capacity := runGate(t, cpu.probe), int(length/cost)
			request := func(p mesh.Project, kind Kind) func() error {
				return func() error {
					err := g.Admit(t.Context(), p, kind)
					if err == nil {
						cpu.work(cost)
					}
					return err
				}
			}
			others := []func() error{request("calm", Ring), request("storm", Join), request("storm", continued), func() error { cpu.work(0); return nil }}
			spared := make(chan outcome, len(others))
			for _, do := range others {
				go func() { spared <- offer(seed, 15, length/15, do) }()
			}
			storm := offer(seed, factor*capacity, cost/time.Duration(factor), request("storm", Ring))
			require.InEpsilon(t, capacity, storm.done, 0.15)
			require.Less(t, storm.slowest, maxDelay+50*time.Millisecond)
			for range others {
				o := <-spared
				require.Zero(t, o.refused)
				require.Less(t, o.slowest, 100*time.Millisecond)
			}
			require.Zero(t, offer(seed, capacity, cost*10/8, request("storm", Ring)).refused, "80 % of the capacity")
			require.Zero(t, offer(seed, int(maxDelay/cost)*8/10, 0, request("storm", Ring)).refused, "a burst that fits")
		})
	}
}

func TestStandingQueueIsShort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := runGate(t, func() { time.Sleep(20 * time.Millisecond) })
		ring := func() error { return g.Admit(t.Context(), "p", Ring) }
		var storm sync.WaitGroup
		defer storm.Wait()
		storm.Go(func() { offer(1, 3000, time.Millisecond, ring) })
		time.Sleep(time.Second)
		require.Less(t, offer(2, 100, 10*time.Millisecond, ring).slowest, maxDelay/4)
	})
}

func TestSlowMachineShedsNoShortBacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := runGate(t, func() { time.Sleep(3 * time.Second) })
		require.Zero(t, offer(1, minBacklog, 0, func() error { return g.Admit(t.Context(), "p", Join) }).refused)
	})
}

func TestContinuedWorkGoesFirstAndIsNotShed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, earlier := runGate(t, func() { time.Sleep(20 * time.Millisecond) }), make(chan outcome, 1)
		go func() { earlier <- offer(1, 500, 0, func() error { return g.Continue(t.Context(), "p") }) }()
		synctest.Wait()
		require.ErrorIs(t, g.Admit(t.Context(), "p", Join), ErrOverloaded)
		require.NoError(t, g.Admit(t.Context(), "other", Join))
		require.Zero(t, (<-earlier).refused)
	})
}

func TestQueueIsBoundedAndSkipsThoseWhoLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const lap = 10 * time.Millisecond
		g, began := runGate(t, func() { time.Sleep(lap) }), time.Now()
		require.NoError(t, g.Admit(t.Context(), "p", Join))
		left, cancel := context.WithCancel(t.Context())
		cancel()
		for range maxWaiting {
			require.ErrorIs(t, g.Admit(left, "p", Join), context.Canceled)
		}
		require.ErrorIs(t, g.Admit(t.Context(), "p", Join), ErrOverloaded)
		time.Sleep(lap + 1)
		require.NoError(t, g.Admit(t.Context(), "p", Join))
		require.Equal(t, lap+1, time.Since(began))
	})
}

func TestGateThatIsOffOrStoppedAdmitsAll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		for _, delay := range []time.Duration{0, maxDelay} {
			g := New(delay, prometheus.NewRegistry())
			g.Run(ended, func() {})
			require.Equal(t, outcome{done: 200}, offer(1, 200, 0, func() error { return g.Admit(t.Context(), "p", Join) }))
		}
	})
}

func TestProbeWaitsBehindRunnableGoroutines(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	p, err := NewPoller()
	require.NoError(t, err)
	defer p.Close()
	var ran atomic.Int64
	behind := 0
	for round := range int64(100) {
		for range 50 {
			go ran.Add(1)
		}
		if p.Probe(); ran.Load() == 50*(round+1) {
			behind++
		}
	}
	require.Greater(t, behind, 50, "the scheduler is nearly FIFO")
}

func TestCheapRequestsAreNotCapped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := runGate(t, func() { time.Sleep(100 * time.Microsecond) })
		require.Zero(t, offer(1, 10_000, 200*time.Microsecond, func() error { return g.Admit(t.Context(), "p", Request) }).refused)
	})
}

// fullBacklog always has a connection.
type fullBacklog struct{ net.Listener }

func (fullBacklog) Accept() (net.Conn, error) { return new(net.TCPConn), nil }
func (fullBacklog) Close() error              { return nil }

func TestBurstOfConnectionsDoesNotFillTheRunQueue(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	l, err := Listen(fullBacklog{})
	require.NoError(t, err)
	defer l.Close()
	var runnable atomic.Int64
	for range 2000 {
		l.Accept()
		require.Less(t, runnable.Add(1), int64(8*acceptBatch))
		go runnable.Add(-1)
	}
}
