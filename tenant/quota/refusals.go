package quota

import (
	"fmt"
	"net/http"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/project"
)

// limit has the words for one of project.Limits.
type limit struct{ key, unit, wayOut string }

var (
	requestLimit = limit{"requests", "a second", "send fewer"}
	placeLimits  = [...]limit{
		Participant: {"participants", "at once", "try again when somebody has left"},
		Room:        {"rooms", "open at once", "try again when a room has ended"},
		Recording:   {"recordings", "at once", "stop a recording"},
	}
)

// refuse returns the refusal for a limit. One that only answers a Check is not counted.
func (q *Quota) refuse(id mesh.Project, l limit, value int, counted bool) error {
	if counted {
		q.metrics.refusals.WithLabelValues(id.String(), l.key).Inc()
	}
	return &project.Refusal{
		Status: http.StatusTooManyRequests, Code: "limit",
		Text: fmt.Sprintf("project %s has reached its limit of %s, %d %s (limits.%s)", id, l.key, value, l.unit, l.key),
		Hint: l.wayOut + ", or ask the operator of this mesh to raise the limit",
	}
}

type metrics struct {
	refusals *prometheus.CounterVec
	limits   *prometheus.GaugeVec
}

func newMetrics(reg prometheus.Registerer) *metrics {
	labels := []string{"project", "limit"}
	m := &metrics{
		refusals: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "meridian_project_refusals_total", Help: "Joins, rooms, recordings and requests that this node has refused because of a project quota.",
		}, labels),
		limits: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "meridian_project_limit", Help: "Mesh-wide quotas of a project, each in the unit of its key. Every node reports the same.",
		}, labels),
	}
	reg.MustRegister(m.refusals, m.limits)
	return m
}

// setLimits keeps a series for each limit that a project has.
func (m *metrics) setLimits(id mesh.Project, l project.Limits) {
	for key, value := range map[string]float64{
		"participants": float64(l.Participants), "rooms": float64(l.Rooms), "recordings": float64(l.Recordings), "requests": float64(l.Requests), "mbit": l.Mbit,
	} {
		if value == 0 {
			m.limits.DeleteLabelValues(id.String(), key)
			m.refusals.DeleteLabelValues(id.String(), key)
			continue
		}
		if m.limits.WithLabelValues(id.String(), key).Set(value); key != "mbit" {
			m.refusals.WithLabelValues(id.String(), key)
		}
	}
}
