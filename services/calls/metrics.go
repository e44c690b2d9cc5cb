package calls

import (
	"errors"
	"net/http"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/services/calls/push"
)

// metrics count each call once in the mesh: on the node that decides it.
type metrics struct {
	started, answered, takeovers, historyLost, databaseErrors, pushesDropped prometheus.Counter

	ended, failed, pushes *prometheus.CounterVec
	actions, linkRequests *prometheus.CounterVec
	inboxes               prometheus.Gauge
	ringTime, talkTime    prometheus.Histogram
	mos                   *prometheus.HistogramVec
}

func newMetrics(reg prometheus.Registerer) *metrics {
	f := promauto.With(reg)
	counter := func(name, help string) prometheus.Counter {
		return f.NewCounter(prometheus.CounterOpts(opts(name, help)))
	}
	counters := func(name, help string, labels ...string) *prometheus.CounterVec {
		return f.NewCounterVec(prometheus.CounterOpts(opts(name, help)), labels)
	}
	histogram := func(name, help string, buckets ...float64) prometheus.HistogramOpts {
		return prometheus.HistogramOpts{Namespace: "meridian", Subsystem: "calls", Name: name, Help: help, Buckets: buckets}
	}
	m := &metrics{
		started:        counter("started_total", "Calls started on this node."),
		answered:       counter("answered_total", "Calls that somebody accepted, and meetings."),
		takeovers:      counter("takeovers_total", "Call failovers: calls taken over from a node that is gone."),
		historyLost:    counter("history_lost_total", "Ended calls dropped because too many waited for the database."),
		databaseErrors: counter("database_errors_total", "Requests to the calls database that failed."),
		pushesDropped:  counter("pushes_dropped_total", "Push notifications dropped because too many were in flight."),
		ended:          counters("ended_total", "Calls that ended, by outcome.", "outcome"),
		failed:         counters("failed_total", "Calls that ended by a failure, by cause.", "cause"),
		pushes:         counters("pushes_total", "Push notifications, by result: sent, dead (the push token is deleted) or failed.", "service", "result"),
		actions:        counters("meeting_actions_total", "Host actions, and hands raised and lowered, by verb.", "verb"),
		linkRequests:   counters("link_requests_total", "Requests that check a link or join by it, by result: ok, no_link, too_many, unavailable, or refused by the meeting.", "result"),
		inboxes:        f.NewGauge(prometheus.GaugeOpts(opts("inboxes", "Devices connected to this node."))),
		ringTime:       f.NewHistogram(histogram("ring_seconds", "Time from the start of a call to its answer.", 1, 2, 5, 10, 20, 45)),
		talkTime:       f.NewHistogram(histogram("duration_seconds", "Time from the answer of a call to its end.", 10, 60, 300, 900, 3600)),
		mos: f.NewHistogramVec(histogram("mos", "Mean opinion score of a participant in a call, by kind of network, and whether its node or its device measured.",
			2.5, 3, 3.5, 4, 4.3), []string{"network", "measured_by"}),
	}
	for _, verb := range MeetingVerbs {
		m.actions.WithLabelValues(string(verb))
	}
	for _, result := range []string{"ok", "no_link", "too_many", "unavailable", "refused"} {
		m.linkRequests.WithLabelValues(result)
	}
	for _, o := range call.Outcomes {
		m.ended.WithLabelValues(string(o))
	}
	for _, c := range []call.Cause{call.NotConnected, call.ConnectionLost, call.Suspended, call.LimitReached, call.JoinRefused, call.NodeFailed, call.NodesLost} {
		m.failed.WithLabelValues(string(c))
	}
	for _, service := range push.Services {
		for _, result := range []string{"sent", "dead", "failed"} {
			m.pushes.WithLabelValues(service, result)
		}
	}
	for _, network := range call.Networks {
		m.mos.WithLabelValues(network, "node")
		m.mos.WithLabelValues(network, "device")
	}
	return m
}

func opts(name, help string) prometheus.Opts {
	return prometheus.Opts{Namespace: "meridian", Subsystem: "calls", Name: name, Help: help}
}

// registerGauges adds the metrics that are read from the services of all projects.
func (ps *projectSet) registerGauges(reg prometheus.Registerer) {
	gauge := func(name, help string, read func() float64) {
		promauto.With(reg).NewGaugeFunc(prometheus.GaugeOpts(opts(name, help)), read)
	}
	gauge("live",
		"Calls of the whole mesh that ring or are active, as this node knows them.",
		func() float64 {
			return ps.inMesh(liveCalls, func(l mesh.Load) uint32 { return l.Calls })
		})
	gauge("unstored",
		"Ended calls of the whole mesh that wait for the database.",
		ps.unstoredInMesh)
	kept := func(what string, count func(*Service) int) {
		help := "The " + what + " in this node's memory: those that its own clients need, and those of its shard."
		gauge("kept_"+what, help, func() float64 {
			sum := 0
			ps.each(func(of *Service) {
				of.mu.Lock()
				defer of.mu.Unlock()
				sum += count(of)
			})
			return float64(sum)
		})
	}
	kept("calls", func(of *Service) int { return len(of.board.calls) })
	kept("users", func(of *Service) int { return len(of.users.people) })
	gauge("clock_behind_seconds",
		"Clock skew: how far this node is behind the others; negative if it is ahead. Calls correct their times by it.",
		func() float64 { return ps.clock.Behind().Seconds() })
}

// count counts a change that this node has decided. old is nil for a new call.
func (m *metrics) count(r, old *call.Record) {
	if old == nil {
		if m.started.Inc(); r.Meeting {
			m.answered.Inc()
		}
	} else if old.AnsweredAt.IsZero() && !r.AnsweredAt.IsZero() {
		m.answered.Inc()
		m.ringTime.Observe(r.AnsweredAt.Sub(r.StartedAt).Seconds())
	}
	if r.State != call.Ended || r.Outcome == call.Merged || old != nil && old.State == call.Ended {
		return
	}
	m.ended.WithLabelValues(string(r.Outcome)).Inc()
	if r.Cause != "" {
		m.failed.WithLabelValues(string(r.Cause)).Inc()
	}
	if !r.AnsweredAt.IsZero() {
		m.talkTime.Observe(r.EndedAt.Sub(r.AnsweredAt).Seconds())
	}
}

func (m *metrics) countLinkRequest(err error) {
	result, r := "refused", new(Refusal)
	switch {
	case !errors.As(err, &r):
		result = "ok"
	case r.Status == http.StatusServiceUnavailable:
		result = "unavailable"
	case r.Code == "no_link" || r.Code == "too_many":
		result = r.Code
	}
	m.linkRequests.WithLabelValues(result).Inc()
}

func (m *metrics) rate(q *call.Quality) {
	by := "node"
	if q.Reported {
		by = "device"
	}
	m.mos.WithLabelValues(q.Network, by).Observe(q.WithOutages().MOS)
}

// Decides returns the numbers of calls that this node decides in all projects: those that ring or are active, and those that have ended and wait for
// the database. The node publishes them with its load.
func (s *Service) Decides() (live, unstored int) {
	return s.projects.countAll(liveCalls), s.projects.countAll(unstoredCalls)
}

// callSet chooses one of the sets of a board.
type callSet func(*board) map[string]*entry

func liveCalls(b *board) map[string]*entry     { return b.live }
func unstoredCalls(b *board) map[string]*entry { return b.unstored }

func (ps *projectSet) countAll(set callSet) (n int) {
	ps.each(func(of *Service) { n += of.replicas.count(set(of.board)) })
	return n
}

func (ps *projectSet) unstoredInMesh() float64 {
	return ps.inMesh(unstoredCalls, func(l mesh.Load) uint32 { return l.Unstored })
}

// inMesh adds the calls that the other members publish to those of a set that this node decides.
func (ps *projectSet) inMesh(set callSet, published func(mesh.Load) uint32) float64 {
	sum := float64(ps.countAll(set))
	for _, m := range ps.cluster.Members() {
		if m.ID != ps.self && !ps.cluster.Gone(m.ID) {
			sum += float64(published(m.Load))
		}
	}
	return sum
}

// count returns how many calls of a set this node decides.
func (rp *replicator) count(set map[string]*entry) (n int) {
	rp.mu.Lock()
	defer rp.mu.Unlock()
	gone := map[mesh.NodeID]bool{}
	for _, e := range set {
		node := e.node()
		if _, known := gone[node]; !known {
			gone[node] = rp.cluster.Gone(node)
		}
		if gone[node] {
			node = rp.records.Decider(e.version)
		}
		if node == rp.self {
			n++
		}
	}
	return n
}
