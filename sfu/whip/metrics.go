package whip

import "github.com/prometheus/client_golang/prometheus"

// reasons are the results of requests.
var reasons = []string{
	"created", "candidates", "restarted", "deleted",
	"unauthorized", "forbidden", "method", "media_type", "too_large", "malformed", "unsupported", "unknown", "no_etag", "wrong_etag", "busy", "full", "failed",
	"conflict", "unavailable", // of ingresses
}

type metrics struct {
	requests *prometheus.CounterVec // by protocol and result
	sessions *prometheus.GaugeVec   // by protocol
}

func newMetrics(reg prometheus.Registerer) *metrics {
	m := &metrics{
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "meridian_whip_requests_total", Help: "Requests by WHIP and WHEP clients, by result."}, []string{"protocol", "result"}),
		sessions: prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "meridian_whip_sessions", Help: "Sessions of WHIP and WHEP clients."}, []string{"protocol"}),
	}
	for _, role := range []Role{Publisher, Viewer} {
		m.sessions.WithLabelValues(role.String())
		for _, reason := range reasons {
			m.requests.WithLabelValues(role.String(), reason)
		}
	}
	reg.MustRegister(m.requests, m.sessions)
	return m
}

func (m *metrics) count(role Role, result string) {
	m.requests.WithLabelValues(role.String(), result).Inc()
}
