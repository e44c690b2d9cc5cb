package usage

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"
)

// Sums is what the clients of a node did in some time. Times are seconds, summed over the participants.
type Sums struct {
	Seats float64 `json:"seat_seconds,omitempty"` // of all participants, counted as for Level.Participants

	// These are of people in calls.
	Joins     float64            `json:"joins,omitempty"`
	Cameras   float64            `json:"camera_seconds,omitempty"`
	Recorded  float64            `json:"recorded_seconds,omitempty"`
	Direct    float64            `json:"direct_seconds,omitempty"`
	Sizes     map[int]float64    `json:"seconds_by_size,omitempty"`    // by the number of people in the room
	Regions   map[string]float64 `json:"seconds_by_regions,omitempty"` // by the room's sorted regions: "eu-west/us-east"
	Countries map[string]float64 `json:"seconds_by_country,omitempty"` // of all clients that have a known one

	// These are of audiences. A node counts the part of an event that its share of the room's people makes.
	Events           float64 `json:"events,omitempty"`
	EventSeconds     float64 `json:"event_seconds,omitempty"`
	RecordedEvents   float64 `json:"recorded_event_seconds,omitempty"`
	Viewers          float64 `json:"viewer_seconds,omitempty"`
	StageMicrophones float64 `json:"stage_microphone_seconds,omitempty"`
	StageCameras     float64 `json:"stage_camera_seconds,omitempty"`

	Devices float64 `json:"device_seconds,omitempty"` // connected to be rung
	Counters
}

// Counters are amounts that a node counts from its start.
type Counters struct {
	Rings  float64 `json:"rings,omitempty"`
	Pushes float64 `json:"pushes,omitempty"`

	// These are of RTP to clients.
	AudioPackets float64 `json:"audio_packets,omitempty"`
	AudioBytes   float64 `json:"audio_bytes,omitempty"`
	VideoPackets float64 `json:"video_packets,omitempty"`
	VideoBytes   float64 `json:"video_bytes,omitempty"`
	RelayedBytes float64 `json:"relayed_bytes,omitempty"` // all that TURN has sent to clients
}

func (c *Counters) fields() []*float64 {
	return []*float64{&c.Rings, &c.Pushes, &c.AudioPackets, &c.AudioBytes, &c.VideoPackets, &c.VideoBytes, &c.RelayedBytes}
}

// since returns what was counted after before.
func (c Counters) since(before Counters) Counters {
	old := before.fields()
	for i, v := range c.fields() {
		*v = max(0, *v-*old[i])
	}
	return c
}

func (s *Sums) fields() []*float64 {
	return append(s.Counters.fields(), &s.Seats, &s.Joins, &s.Cameras, &s.Recorded, &s.Direct, &s.Events, &s.EventSeconds, &s.RecordedEvents,
		&s.Viewers, &s.StageMicrophones, &s.StageCameras, &s.Devices)
}

// maxKeys bounds each map of a Sums.
const maxKeys = 256

// Add adds a multiple of other sums.
func (s *Sums) Add(o Sums, times float64) {
	other := o.fields()
	for i, v := range s.fields() {
		*v += *other[i] * times
	}
	addAll(&s.Sizes, o.Sizes, times)
	addAll(&s.Regions, o.Regions, times)
	addAll(&s.Countries, o.Countries, times)
}

func addAll[K cmp.Ordered](to *map[K]float64, from map[K]float64, times float64) {
	for _, key := range slices.Sorted(maps.Keys(from)) {
		add(to, key, from[key]*times)
	}
}

// add adds to the amount of a key. A full map takes no new key.
func add[K comparable](to *map[K]float64, key K, amount float64) {
	if *to == nil {
		*to = map[K]float64{}
	}
	if _, known := (*to)[key]; known || len(*to) < maxKeys {
		(*to)[key] += amount
	}
}

// Room is a room at the time of a sample, as a node with people in it sees it. Agents and recorders are no people.
type Room struct {
	People, Senders int      // on all nodes; Senders have a source
	Regions         []string // of the people, sorted
	Recorded        bool

	// These are on this node.
	Here, Joined         int // Joined came after the sample before
	SendersHere          int
	Direct               int // get their media on a direct path
	Microphones, Cameras int // those that are on
}

// An audience has at least minAudience people, and at least viewersPerSender for each one who sends.
const (
	minAudience      = 50
	viewersPerSender = 10
)

// IsAudience reports whether few of the room's many people send.
func (r *Room) IsAudience() bool {
	return r.People >= minAudience && r.Senders > 0 && r.People >= viewersPerSender*r.Senders
}

// Sample is one look at a node. It stands for the time of Interval.
type Sample struct {
	Level Level
	Sums  Sums
}

// Interval is the time between two samples.
const Interval = 15 * time.Second

// AddRoom adds a room. again says that it was an audience in the sample before.
func (s *Sample) AddRoom(r *Room, again bool) {
	if r.Here == 0 {
		return
	}
	sums, seconds, recorded := &s.Sums, Interval.Seconds(), 0.0
	if r.Recorded {
		recorded = 1
	}
	if !r.IsAudience() {
		here := float64(r.Here) * seconds
		sums.Joins, sums.Cameras, sums.Recorded = sums.Joins+float64(r.Joined), sums.Cameras+float64(r.Cameras)*seconds, sums.Recorded+recorded*here
		sums.Direct += float64(r.Direct) * seconds
		add(&sums.Sizes, rounded(r.People), here)
		add(&sums.Regions, strings.Join(r.Regions, "/"), here)
		return
	}
	part := float64(r.Here) / float64(r.People)
	if !again {
		sums.Events += part
	}
	s.Level.Viewers += float64(r.Here)
	sums.EventSeconds, sums.RecordedEvents = sums.EventSeconds+part*seconds, sums.RecordedEvents+recorded*part*seconds
	sums.Viewers += float64(r.Here-r.SendersHere) * seconds
	sums.StageMicrophones, sums.StageCameras = sums.StageMicrophones+float64(r.Microphones)*seconds, sums.StageCameras+float64(r.Cameras)*seconds
}

// AddCountry adds the clients of a country.
func (s *Sample) AddCountry(code string, clients int) {
	add(&s.Sums.Countries, code, float64(clients)*Interval.Seconds())
}

// rounded keeps one digit of sizes above 20, so that there are few of them.
func rounded(size int) int {
	unit := 1
	for size > 20 && size/unit >= 10 {
		unit *= 10
	}
	return (size + unit/2) / unit * unit
}
