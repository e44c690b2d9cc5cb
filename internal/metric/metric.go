package metric

import "github.com/prometheus/client_golang/prometheus"

// Counters returns counters with one label. The series of the given values exist from the start, so that a query sees their first increase.
func Counters(name, help, label string, values ...string) *prometheus.CounterVec {
	counters := prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, []string{label})
	for _, v := range values {
		counters.WithLabelValues(v)
	}
	return counters
}

// Register registers collectors, and stops at the first that is refused.
func Register(reg prometheus.Registerer, collectors ...prometheus.Collector) error {
	for _, c := range collectors {
		if err := reg.Register(c); err != nil {
			return err
		}
	}
	return nil
}
