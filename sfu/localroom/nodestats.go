package localroom

import (
	"maps"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/session"
)

// This file reads what the samples of a room's clients have in common: the node's load, the ways from other nodes, and which sources were muted.

// Hop says from where this node pulls the sources that are published on Origin.
type Hop struct {
	Origin, From mesh.NodeID
	Detour       bool // From is in a third region.
}

// Way describes how sources come over a Hop. The counters are of the link from Hop.From, and may begin anew.
type Way struct {
	From, Via             mesh.Region
	RTT                   time.Duration // of the whole way
	EarlierLoss           float64       // share of packets that Hop.From has lost recently, before repair
	Packets, Missed, Lost int64         // Missed counts losses before repair, and Lost after.
	Frozen                time.Duration
}

// nodeStatsAge is how long a reading serves all clients of a room.
const nodeStatsAge = 100 * time.Millisecond

// nodeStats is one reading. It is never changed.
type nodeStats struct {
	at           time.Time
	cpu, stalled time.Duration
	hops         map[mesh.SourceID]Hop
	ways         map[Hop]Way
}

func (r *Room) readNodeStats(now time.Time) *nodeStats {
	if x := r.nodeStats; x != nil && now.Sub(x.at) < nodeStatsAge {
		return x
	}
	deps := &r.rooms.deps
	x := &nodeStats{at: now, cpu: deps.CPUTime(), stalled: deps.Media.Stalled(), hops: make(map[mesh.SourceID]Hop, len(r.remotes)), ways: map[Hop]Way{}}
	for id, m := range r.remotes {
		if way, ok := deps.Upstreams.Way(m.key); ok && way.From != "" {
			hop := Hop{Origin: m.key.Origin, From: way.From, Detour: way.Detour()}
			if _, known := x.ways[hop]; !known {
				x.ways[hop] = deps.Way(hop)
			}
			x.hops[id] = hop
		}
	}
	r.nodeStats = x
	return x
}

// loadSince describes the node between two readings.
func (x *nodeStats) loadSince(before *nodeStats) session.NodeLoad {
	return session.NodeLoad{CPU: min(float64(x.cpu-before.cpu)/float64(x.at.Sub(before.at)), 1), StallMs: milliseconds(x.stalled - before.stalled)}
}

// pathSince returns the worst of the ways by which a client's sources have come between two readings. If a source has changed its way, the former
// one counts as well, and the result names the present one. The former way may stay silent for good, so its silence counts only up to
// frozenMs, the time for which the client's pictures stood still.
func (s *Session) pathSince(before, now *nodeStats, frozenMs int) (worst session.Path) {
	seen := map[[2]Hop]bool{}
	for id := range s.media {
		id = s.receivedMedia(id)
		hop, remote := now.hops[id]
		former := before.hops[id]
		if !remote || seen[[2]Hop{former, hop}] {
			continue
		}
		seen[[2]Hop{former, hop}] = true
		p := now.pathSince(before, hop, now.ways[hop])
		if former != hop && former.Origin == hop.Origin {
			q := now.pathSince(before, former, s.room.rooms.deps.Way(former))
			p.Loss, p.Unrepaired, p.FrozenMs = max(p.Loss, q.Loss), max(p.Unrepaired, q.Unrepaired), max(p.FrozenMs, min(q.FrozenMs, frozenMs))
		}
		if worst == (session.Path{}) || harm(p) > harm(worst) {
			worst = p
		}
	}
	return worst
}

// pathSince describes a way since an earlier reading. A link is silent, too, while this node does not run.
func (x *nodeStats) pathSince(before *nodeStats, hop Hop, w Way) session.Path {
	p := session.Path{From: w.From, Via: w.Via, RTTMs: milliseconds(w.RTT), Loss: w.EarlierLoss}
	if was, known := before.ways[hop]; known && w.Packets >= was.Packets {
		packets := w.Packets - was.Packets
		p.Loss, p.Unrepaired = together(p.Loss, share(w.Missed-was.Missed, packets)), share(w.Lost-was.Lost, packets)
		p.FrozenMs = milliseconds(min(w.Frozen-was.Frozen-(x.stalled-before.stalled), x.at.Sub(before.at)))
	}
	return p
}

// harm orders paths. It is roughly the share of the media that is missing; the round trip decides between paths without faults.
func harm(p session.Path) float64 {
	return float64(p.FrozenMs)/float64(qualityInterval.Milliseconds()) + p.Unrepaired + p.Loss/4 + float64(p.RTTMs)/1e6
}

// startTime is how long a source may take to flow once it is wanted or unmuted.
const startTime = 3 * time.Second

// mutes has, for each source that was muted recently, when it was unmuted. That time is zero while it is muted.
type mutes map[mesh.SourceID]time.Time

func (m mutes) note(source *mesh.Source) {
	if at, known := m[source.ID]; source.Muted {
		m[source.ID] = time.Time{}
	} else if known && at.IsZero() {
		m[source.ID] = time.Now()
	}
}

// flowed reports whether a source has had to flow all the time since a moment.
func (m mutes) flowed(source *mesh.Source, since time.Time) bool {
	at, known := m[source.ID]
	return !source.Muted && (!known || !at.IsZero() && since.Sub(at) >= startTime)
}

func (m mutes) expire(now time.Time, find func(mesh.SourceID) (mesh.Source, bool)) {
	maps.DeleteFunc(m, func(id mesh.SourceID, at time.Time) bool {
		_, there := find(id)
		return !there || !at.IsZero() && now.Sub(at) > startTime+3*qualityInterval
	})
}
