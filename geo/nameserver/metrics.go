package nameserver

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/internal/metric"
)

type metrics struct {
	questions *prometheus.CounterVec
}

func newMetrics(reg prometheus.Registerer) (*metrics, error) {
	m := &metrics{questions: metric.Counters("meridian_dns_questions_total", "GeoDNS queries for the mesh's zone, by result.", "result",
		resultAnswered, resultEmpty, resultUnknown, resultRefused, resultTruncated, resultDropped)}
	return m, reg.Register(m.questions)
}
