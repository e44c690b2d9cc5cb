package agents

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/internal/metric"
)

// What became of a job, as label values.
const (
	jobTaken      = "taken"
	jobRefused    = "no_worker"  // none took it; it is offered again
	jobAbsent     = "absent"     // the agent did not join
	jobTerminated = "terminated" // a worker refused it for all
)

// Why a worker, or what it said, was refused, as label values.
const (
	refusedToken        = "token"
	refusedDraining     = "draining"
	refusedNumber       = "too_many"
	refusedRegistration = "registration"
	refusedMessage      = "message"
	refusedSize         = "size"
	refusedFlood        = "flood"
	refusedLoad         = "load"
	refusedIdle         = "idle" // took a job without joining, or did not answer its offer
)

type metrics struct {
	jobs    *prometheus.CounterVec
	refused *prometheus.CounterVec
}

func newMetrics(reg prometheus.Registerer, workers func() float64) *metrics {
	m := &metrics{
		jobs: metric.Counters("meridian_agents_jobs_total", "Jobs of rooms that this node owns, by result.", "result", jobTaken, jobRefused, jobAbsent, jobTerminated),
		refused: metric.Counters("meridian_agents_refused_total", "Agent workers refused or passed over, by reason.", "reason",
			refusedToken, refusedDraining, refusedNumber, refusedRegistration, refusedMessage, refusedSize, refusedFlood, refusedLoad, refusedIdle),
	}
	reg.MustRegister(m.jobs, m.refused, prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Namespace: "meridian", Subsystem: "agents", Name: "workers", Help: "Agent workers connected to this node.",
	}, workers))
	return m
}
