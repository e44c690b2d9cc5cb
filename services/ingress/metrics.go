package ingress

import (
	"errors"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/internal/metric"
)

type metrics struct{ outcomes *prometheus.CounterVec }

func newMetrics(s *Service, reg prometheus.Registerer) (*metrics, error) {
	m := &metrics{metric.Counters("meridian_ingress_connections_total", "Connections of encoders and pulls of URLs that are over, by how they ended.",
		"outcome", "ended", "failed", "wrong_key", "rate_limited", "key_in_use", "refused")}
	sessions := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "meridian_ingress_sessions", Help: "Encoders that are connected to this node, and URLs that it pulls.",
	}, func() float64 {
		s.mu.Lock()
		defer s.mu.Unlock()
		return float64(len(s.sessions))
	})
	transcoders := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "meridian_ingress_transcoders", Help: "Ingresses whose video this node transcodes. The limit is recording.composers.",
	}, func() float64 { return float64(len(s.transcoders)) })
	return m, metric.Register(reg, m.outcomes, sessions, transcoders)
}

func (m *metrics) ended(failed bool) {
	if failed {
		m.outcomes.WithLabelValues("failed").Inc()
	} else {
		m.outcomes.WithLabelValues("ended").Inc()
	}
}

func (m *metrics) refused(err error) {
	outcome := "refused"
	switch {
	case errors.Is(err, errWrongKey):
		outcome = "wrong_key"
	case errors.Is(err, errGuessing):
		outcome = "rate_limited"
	case errors.Is(err, errKeyInUse):
		outcome = "key_in_use"
	}
	m.outcomes.WithLabelValues(outcome).Inc()
}
