package pki

import (
	"fmt"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/internal/meshpb/admissionpb"
	"github.com/meridian-sfu/meridian/internal/metric"
)

// Kinds of requests, used as metric labels.
const (
	kindJoin        = "join"
	kindRenew       = "renew"
	kindRevocations = "revocations"
	kindOther       = "other"
)

// metrics are the Prometheus metrics of this package.
type metrics struct {
	requests *prometheus.CounterVec // kind, result
	expiry   prometheus.Gauge
	oldCA    prometheus.Gauge
}

func newMetrics(reg prometheus.Registerer) (*metrics, error) {
	m := &metrics{
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Namespace: "meridian", Subsystem: "admission", Name: "requests_total",
			Help: "Requests of nodes to join, to renew their certificate or to compare revocations.",
		}, []string{"kind", "result"}),
		expiry: prometheus.NewGauge(prometheus.GaugeOpts{
			Namespace: "meridian", Subsystem: "admission", Name: "certificate_expiry_timestamp_seconds",
			Help: "When this node's mesh certificate expires, in seconds since 1970.",
		}),
		oldCA: prometheus.NewGauge(prometheus.GaugeOpts{
			Namespace: "meridian", Subsystem: "admission", Name: "old_ca",
			Help: "1 while this node's mesh certificate was issued by a CA other than the first one in mesh.ca.",
		}),
	}
	for _, kind := range []string{kindRenew, kindRevocations, kindOther} {
		m.requests.WithLabelValues(kind, result(admissionpb.Code_CODE_INVALID))
	}
	for code := range admissionpb.Code_name {
		if code := admissionpb.Code(code); code != admissionpb.Code_CODE_UNSPECIFIED {
			m.requests.WithLabelValues(kindJoin, result(code))
		}
	}
	if err := metric.Register(reg, m.requests, m.expiry, m.oldCA); err != nil {
		return nil, fmt.Errorf("admission: register metrics: %w", err)
	}
	return m, nil
}

func (m *metrics) show(id *meshnet.Identity) {
	m.expiry.Set(float64(id.NotAfter().Unix()))
	m.oldCA.Set(0)
	if !id.UnderFirstCA() {
		m.oldCA.Set(1)
	}
}

func (m *metrics) count(kind string, code admissionpb.Code) {
	m.requests.WithLabelValues(kind, result(code)).Inc()
}

// result returns the label of a code: CODE_TOKEN_SPENT becomes token_spent. Codes of later releases, received from other nodes,
// become "other".
func result(code admissionpb.Code) string {
	if _, known := admissionpb.Code_name[int32(code)]; !known {
		return "other"
	}
	return strings.ToLower(strings.TrimPrefix(code.String(), "CODE_"))
}
