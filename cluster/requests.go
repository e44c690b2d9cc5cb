package cluster

import "github.com/prometheus/client_golang/prometheus"

// requestMetric counts the requests between nodes.
type requestMetric struct{ vec *prometheus.CounterVec }

func newRequestMetric(reg prometheus.Registerer) requestMetric {
	m := requestMetric{prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "meridian_cluster_requests_total",
		Help: "Completed RPCs from other nodes (in) and to them (out). A stream counts as one, at the node that serves it.",
	}, []string{"service", "direction", "outcome"})}
	if reg != nil {
		reg.MustRegister(m.vec)
	}
	return m
}

// counters are those of one service in one direction.
type counters struct {
	ok     prometheus.Counter
	failed [len(errorCodes) + 1]prometheus.Counter // by kindOf
}

func (m requestMetric) of(service, direction string) (c counters) {
	c.ok = m.vec.WithLabelValues(service, direction, "ok")
	for i, e := range errorCodes {
		c.failed[i] = m.vec.WithLabelValues(service, direction, e.outcome)
	}
	c.failed[len(errorCodes)] = m.vec.WithLabelValues(service, direction, "failed")
	return c
}

func (c *counters) count(err error) {
	if err == nil {
		c.ok.Inc()
	} else {
		c.failed[kindOf(err)].Inc()
	}
}
