package api

import (
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls/auth"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// tokenMetrics tell an operator who changes an API key when the old one can go, and whether anybody still shows it.
type tokenMetrics struct {
	requests *prometheus.CounterVec
	keys     func() token.Keys

	mu     sync.Mutex
	expiry map[string]time.Time // guarded by mu; the latest one of each API key that has been valid, but not of a withdrawn one that the mesh has made
}

var neededUntil = prometheus.NewDesc("meridian_calls_key_needed_until_seconds",
	"Unix time at which the last token expires that users have shown to this node, by the API key that signed it; 0 if there was none.", []string{"key"}, nil)

func newTokenMetrics(reg prometheus.Registerer, keys func() token.Keys) *tokenMetrics {
	m := &tokenMetrics{
		requests: promauto.With(reg).NewCounterVec(prometheus.CounterOpts{
			Name: "meridian_calls_requests_total", Help: "Requests with a token to the calls API, by the result of checking the token.",
		}, []string{"result"}),
		keys: keys, expiry: map[string]time.Time{},
	}
	if reg != nil {
		reg.MustRegister(m)
	}
	for _, result := range []string{"accepted", "expired", "unknown_key", "invalid", "unavailable"} {
		m.requests.WithLabelValues(result)
	}
	return m
}

// count counts the result of auth.Authenticator.Identify.
func (m *tokenMetrics) count(id auth.Identity, err error) {
	result := "invalid"
	switch {
	case err == nil:
		result = "accepted"
	case errors.Is(err, token.ErrExpired):
		result = "expired"
	case errors.Is(err, token.ErrUnknownKey):
		result = "unknown_key"
	case errors.Is(err, auth.ErrUnavailable):
		result = "unavailable"
	}
	m.requests.WithLabelValues(result).Inc()
	if err != nil || id.Key == "" || id.Backend || id.Project != mesh.DefaultProject {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, known := m.expiry[id.Key]; !known {
		keys := m.keys()
		maps.DeleteFunc(m.expiry, func(key string, _ time.Time) bool { return token.IsMade(key) && keys[key] == "" })
	}
	if id.Expires.After(m.expiry[id.Key]) {
		m.expiry[id.Key] = id.Expires
	}
}

// Describe implements prometheus.Collector.
func (m *tokenMetrics) Describe(to chan<- *prometheus.Desc) { to <- neededUntil }

// Collect implements prometheus.Collector. It reports the default project's keys that are valid now. The others would be thousands, and would show
// the projects to whoever reads the metrics.
func (m *tokenMetrics) Collect(to chan<- prometheus.Metric) {
	for key := range m.keys() {
		if token.ProjectOf(key) != mesh.DefaultProject {
			continue
		}
		m.mu.Lock()
		until := max(0, m.expiry[key].Unix())
		m.mu.Unlock()
		if metric, err := prometheus.NewConstMetric(neededUntil, prometheus.GaugeValue, float64(until), key); err == nil { // fails if the name is not UTF-8
			to <- metric
		}
	}
}
