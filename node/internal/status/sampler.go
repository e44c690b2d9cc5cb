package status

import (
	"math"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/gossip"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/usage"
	"github.com/meridian-sfu/meridian/node/internal/edge"
	"github.com/meridian-sfu/meridian/node/internal/load"
	"github.com/meridian-sfu/meridian/sfu/localroom"
	"github.com/meridian-sfu/meridian/sfu/room"
)

// SamplerDeps has what NewSampler builds on.
type SamplerDeps struct {
	Gossip  *gossip.Gossip
	Cluster *cluster.Cluster
	Rooms   *localroom.Registry
	Load    *load.Meter
	Origins *edge.Origins
	Metrics prometheus.Gatherer // may be nil
}

// Sampler takes the samples of the node's history. Only the goroutine of usage.Collector uses it.
type Sampler struct {
	cfg  Config
	deps SamplerDeps

	audiences map[mesh.RoomName]bool // of the sample before
}

// NewSampler creates the sampler.
func NewSampler(cfg Config, deps SamplerDeps) *Sampler {
	return &Sampler{cfg: cfg, deps: deps}
}

// Look takes a sample of the time between since and now.
func (s *Sampler) Look(since, now time.Time) usage.Sample {
	sample := usage.Sample{Level: s.regionLevel()}
	sample.Sums.Seats = float64(s.deps.Rooms.Attached()) * usage.Interval.Seconds()
	audiences := map[mesh.RoomName]bool{}
	for _, r := range s.deps.Rooms.All() {
		var seen usage.Room
		r.View(func(state *room.Room) { seen = countRoom(state, s.cfg.Node, since, now) })
		if sample.AddRoom(&seen, s.audiences[r.Name()]); seen.IsAudience() {
			audiences[r.Name()] = true
		}
	}
	s.audiences = audiences
	for country, clients := range s.deps.Origins.Countries() {
		sample.AddCountry(country, clients)
	}
	s.readMetrics(&sample)
	return sample
}

// regionLevel adds up what the nodes of this region have published.
func (s *Sampler) regionLevel() (l usage.Level) {
	unlimited, own := false, s.deps.Load.CPU()
	for _, m := range s.deps.Gossip.Members() {
		if m.Region != s.cfg.Region || !s.deps.Cluster.Alive(m.ID) {
			continue
		}
		l.Participants, l.CPU, l.Egress = l.Participants+float64(m.Load.Participants), l.CPU+likelyCPU(m.Load.CPU, own),
			l.Egress+float64(m.Load.EgressBitrate)
		if !m.Draining {
			l.Nodes, l.Capacity, unlimited = l.Nodes+1, l.Capacity+float64(m.Load.Capacity), unlimited || m.Load.Capacity == 0
		}
	}
	if unlimited {
		l.Capacity = 0
	}
	return l
}

// likelyCPU returns the share of its cores that a node uses. Gossip leaves out small changes, so that a lightly loaded
// region would show none. Where it allows this node's own share, that is the better figure.
func likelyCPU(published, own float64) float64 {
	if math.Abs(published-own) <= load.CPUStep {
		return own
	}
	return published
}

// countRoom counts the people of a room. Those of this node count as having joined if they did between two times.
func countRoom(state *room.Room, self mesh.NodeID, since, now time.Time) (r usage.Room) {
	for p := range state.All() {
		if r.Recorded = r.Recorded || roleName(&p) == "recorder"; p.Helper() {
			continue
		}
		r.People, r.Senders = r.People+1, r.Senders+min(1, len(p.Sources))
		if at, found := slices.BinarySearch(r.Regions, string(p.Region)); !found {
			r.Regions = slices.Insert(r.Regions, at, string(p.Region))
		}
		if p.Node != self {
			continue
		}
		r.Here, r.SendersHere = r.Here+1, r.SendersHere+min(1, len(p.Sources))
		if !p.JoinedAt.Before(since) && p.JoinedAt.Before(now) {
			r.Joined++
		}
		if p.Attributes[mesh.DirectAttribute] != "" {
			r.Direct++
		}
		for _, source := range p.Sources {
			switch {
			case source.Muted:
			case source.Kind == mesh.Audio:
				r.Microphones++
			default:
				r.Cameras++
			}
		}
	}
	return r
}

// readMetrics adds what the node's parts count for their metrics.
func (s *Sampler) readMetrics(to *usage.Sample) {
	if s.deps.Metrics == nil {
		return
	}
	sums := &to.Sums
	wanted := map[string]*float64{ // by the name, and the values of the labels direction and kind
		"process_resident_memory_bytes":        &to.Level.Memory,
		"meridian_calls_inboxes":               &sums.Devices,
		"meridian_calls_started_total":         &sums.Rings,
		"meridian_calls_pushes_total":          &sums.Pushes,
		"meridian_sfm_packets_total out audio": &sums.AudioPackets,
		"meridian_sfm_packets_total out video": &sums.VideoPackets,
		"meridian_sfm_bytes_total out audio":   &sums.AudioBytes,
		"meridian_sfm_bytes_total out video":   &sums.VideoBytes,
		"meridian_turn_bytes_total out":        &sums.RelayedBytes,
	}
	families, _ := s.deps.Metrics.Gather() // It returns all that it could gather.
	for _, family := range families {
		for _, m := range family.GetMetric() {
			name := family.GetName()
			for _, label := range m.GetLabel() {
				if label.GetName() == "direction" || label.GetName() == "kind" {
					name += " " + label.GetValue()
				}
			}
			if v := wanted[name]; v != nil {
				*v += m.GetCounter().GetValue() + m.GetGauge().GetValue()
			}
		}
	}
	sums.Devices *= usage.Interval.Seconds()
}
