package signal

import (
	"github.com/livekit/protocol/livekit"
	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/meridian-sfu/meridian/internal/metric"
)

// Outcomes of joins and reasons for closing connections, as label values.
const (
	joinOK          = "ok"
	joinRefused     = "refused"       // by the Joiner
	joinDenied      = "denied"        // the token is missing or invalid
	joinBadRequest  = "bad_request"   // invalid content
	joinFailed      = "failed"        // internal error
	joinUpgrade     = "upgrade"       // joined, but the upgrade failed
	joinUnavailable = "unavailable"   // the server shuts down
	joinHandoff     = "elsewhere"     // handed over to another node
	malformedDecode = "undecodable"   // not a valid message
	malformedSize   = "too_large"     // larger than MaxMessageBytes
	malformedLimit  = "over_limit"    // a list or value in it exceeds a limit
	closeQueue      = "queue_full"    // the client reads too slowly
	closeWrite      = "write_timeout" // a write timed out
)

type metrics struct {
	connections prometheus.Gauge
	joins       *prometheus.CounterVec // by result
	checks      *prometheus.CounterVec // by result
	malformed   *prometheus.CounterVec // by reason
	slowCloses  *prometheus.CounterVec // by reason
	timeouts    prometheus.Counter
	delayed     prometheus.Counter
	in          map[protoreflect.Name]prometheus.Counter // by kind; "" is unknown
	out         map[protoreflect.Name]prometheus.Counter
}

func newMetrics(reg prometheus.Registerer) (*metrics, error) {
	m := &metrics{
		connections: prometheus.NewGauge(prometheus.GaugeOpts{Name: "meridian_signal_connections", Help: "Signalling connections open now."}),
		joins: metric.Counters("meridian_signal_joins_total", "Joins and resumes by result.", "result",
			joinOK, joinRefused, joinDenied, joinBadRequest, joinFailed, joinUpgrade, joinUnavailable, joinHandoff),
		checks: metric.Counters("meridian_signal_checks_total", "Requests to /rtc/validate, which asks whether a join would succeed, by result.", "result",
			joinOK, joinRefused, joinDenied, joinBadRequest, joinFailed, joinUnavailable, joinHandoff),
		malformed: metric.Counters("meridian_signal_malformed_frames_total", "Frames from clients that ended their connection, by reason.", "reason",
			malformedDecode, malformedSize, malformedLimit),
		slowCloses: metric.Counters("meridian_signal_slow_client_closes_total", "Connections closed because the client did not read its messages, by reason.", "reason",
			closeQueue, closeWrite),
		timeouts: prometheus.NewCounter(prometheus.CounterOpts{Name: "meridian_signal_read_timeouts_total", Help: "Connections closed because nothing was received from the client in time."}),
		delayed:  prometheus.NewCounter(prometheus.CounterOpts{Name: "meridian_signal_messages_delayed_total", Help: "Messages read later because the client exceeded limits.messages or limits.message_kb."}),
		in:       make(map[protoreflect.Name]prometheus.Counter),
		out:      make(map[protoreflect.Name]prometheus.Counter),
	}
	messages := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "meridian_signal_messages_total", Help: "Signalling messages by direction and kind.",
	}, []string{"direction", "kind"})
	preset := func(into map[protoreflect.Name]prometheus.Counter, direction string, oneof protoreflect.OneofDescriptor) {
		into[""] = messages.WithLabelValues(direction, "unknown")
		for i := range oneof.Fields().Len() {
			name := oneof.Fields().Get(i).Name()
			into[name] = messages.WithLabelValues(direction, string(name))
		}
	}
	preset(m.in, "in", requestOneof)
	preset(m.out, "out", responseOneof)
	return m, metric.Register(reg, m.connections, m.joins, m.checks, m.malformed, m.slowCloses, m.timeouts, m.delayed, messages)
}

var (
	requestOneof  = (&livekit.SignalRequest{}).ProtoReflect().Descriptor().Oneofs().ByName("message")
	responseOneof = (&livekit.SignalResponse{}).ProtoReflect().Descriptor().Oneofs().ByName("message")
)

// kindOf returns the name of the field that is set in a message's oneof, or "" if this release does not know it.
func kindOf(m protoreflect.Message, oneof protoreflect.OneofDescriptor) protoreflect.Name {
	if fd := m.WhichOneof(oneof); fd != nil {
		return fd.Name()
	}
	return ""
}
