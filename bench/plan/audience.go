package plan

import (
	"fmt"
	"maps"
	"slices"

	"github.com/meridian-sfu/meridian/bench/internal/problems"
)

// Audience is a kind of event at which few people send and many watch. The plan takes it to fall into the busiest hour of the calls.
type Audience struct {
	// From is the region of the people who send.
	From string `yaml:"from"`
	// Microphones and Cameras are the numbers of their sources.
	Microphones float64 `yaml:"microphones"`
	Cameras     float64 `yaml:"cameras"`
	// Viewers is the number of viewers of one event, by region.
	Viewers map[string]float64 `yaml:"viewers"`
	// Minutes is the length of an event.
	Minutes float64 `yaml:"minutes" unit:"minute"`
	// PerMonth is the number of events in a month.
	PerMonth float64 `yaml:"per_month"`
	// AtOnce is the most events that run at the same time. 0 means 1.
	AtOnce float64 `yaml:"at_once"`
	// JoinMinutes is the time within which all viewers arrive. 0 means 5.
	JoinMinutes float64 `yaml:"join_minutes" unit:"minute"`
	// Recorded means that all events are recorded.
	Recorded bool `yaml:"recorded"`
	// WebRTC is the most viewers of one event that get WebRTC, from all regions in proportion. The others get HLS by a CDN. Nil means all.
	WebRTC *float64 `yaml:"webrtc_viewers"`
	// Encoder is nil if the stage sends by WebRTC.
	Encoder *Encoder `yaml:"encoder"`
}

const (
	maxViewers         = 1e6
	maxSources         = 1000
	defaultJoinMinutes = 5
	// maxTreeNodes is the most nodes of a region that a source's tree serves with its usual fan-out (cascade/route).
	maxTreeNodes = 440
	// A node admits so many joins a second by default: limits.joins_per_room, and limits.joins for each processor.
	joinsPerRoom, joinsPerCore = 200, 100
)

func (a Audience) atOnce() float64 { return max(1, a.AtOnce) }

func (a Audience) viewers() float64 { return sum(slices.Sorted(maps.Values(a.Viewers))) }

func (a Audience) webRTCShare() float64 {
	if a.WebRTC == nil || *a.WebRTC >= a.viewers() {
		return 1
	}
	return *a.WebRTC / a.viewers()
}

func (a Audience) hlsViewers() float64 { return a.viewers() * (1 - a.webRTCShare()) }

func (a Audience) validate(number int, regions map[string]Region) error {
	check := problems.List{Prefix: fmt.Sprintf("audiences, number %d: ", number)}
	_, known := regions[a.From]
	check.Require(known, "from: %q is not among the regions (%s)", a.From, names(regions))
	total := 0.0
	for _, name := range slices.Sorted(maps.Keys(a.Viewers)) {
		_, known := regions[name]
		check.Require(known, "viewers: %q is not among the regions (%s)", name, names(regions))
		check.Require(valid(a.Viewers[name]), "viewers.%s must not be negative", name)
		total += a.Viewers[name]
	}
	check.Require(total > 0 && total <= maxViewers, "viewers must add up to more than 0 and at most %.0f, not %g", float64(maxViewers), total)
	check.Require(a.WebRTC == nil || valid(*a.WebRTC), "webrtc_viewers must be 0 or more: leave it out if all viewers get WebRTC")
	if a.Encoder != nil {
		a.Encoder.check(&check)
	}
	check.Require(a.Microphones >= 0 && a.Cameras >= 0 && a.Microphones+a.Cameras > 0 && a.Microphones+a.Cameras <= maxSources,
		"microphones and cameras must add up to more than 0 and at most %d", maxSources)
	check.Require(amount(a.Minutes) && a.Minutes > 0, "minutes must be positive, not %g", a.Minutes)
	check.Require(amount(a.PerMonth) && a.PerMonth > 0, "per_month must be positive, not %g", a.PerMonth)
	check.Require(a.AtOnce >= 0 && a.AtOnce <= 10_000, "at_once must be 1 to 10000, not %g", a.AtOnce)
	check.Require(a.JoinMinutes == 0 || amount(a.JoinMinutes) && a.JoinMinutes >= 1.0/60, "join_minutes must be a second or more, not %g", a.JoinMinutes)
	check.Require(!(a.PerMonth*a.Minutes/60 > a.atOnce()*hoursPerMonth*(1+1e-9)),
		"%g events of %g minutes do not fit into a month with %g at once: raise at_once", a.PerMonth, a.Minutes, a.atOnce())
	return check.Err()
}

// call returns an event as a call, with the viewers that get WebRTC.
func (a Audience) call(names []string) Call {
	c := Call{Microphones: make([]float64, len(names)), Cameras: make([]float64, len(names)), Watchers: make([]float64, len(names)), Apart: true}
	for i, name := range names {
		if c.Watchers[i] = a.Viewers[name] * a.webRTCShare(); name == a.From {
			c.Microphones[i], c.Cameras[i] = a.Microphones, a.Cameras
		}
	}
	return c
}

// flows returns the load of one event while its viewers arrive. They spread over all nodes of their regions, which count has. A source
// enters a region once, and the region's tree brings one copy to each further node.
func (a Audience) flows(m Media, names []string, count []int, overhead float64) flows {
	call, from := a.call(names), slices.Index(names, a.From)
	var f flows
	f.loads, f.between = m.Loads(call, overhead)

	people := []float64{max(a.Microphones, a.Cameras)}
	stage, _ := m.Loads(Call{Microphones: []float64{a.Microphones}, Cameras: []float64{a.Cameras}, Watchers: people}, 0)
	f.loads[from] = f.loads[from].Plus(Load{AudioOut: stage[0].AudioOut, VideoOut: stage[0].VideoOut, Pictures: stage[0].Pictures, BytesOut: stage[0].BytesOut})

	one, _ := m.Loads(Call{Microphones: []float64{a.Microphones, 0}, Cameras: []float64{a.Cameras, 0}, Watchers: []float64{0, 1}, Apart: true}, 0)
	sources := stream{one[0].TrunkOut, one[0].TrunkBytesOut}
	seconds := 60 * a.JoinMinutes
	if seconds == 0 {
		seconds = 60 * defaultJoinMinutes
	}
	for i, viewers := range call.Watchers {
		if viewers == 0 && i != from {
			continue
		}
		nodes := max(1, min(float64(count[i]), viewers, maxTreeNodes))
		f.send(i, i, sources.times(nodes-1), overhead)
		l := &f.loads[i]
		l.Joins, l.ViewerJoins, l.JoinsHeard = viewers/seconds, viewers/seconds, (nodes*sum(call.Watchers)-viewers)/seconds
	}
	return f
}
