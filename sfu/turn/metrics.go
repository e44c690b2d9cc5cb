package turn

import (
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
