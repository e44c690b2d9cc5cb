package raft

import (
	"fmt"

	"github.com/prometheus/client_golang/prometheus"
)

// metrics are the Prometheus metrics of this package.
type metrics struct {
	leader       prometheus.Gauge
	ready        prometheus.Gauge
	term         prometheus.Gauge
	voters       prometheus.Gauge
	entries      prometheus.Gauge
	epochs       prometheus.Counter
	claimSeconds prometheus.Histogram
	commands     *prometheus.CounterVec // kind, result; counted on the leader
	refused      *prometheus.CounterVec // reason
	undecodable  prometheus.Counter
	outdated     prometheus.Counter
}

// Reasons for refusing requests of other nodes.
const (
	refusedForeign = "foreign_cluster" // sent by a node of another group
	refusedBad     = "malformed"       // not a message of this protocol
	refusedBusy    = "busy"            // too many streams
	refusedClosed  = "not_running"
)

func newMetrics(reg prometheus.Registerer) (*metrics, error) {
	gauge := func(name, help string) prometheus.Gauge {
		return prometheus.NewGauge(prometheus.GaugeOpts{
			Namespace: "meridian", Subsystem: "ownership", Name: name, Help: help,
		})
	}
	counter := func(name, help string) prometheus.CounterOpts {
		return prometheus.CounterOpts{Namespace: "meridian", Subsystem: "ownership", Name: name, Help: help}
	}
	m := &metrics{
		leader:  gauge("leader", "1 while this node leads the Raft group."),
		ready:   gauge("ready", "1 while this node knows a Raft leader."),
		term:    gauge("term", "Raft term this node knows of."),
		voters:  gauge("voters", "Voters in the Raft group."),
		entries: gauge("entries", "Rooms with an owner in this node's view."),
		epochs: prometheus.NewCounter(counter("epoch_changes_total",
			"New epochs seen by this node: rooms opened or given to another owner.")),
		claimSeconds: prometheus.NewHistogram(prometheus.HistogramOpts{
			Namespace: "meridian", Subsystem: "ownership", Name: "claim_seconds",
			Help:    "Time from claiming a room to knowing its owner, for successful claims.",
			Buckets: []float64{.001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10},
		}),
		commands: prometheus.NewCounterVec(counter("commands_total",
			"Commands executed or rejected by this node as the Raft leader."), []string{"kind", "result"}),
		refused: prometheus.NewCounterVec(counter("refused_total",
			"Rejected streams from other nodes."), []string{"reason"}),
		outdated: prometheus.NewCounter(counter("outdated_logs_total",
			"Nodes that rejoined with a truncated Raft log; counted on the leader.")),
		undecodable: prometheus.NewCounter(counter("undecodable_commands_total",
			"Raft log entries that this release cannot decode; they have no effect here.")),
	}
	for _, k := range []opKind{opClaim, opRelease, opReassign, opSpend} {
		for _, r := range []string{
			outcomeOK.String(), outcomeExisting.String(), outcomeStale.String(), outcomeFull.String(),
			outcomeSpent.String(), outcomeInvalid.String(), resultOwnerAlive, resultUnavailable,
		} {
			m.commands.WithLabelValues(k.String(), r)
		}
	}
	for _, r := range []string{refusedForeign, refusedBad, refusedBusy, refusedClosed} {
		m.refused.WithLabelValues(r)
	}
	for _, c := range []prometheus.Collector{
		m.leader, m.ready, m.term, m.voters, m.entries, m.epochs, m.claimSeconds, m.commands, m.refused, m.undecodable, m.outdated,
	} {
		if err := reg.Register(c); err != nil {
			return nil, fmt.Errorf("ownership: register metrics: %w", err)
		}
	}
	return m, nil
}

// Results of commands that do not reach the table.
const (
	resultOwnerAlive  = "owner_alive"
	resultUnavailable = "unavailable" // the node lost leadership meanwhile
)
