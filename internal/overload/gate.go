package overload

import (
	"context"
	"errors"
	"math"
	"runtime"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/internal/gctuning"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/metric"
)

// ErrOverloaded means that a request was shed before it had any effect.
var ErrOverloaded = errors.New("this node is overloaded")

// Kind is a kind of new work. Each has its own queue.
type Kind string

// The kinds, as metrics name them.
const (
	Join      Kind = "join"
	Ring      Kind = "ring"
	Inbox     Kind = "inbox"
	Request   Kind = "request"
	Anonymous Kind = "anonymous" // a request without a token

	continued Kind = "continued"
)

// Gate admits new work. It is safe for concurrent use. A nil *Gate admits everything.
type Gate struct {
	usedUp chan struct{} // capacity 1; tells Run that free has reached 0

	refused *prometheus.CounterVec
	delay   prometheus.Histogram
	latency prometheus.Histogram

	mu     sync.Mutex
	free   int    // guarded by mu; what is left of the batch; 0 while requests wait
	queues queues // guarded by mu
}

// New returns a gate that sheds requests after maxDelay in its queue, or nil if that is 0.
func New(maxDelay time.Duration, reg prometheus.Registerer) *Gate {
	buckets := []float64{.001, .005, .01, .05, .1, .25, .5, 1, 2.5}
	g := &Gate{
		usedUp: make(chan struct{}, 1), free: 1, queues: queues{maxDelay: maxDelay, byFlow: map[flow]*queue{}},
		refused: metric.Counters("meridian_overload_refused_total", "Requests shed because the node is overloaded.", "kind",
			string(Join), string(Ring), string(Inbox), string(Request), string(Anonymous), string(continued)),
		delay: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "meridian_overload_queue_delay_seconds", Help: "Time for which admitted requests waited in admission control.", Buckets: buckets,
		}),
		latency: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "meridian_overload_scheduling_latency_seconds", Help: "Time for which running work waits for a core, measured after each batch of new requests.", Buckets: buckets,
		}),
	}
	if reg.MustRegister(g.refused, g.delay, g.latency); maxDelay == 0 {
		return nil
	}
	return g
}

// Run admits batches until ctx ends, and from then on everything. probe returns when the work that was ready at its call has had its turn.
func (g *Gate) Run(ctx context.Context, probe func()) {
	if g == nil {
		<-ctx.Done()
		return
	}
	defer g.release(math.MaxInt)
	initial := batchPerCore * runtime.GOMAXPROCS(0)
	for size := (batchSize{n: initial, initial: initial}); ; g.release(size.n) {
		began := time.Now()
		select {
		case <-g.usedUp:
		case <-ctx.Done():
			return
		}
		lasted := time.Since(began)
		probe()
		latency := time.Since(began) - lasted
		g.latency.Observe(latency.Seconds())
		if size.update(lasted, latency, time.Now()); latency > 0 { // In virtual time work is free.
			time.Sleep(size.interval() - time.Since(began))
		}
	}
}

// Admit returns when a project's new request may start: at once, unless the node is behind. Errors: ErrOverloaded, and that of ctx.
func (g *Gate) Admit(ctx context.Context, project mesh.Project, kind Kind) error {
	if g == nil {
		return nil
	}
	began := time.Now()
	result, err := g.enter(flow{project, kind}, waiter{since: began, gone: ctx.Done()})
	if result != nil {
		select {
		case err = <-result:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	if err != nil {
		g.refused.WithLabelValues(string(kind)).Inc()
		return err
	}
	g.delay.Observe(time.Since(began).Seconds())
	return nil
}

// Continue is Admit for a costly step of work that was accepted earlier. It goes before the project's new requests, and is shed only if its queue is full.
func (g *Gate) Continue(ctx context.Context, project mesh.Project) error {
	return g.Admit(ctx, project, continued)
}

// enter returns the channel on which a request has to wait, or nil if it is decided.
func (g *Gate) enter(f flow, w waiter) (<-chan error, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.free > 0 {
		g.setFreeLocked(g.free - 1)
		return nil, nil
	}
	if w.result = make(chan error, 1); !g.queues.push(f, w) {
		return nil, ErrOverloaded
	}
	if g.queues.waiting > minBacklog {
		gctuning.Surge()
	}
	return w.result, nil
}

func (g *Gate) release(batch int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.queues.shed(time.Now())
	g.setFreeLocked(g.queues.admit(batch))
}

func (g *Gate) setFreeLocked(n int) {
	if g.free = n; n == 0 {
		g.usedUp <- struct{}{} // never blocks: Run takes it before free rises again
	}
}
