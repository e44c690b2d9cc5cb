package media

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Reasons for which packets and messages are dropped.
const (
	dropMalformed  = "malformed"       // not RTP or RTCP, or too long
	dropForged     = "forged"          // authentication failed
	dropReplayed   = "replayed"        // received before, or too old to tell
	dropUnwanted   = "unwanted"        // belongs to no published source
	dropSlow       = "slow_subscriber" // the client's downlink queue was full
	dropWrite      = "write_failed"    // the connection returned an error
	dropRepeated   = "repeated"        // its index was sealed before
	dropNACKBudget = "nack_budget"     // too many retransmissions
	dropNACKEarly  = "nack_early"      // requested again before the client can have known of the retransmission
	dropNACKLate   = "nack_late"       // audio that is too late to be played
	dropNACKGone   = "nack_gone"       // no longer in the cache
	dropReport     = "report"          // the client sends too much RTCP
	dropCeiling    = "ceiling"         // video of a publisher that exceeds its ceiling
)

// flow counts the packets of one kind and direction.
type flow struct {
	packets, bytes prometheus.Counter
	total          atomic.Uint64 // the same bytes in a form that can be read back
}

func (f *flow) count(bytes int) {
	f.packets.Inc()
	f.bytes.Add(float64(bytes))
	f.total.Add(uint64(bytes))
}

func (f *flow) add(packets, bytes int) {
	if packets == 0 {
		return
	}
	f.packets.Add(float64(packets))
	f.bytes.Add(float64(bytes))
	f.total.Add(uint64(bytes))
}

type metrics struct {
	dropped *prometheus.CounterVec
	drops   map[string]prometheus.Counter // by reason

	audioIn, videoIn, audioOut, videoOut *flow

	nacksReceived, nacksAnswered, nacksSent               prometheus.Counter
	keyframesRequested, keyframesSent, keyframesThrottled prometheus.Counter
	replays                                               prometheus.Counter
	probes, probesPassed, probesEmpty, probed             prometheus.Counter
	estimates, paced                                      prometheus.Histogram
	paused                                                prometheus.Gauge
	messages, writes, padding, sealed                     prometheus.Counter
}

func newMetrics(reg prometheus.Registerer) *metrics {
	auto := promauto.With(reg)
	counter := func(name, help string) prometheus.Counter {
		return auto.NewCounter(prometheus.CounterOpts{Name: "meridian_sfm_" + name, Help: help})
	}
	vector := func(name, help string, labels ...string) *prometheus.CounterVec {
		return auto.NewCounterVec(prometheus.CounterOpts{Name: "meridian_sfm_" + name, Help: help}, labels)
	}
	packets := vector("packets_total", "RTP packets received from and sent to clients.", "direction", "kind")
	bytes := vector("bytes_total", "Bytes of RTP received from and sent to clients.", "direction", "kind")
	nacks := vector("nacks_total", "Packets in NACKs, received from and sent to clients.", "event")
	keyframes := vector("keyframe_requests_total", "Keyframe requests for tracks that clients publish.", "event")
	probes := vector("probes_total", "Bandwidth probes, by event.", "event")
	connections := vector("sending_connections_total", "Connections to clients that began to send media. The node itself encrypts all of them, so pion stays 0.", "by")
	connections.WithLabelValues("pion") // remains 0; dashboards may add it
	both := func(direction, kind string) *flow {
		return &flow{packets: packets.WithLabelValues(direction, kind), bytes: bytes.WithLabelValues(direction, kind)}
	}
	m := &metrics{
		dropped: vector("drops_total", "Packets and messages dropped.", "reason"), drops: map[string]prometheus.Counter{},
		audioIn: both("in", "audio"), videoIn: both("in", "video"), audioOut: both("out", "audio"), videoOut: both("out", "video"),
		nacksReceived: nacks.WithLabelValues("received"), nacksAnswered: nacks.WithLabelValues("answered"), nacksSent: nacks.WithLabelValues("sent"),
		keyframesRequested: keyframes.WithLabelValues("received"), keyframesSent: keyframes.WithLabelValues("sent"),
		keyframesThrottled: keyframes.WithLabelValues("throttled"),
		probes:             probes.WithLabelValues("begun"), probesPassed: probes.WithLabelValues("passed"), probesEmpty: probes.WithLabelValues("nothing_to_send"),
		sealed:   connections.WithLabelValues("node"),
		replays:  counter("replays_total", "Subscriptions that started with the cached packets since the latest keyframe."),
		messages: counter("udp_messages_total", "UDP messages written. With segmentation offload a message has several packets for a client."),
		writes:   counter("udp_writes_total", "System calls that write batches of UDP messages."),
		padding:  counter("padding_bytes_total", "Padding that gives packets the same size, so that they leave as one GSO message."),
		probed:   counter("probe_bytes_total", "Padding sent as bandwidth probes."),
		estimates: auto.NewHistogram(prometheus.HistogramOpts{
			Name: "meridian_sfm_estimate_bits_per_second", Help: "Estimated bandwidth of clients that send feedback, sampled every ten seconds each.",
			Buckets: []float64{30e3, 60e3, 100e3, 200e3, 400e3, 800e3, 1.5e6, 3e6, 6e6, 12e6, 25e6, 50e6},
		}),
		paced: auto.NewHistogram(prometheus.HistogramOpts{
			Name: "meridian_sfm_pacer_delay_seconds", Help: "Delay of video packets that waited in the pacer, from their arrival.",
			Buckets: []float64{.005, .01, .02, .05, .1, .2, .5, 1, 2},
		}),
		paused: auto.NewGauge(prometheus.GaugeOpts{Name: "meridian_sfm_paused_sources", Help: "Subscriptions that are paused for lack of bandwidth."}),
	}
	for _, r := range []string{
		dropMalformed, dropForged, dropReplayed, dropUnwanted, dropSlow, dropWrite, dropRepeated,
		dropNACKBudget, dropNACKEarly, dropNACKLate, dropNACKGone, dropReport, dropCeiling,
	} {
		m.drops[r] = m.dropped.WithLabelValues(r)
	}
	return m
}

func (m *metrics) in(k mesh.MediaKind) *flow {
	if k == mesh.Audio {
		return m.audioIn
	}
	return m.videoIn
}
