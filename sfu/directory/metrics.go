package directory

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/cluster"
)

// The reasons for dropping or refusing frames, as label values.
const (
	dropQueueFull = "queue_full"
	dropRoomFull  = "room_queue_full" // the room has used up its share of the queue for reliable data
	dropLinkDown  = "link_down"
	dropUnknown   = "unknown_destination" // reliable data for an identity that did not appear in time
	dropNoRoom    = "no_room"
	dropForeign   = "foreign_sender"
	dropInvalid   = "invalid"
	dropEarly     = "unknown_epoch" // too many wait for the ownership table
)

var feedDrops = [...]string{cluster.DropFull: dropQueueFull, cluster.DropShare: dropRoomFull, cluster.DropDown: dropLinkDown, cluster.DropInvalid: dropInvalid}

type metrics struct {
	rooms     *prometheus.GaugeVec
	reports   *prometheus.CounterVec
	updates   *prometheus.CounterVec
	data      *prometheus.CounterVec
	dropped   *prometheus.CounterVec
	stale     prometheus.Counter
	forged    prometheus.Counter
	moves     prometheus.Counter
	late      prometheus.Counter
	resyncs   prometheus.Counter
	refused   prometheus.Counter
	evictions prometheus.Counter
	tooMany   prometheus.Counter
	expired   prometheus.Counter
	takeovers prometheus.Counter

	lostVisits prometheus.Counter
}

func newMetrics(reg prometheus.Registerer) *metrics {
	opts := func(name, help string) prometheus.CounterOpts {
		return prometheus.CounterOpts{Namespace: "meridian", Subsystem: "directory", Name: name, Help: help}
	}
	m := &metrics{
		rooms: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Namespace: "meridian", Subsystem: "directory", Name: "rooms", Help: "Rooms this node takes part in, by its role.",
		}, []string{"role"}),
		reports:   prometheus.NewCounterVec(opts("reports_total", "Reports about participants from their node to the room's owner, by direction."), []string{"direction"}),
		updates:   prometheus.NewCounterVec(opts("updates_total", "Updates from a room's owner to the other nodes in the room, by direction."), []string{"direction"}),
		data:      prometheus.NewCounterVec(opts("data_messages_total", "Data messages between nodes, by direction."), []string{"direction"}),
		dropped:   prometheus.NewCounterVec(opts("dropped_total", "Frames dropped, by reason."), []string{"reason"}),
		stale:     prometheus.NewCounter(opts("stale_epoch_refused_total", "Frames refused because they belong to an earlier epoch.")),
		forged:    prometheus.NewCounter(opts("forged_epoch_refused_total", "Decisions refused because the ownership table does not name their sender for their epoch.")),
		moves:     prometheus.NewCounter(opts("participants_moved_total", "Participants that moved to this node with their record.")),
		late:      prometheus.NewCounter(opts("reports_of_moved_refused_total", "Reports about a participant that were refused because it has moved to another node.")),
		resyncs:   prometheus.NewCounter(opts("resyncs_total", "Snapshots requested because an update was missed.")),
		refused:   prometheus.NewCounter(opts("streams_refused_total", "Malformed frames of other nodes that were refused.")),
		evictions: prometheus.NewCounter(opts("duplicate_identities_total", "Participants evicted because their identity joined again.")),
		tooMany:   prometheus.NewCounter(opts("participants_too_many_total", "Participants removed because a room exceeded its limit, after nodes had admitted them without reaching its owner.")),
		expired:   prometheus.NewCounter(opts("participants_expired_total", "Participants removed because their node stopped responding.")),
		takeovers: prometheus.NewCounter(opts("takeovers_total", "Room failovers: rooms that this node took over from a failed owner.")),

		lostVisits: prometheus.NewCounter(opts("visits_dropped_total", "Participants who joined and left a room without an owner, and whose events could wait no longer.")),
	}
	for _, r := range []Role{RoleOwner, RoleEdge, RoleProvisional} {
		m.rooms.WithLabelValues(string(r))
	}
	for _, dir := range []string{"in", "out"} {
		m.reports.WithLabelValues(dir)
		m.updates.WithLabelValues(dir)
		m.data.WithLabelValues(dir)
	}
	for _, r := range []string{dropQueueFull, dropRoomFull, dropLinkDown, dropUnknown, dropNoRoom, dropForeign, dropInvalid, dropEarly} {
		m.dropped.WithLabelValues(r)
	}
	reg.MustRegister(m.rooms, m.reports, m.updates, m.data, m.dropped, m.stale, m.forged, m.moves, m.late, m.resyncs, m.refused, m.evictions, m.tooMany, m.expired, m.takeovers, m.lostVisits)
	return m
}

// drop counts the frames that a feed has dropped.
func (m *metrics) drop(why cluster.Drop, frames int) {
	m.dropped.WithLabelValues(feedDrops[why]).Add(float64(frames))
}
