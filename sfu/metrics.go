package sfu

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/meridian-sfu/meridian/sfu/media"
)

// Reasons for which messages and candidates are dropped. Package media has those for packets.
const (
	dropCandidate    = "candidate"       // the client has too many addresses
	dropDataLossy    = "data_lossy_full" // the client is too slow
	dropDataFull     = "data_reliable_full"
	dropDataUnopened = "data_no_channel" // the client has not opened the channel
)

// Results of handovers to this node.
const (
	handoverDone   = "ok"
	handoverFailed = "failed"
)

type metrics struct {
	endpoints prometheus.Gauge
	drops     map[string]prometheus.Counter
	states    map[State]prometheus.Counter
	connect   prometheus.Histogram
	handovers *prometheus.CounterVec

	dataIn, dataOut, panics                            prometheus.Counter
	negotiations, negotiationsFailed, negotiationsHeld prometheus.Counter
}

func newMetrics(reg prometheus.Registerer, f *media.Forwarder) *metrics {
	auto := promauto.With(reg)
	data := auto.NewCounterVec(prometheus.CounterOpts{Name: "meridian_sfm_data_messages_total", Help: "Data channel messages."}, []string{"direction"})
	negotiations := auto.NewCounterVec(prometheus.CounterOpts{Name: "meridian_sfm_negotiations_total", Help: "SDP negotiations with clients, by result."}, []string{"result"})
	states := auto.NewCounterVec(prometheus.CounterOpts{Name: "meridian_sfm_state_changes_total", Help: "State changes of endpoints, by new state."}, []string{"state"})
	m := &metrics{
		drops: map[string]prometheus.Counter{}, states: map[State]prometheus.Counter{},
		endpoints: auto.NewGauge(prometheus.GaugeOpts{Name: "meridian_sfm_endpoints", Help: "Client connections open now."}),
		connect: auto.NewHistogram(prometheus.HistogramOpts{
			Name: "meridian_sfm_connect_seconds", Help: "Time from the creation of an endpoint until its primary connection is up.",
			Buckets: []float64{.02, .05, .1, .2, .35, .5, .8, 1.2, 2, 5, 10},
		}),
		handovers: auto.NewCounterVec(prometheus.CounterOpts{
			Name: "meridian_sfm_handovers_total", Help: "Connections that came from a draining node with their keys, by result.",
		}, []string{"result"}),
		panics: auto.NewCounter(prometheus.CounterOpts{
			Name: "meridian_sfm_panics_total", Help: "Endpoints that ended because of a panic while parsing the client's messages.",
		}),
		dataIn: data.WithLabelValues("in"), dataOut: data.WithLabelValues("out"),
		negotiations: negotiations.WithLabelValues("ok"), negotiationsFailed: negotiations.WithLabelValues("failed"),
		negotiationsHeld: negotiations.WithLabelValues("held_back"), // delayed, see withSDPBudget
	}
	for _, r := range []string{dropCandidate, dropDataLossy, dropDataFull, dropDataUnopened} {
		m.drops[r] = f.Drops(r)
	}
	m.handovers.WithLabelValues(handoverDone)
	m.handovers.WithLabelValues(handoverFailed)
	for s := Connecting; s <= Failed; s++ {
		m.states[s] = states.WithLabelValues(s.String())
	}
	return m
}
