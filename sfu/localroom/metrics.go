package localroom

import "github.com/prometheus/client_golang/prometheus"

type metrics struct {
	joins               prometheus.Counter
	negotiationFailures prometheus.Counter
	dataRefused         prometheus.Counter
	dataDrops           prometheus.Counter
	postponed           prometheus.Counter
	opinions            prometheus.Histogram
	roundTrips          prometheus.Histogram
	resumes             *prometheus.CounterVec
}

// newMetrics registers the metrics of the registry. They are part of the node's.
func newMetrics(reg prometheus.Registerer, g *Registry) *metrics {
	counter := func(name, help string) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts{Name: "meridian_node_" + name, Help: help})
		reg.MustRegister(c)
		return c
	}
	gauge := func(name, help string, f func() int) {
		reg.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "meridian_node_" + name, Help: help}, func() float64 { return float64(f()) }))
	}
	gauge("participants", "Participants on this node, including joins in progress.", g.Attached)
	gauge("rooms", "Rooms with participants on this node.", func() int { return len(g.All()) })
	gauge("sources", "Tracks published on this node.", g.media.len)
	opinions := prometheus.NewHistogram(prometheus.HistogramOpts{
		Name: "meridian_node_speech_opinion_score", Help: "Audio MOS (mean opinion score, ITU-T G.107.2) between participants and this node, sampled per participant every five seconds.",
		Buckets: []float64{1.5, 2, 2.5, 3, 3.4, 3.6, 3.8, 4, 4.1, 4.2, 4.3, 4.5},
	})
	roundTrips := prometheus.NewHistogram(prometheus.HistogramOpts{
		Name: "meridian_edge_rtt_seconds", Help: "RTT between this node and its clients, sampled per client every five seconds.",
		Buckets: []float64{.01, .02, .03, .05, .075, .1, .15, .2, .3, .5, 1},
	})
	resumes := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "meridian_node_resumes_total", Help: "Clients that resumed their session or tried to, by result."}, []string{"result"})
	for _, result := range []string{resumedHere, resumedMoved, resumeRejoined, resumeUnknown, resumeForeign, resumeOldToken, resumeNewPeers} {
		resumes.WithLabelValues(result)
	}
	reg.MustRegister(opinions, roundTrips, resumes)
	return &metrics{
		resumes:             resumes,
		opinions:            opinions,
		roundTrips:          roundTrips,
		joins:               counter("joins_total", "Participants that joined a room at this node."),
		negotiationFailures: counter("negotiation_failures_total", "SDP offers and answers from clients that could not be applied."),
		dataRefused:         counter("data_refused_total", "Data messages from clients that were malformed, too large or not allowed."),
		postponed:           counter("subscriptions_postponed_total", "Subscriptions that had to wait because of limits.subscriptions."),
		dataDrops:           counter("data_drops_total", "Data messages that were not delivered to a client."),
	}
}
