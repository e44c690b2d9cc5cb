package turn

import (
	"github.com/pion/logging"
	"github.com/prometheus/client_golang/prometheus"
)

type metrics struct {
	allocations       prometheus.Gauge
	bytesIn, bytesOut prometheus.Counter
	dropped           prometheus.Counter
	refused           map[string]prometheus.Counter // by reason
}

func newMetrics(reg prometheus.Registerer) *metrics {
	refused := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "meridian_turn_refused_total", Help: "Refused requests of TURN clients. The reason is credentials, busy, or the kind of destination: the node relays only to its own media ports.",
	}, []string{"reason"})
	bytes := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "meridian_turn_bytes_total", Help: "Bytes relayed for clients, by direction."}, []string{"direction"})
	m := &metrics{
		allocations: prometheus.NewGauge(prometheus.GaugeOpts{Name: "meridian_turn_allocations", Help: "TURN allocations open now. Browsers keep them even if they reach the media port directly."}),
		bytesIn:     bytes.WithLabelValues("in"),
		bytesOut:    bytes.WithLabelValues("out"),
		dropped:     prometheus.NewCounter(prometheus.CounterOpts{Name: "meridian_turn_dropped_total", Help: "Relayed packets dropped because a participant exceeded turn.max_mbit."}),
		refused:     map[string]prometheus.Counter{},
	}
	for _, reason := range refusals {
		m.refused[reason] = refused.WithLabelValues(reason)
	}
	reg.MustRegister(refused, bytes, m.allocations, m.dropped)
	return m
}

// quiet discards Pion's log messages, which are about the behaviour of single clients.
type quiet struct{}

// NewLogger implements logging.LoggerFactory.
func (quiet) NewLogger(string) logging.LeveledLogger { return quiet{} }

// These methods implement logging.LeveledLogger.

func (quiet) Trace(string)          {}
func (quiet) Tracef(string, ...any) {}
func (quiet) Debug(string)          {}
func (quiet) Debugf(string, ...any) {}
func (quiet) Info(string)           {}
func (quiet) Infof(string, ...any)  {}
func (quiet) Warn(string)           {}
func (quiet) Warnf(string, ...any)  {}
func (quiet) Error(string)          {}
func (quiet) Errorf(string, ...any) {}
