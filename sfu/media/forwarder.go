package media

import (
	"context"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/sfu/internal/gather"
	"github.com/meridian-sfu/meridian/sfu/transport"
)

// Config configures a Forwarder. Package sfu documents the fields.
type Config struct {
	KeyframeInterval, KeyframeJoinInterval time.Duration
	EgressPackets                          int
	ConsentInterval                        time.Duration // between the checks of Uplink.RenewConsent; 0 is none
}

// Forwarder forwards the media of all clients of a node. It is safe for concurrent use.
type Forwarder struct {
	cfg      Config
	metrics  *metrics
	pool     rtpstream.Pool
	start    time.Time
	workers  []*worker // write media and RTCP, each for its share of the clients
	flusher  transport.Flusher
	stalls   stallMeter
	nextTurn atomic.Uint32 // counter that distributes the clients over the workers
}

// NewForwarder returns a Forwarder that has not started.
func NewForwarder(cfg Config, reg prometheus.Registerer) *Forwarder {
	f := &Forwarder{cfg: cfg, metrics: newMetrics(reg), start: time.Now()}
	for i := range runtime.GOMAXPROCS(0) {
		f.workers = append(f.workers, newWorker(f, i))
	}
	f.flusher = transport.Flusher{Now: f.Now, HasReady: f.hasReady, Flush: f.flushWorkers, Window: gather.NewWindow(len(f.workers))}
	promauto.With(reg).NewGaugeFunc(prometheus.GaugeOpts{
		Name: "meridian_sfm_gather_window_seconds", Help: "Batching window for forwarded packets: 2 ms on an idle node, up to 5 ms on a busy one.",
	}, func() float64 { return (gather.Shortest + f.flusher.Window.Extra(f.Now())).Seconds() })
	return f
}

// Run sends media to clients until ctx ends.
func (f *Forwarder) Run(ctx context.Context) {
	var wg sync.WaitGroup
	for _, w := range f.workers {
		wg.Go(func() { w.run(ctx) })
	}
	wg.Wait()
}

// Now returns the time since the Forwarder was created. Packet.Arrival uses this clock.
func (f *Forwarder) Now() time.Duration { return time.Since(f.start) }

// Flusher connects the workers with the readers of the sockets.
func (f *Forwarder) Flusher() *transport.Flusher { return &f.flusher }

// hasReady reports whether a worker has packets to send.
func (f *Forwarder) hasReady() bool { return slices.ContainsFunc(f.workers, (*worker).hasReady) }

// flushWorkers has the workers send their packets now.
func (f *Forwarder) flushWorkers() {
	for _, w := range f.workers {
		w.flushIfReady()
	}
}

// nextWorker returns the workers in turn.
func (f *Forwarder) nextWorker() *worker { return f.workers[f.nextTurn.Add(1)%uint32(len(f.workers))] }

// SentBytes returns the total bytes of RTP sent to clients.
func (f *Forwarder) SentBytes() uint64 {
	return f.metrics.audioOut.total.Load() + f.metrics.videoOut.total.Load()
}

// Drops returns the counter of what is dropped for a reason.
func (f *Forwarder) Drops(reason string) prometheus.Counter {
	return f.metrics.dropped.WithLabelValues(reason)
}
