package certificate

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/internal/metric"
)

type metrics struct {
	failures prometheus.Counter
}

func newMetrics(reg prometheus.Registerer, mgr *Manager) (*metrics, error) {
	expiry := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "meridian_client_certificate_expiry_timestamp_seconds",
		Help: "Expiry time of the certificate for clients, in Unix time; 0 if there is none. Absent if a proxy terminates TLS.",
	}, func() float64 {
		if c := mgr.current.Load(); c != nil {
			return float64(c.Leaf.NotAfter.Unix())
		}
		return 0
	})
	m := &metrics{failures: prometheus.NewCounter(prometheus.CounterOpts{
		Name: "meridian_client_certificate_failures_total", Help: "Failed attempts to obtain or read a new certificate for clients.",
	})}
	return m, metric.Register(reg, expiry, m.failures)
}
