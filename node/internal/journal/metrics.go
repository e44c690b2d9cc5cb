package journal

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/internal/metric"
)

// The destinations, as label values.
const (
	toDatabase  = "database"
	toCollector = "collector"
)

// The reasons for which a block is dropped.
const (
	droppedFull    = "queue_full"
	droppedExpired = "expired"
	droppedRefused = "refused"
	droppedPinned  = "pinned"
	droppedErased  = "erased"
)

type metrics struct {
	written, dropped *prometheus.CounterVec
	waiting          *prometheus.GaugeVec
}

// queueMetrics are the series of one destination.
type queueMetrics struct {
	written prometheus.Counter
	dropped *prometheus.CounterVec // by reason
	waiting prometheus.Gauge
}

func newMetrics(reg prometheus.Registerer) *metrics {
	m := &metrics{
		written: metric.Counters("meridian_timeline_blocks_written_total",
			"Writes of blocks of timelines. A block has five minutes of a session, and is written every 10 s while it grows.", "to"),
		dropped: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "meridian_timeline_blocks_dropped_total", Help: "Blocks of timelines that were dropped instead of written, or that a collector refused in whole or in part.",
		}, []string{"to", "reason"}),
		waiting: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "meridian_timeline_waiting_bytes", Help: "Memory of the timelines that wait to be written. At 64 MiB the oldest are dropped.",
		}, []string{"to"}),
	}
	for _, to := range []string{toDatabase, toCollector} {
		dropped := m.of(to).dropped
		for _, reason := range []string{droppedFull, droppedExpired, droppedRefused, droppedPinned, droppedErased} {
			dropped.WithLabelValues(reason)
		}
	}
	reg.MustRegister(m.written, m.dropped, m.waiting)
	return m
}

func (m *metrics) of(to string) queueMetrics {
	return queueMetrics{m.written.WithLabelValues(to), m.dropped.MustCurryWith(prometheus.Labels{"to": to}), m.waiting.WithLabelValues(to)}
}
