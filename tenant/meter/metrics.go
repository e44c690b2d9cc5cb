package meter

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

func describe(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(name, help, append([]string{"project"}, labels...), nil)
}

var (
	participantsMetric = describe("meridian_project_participants", "Participants of a project on this node.")
	connectedMetric    = describe("meridian_project_participant_seconds_total", "Time that the participants of a project have spent on this node.")
	directMetric       = describe("meridian_project_direct_seconds_total", "Part of the participants' time in which they received their media on a direct path.")
	bytesMetric        = describe("meridian_project_bytes_total", "Bytes of SRTP received from and sent to the clients of a project, and of its HLS and downloads.", "direction")
	recordingsMetric   = describe("meridian_project_recordings_total", "Recordings of a project that this node has started.")
	recordedMetric     = describe("meridian_project_recording_seconds_total", "Time that this node has recorded for a project.")
	pushesMetric       = describe("meridian_project_pushes_total", "Push notifications of a project that a push service has accepted from this node.")
)

// collector has series for the default project, and for each other one that has used this node and is not deleted.
type collector struct{ *Meter }

func (collector) Describe(to chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{participantsMetric, connectedMetric, directMetric, bytesMetric, recordingsMetric, recordedMetric, pushesMetric} {
		to <- d
	}
}

func (c collector) Collect(to chan<- prometheus.Metric) {
	for p, a := range c.shown() {
		counter := func(d *prometheus.Desc, value float64, labels ...string) {
			to <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, value, append([]string{p.String()}, labels...)...)
		}
		to <- prometheus.MustNewConstMetric(participantsMetric, prometheus.GaugeValue, float64(a.counted.Participants), p.String())
		counter(connectedMetric, float64(a.total.ConnectedMs)/1000)
		counter(directMetric, float64(a.total.DirectMs)/1000)
		counter(bytesMetric, float64(a.total.BytesIn), "in")
		counter(bytesMetric, float64(a.total.BytesOut), "out")
		counter(recordingsMetric, float64(a.total.Recordings))
		counter(recordedMetric, float64(a.total.RecordedMs)/1000)
		counter(pushesMetric, float64(a.total.Pushes))
	}
}

func (c collector) shown() map[mesh.Project]account {
	c.count()
	projects, all := c.deps.Projects.Current(), map[mesh.Project]account{mesh.DefaultProject: {}}
	c.mu.Lock()
	defer c.mu.Unlock()
	for p, a := range c.accounts {
		if !projects.Of(p).State.Gone() {
			all[p] = *a
		}
	}
	return all
}
