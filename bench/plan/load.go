package plan

import "math"

// Load is the work of a node or a region per second. Packets are RTP; bytes are those of the IP packets, which clouds charge for.
type Load struct {
	Clients float64 `json:"clients"` // connected clients
	Joins   float64 `json:"joins_per_s"`

	AudioIn  float64 `json:"audio_in_pps"`
	VideoIn  float64 `json:"video_in_pps"`
	AudioOut float64 `json:"audio_out_pps"`
	VideoOut float64 `json:"video_out_pps"`
	Pictures float64 `json:"pictures_out_per_s"` // pictures contained in VideoOut; the packets of a picture are sent together
	TrunkIn  float64 `json:"trunk_in_pps"`       // from other nodes
	TrunkOut float64 `json:"trunk_out_pps"`

	BytesIn       float64 `json:"bytes_in_per_s"` // from clients
	BytesOut      float64 `json:"bytes_out_per_s"`
	TrunkBytesIn  float64 `json:"trunk_bytes_in_per_s"`
	TrunkBytesOut float64 `json:"trunk_bytes_out_per_s"`

	Relayed float64 `json:"turn_pps,omitempty"` // those of the packets from and to clients that pass TURN

	Recorded     float64 `json:"recorded_pps,omitempty"`
	StoredBytes  float64 `json:"stored_bytes_per_s,omitempty"` // sources and composed files, as they are uploaded
	DiskBytes    float64 `json:"disk_bytes_per_s,omitempty"`
	ComposeCores float64 `json:"compose_cores,omitempty"`

	TranscodeCores float64 `json:"transcode_cores,omitempty"`    // for encoders
	OriginBytes    float64 `json:"origin_bytes_per_s,omitempty"` // of HLS, to a CDN

	Devices float64 `json:"devices,omitempty"` // connected to be rung
	Rings   float64 `json:"rings_per_s,omitempty"`
	Pushes  float64 `json:"pushes_per_s,omitempty"`

	ViewerJoins float64 `json:"viewer_joins_per_s,omitempty"` // those of Joins that enter an audience
	JoinsHeard  float64 `json:"joins_heard_per_s,omitempty"`  // joins of viewers at other nodes, once for each node that learns of them
}

// vector returns pointers to all fields, for element-wise operations.
func (l *Load) vector() [25]*float64 {
	return [...]*float64{
		&l.Clients, &l.Joins, &l.AudioIn, &l.VideoIn, &l.AudioOut, &l.VideoOut, &l.Pictures, &l.TrunkIn, &l.TrunkOut,
		&l.BytesIn, &l.BytesOut, &l.TrunkBytesIn, &l.TrunkBytesOut,
		&l.Relayed, &l.Recorded, &l.StoredBytes, &l.DiskBytes, &l.ComposeCores, &l.Devices, &l.Rings, &l.Pushes, &l.ViewerJoins, &l.JoinsHeard,
		&l.TranscodeCores, &l.OriginBytes,
	}
}

// Plus returns the sum of two loads.
func (l Load) Plus(o Load) Load {
	other := o.vector()
	for i, v := range l.vector() {
		*v += *other[i]
	}
	return l
}

// Times returns the load multiplied by a factor.
func (l Load) Times(f float64) Load {
	for _, v := range l.vector() {
		*v *= f
	}
	return l
}

// Need is the resources that a Load requires.
type Need struct {
	Cores  float64 `json:"cores"`
	Memory float64 `json:"memory_bytes"`
	Egress float64 `json:"egress_bps"` // to clients, other nodes, the storage and a CDN

	Disk        float64 `json:"disk_bytes_per_s,omitempty"`
	ViewerJoins float64 `json:"viewer_joins_per_s,omitempty"`
}

// Calibration holds the costs of Meridian on one type of machine, measured by `meridian bench calibrate`. Times are processor time
// of one core, user and system.
type Calibration struct {
	Machine string `json:"machine"` // the measured machine: processor, cores, kernel
	Version string `json:"version"` // of Meridian
	Date    string `json:"date"`

	Base     float64 `json:"base_cores"`              // a single node without clients
	Link     float64 `json:"link_cores"`              // keeping in touch with another node
	Client   float64 `json:"client_us_per_s"`         // a connected client, including its feedback
	Join     float64 `json:"join_us"`                 // a client that joins and leaves
	AudioIn  float64 `json:"audio_in_us_per_packet"`  // from a client
	VideoIn  float64 `json:"video_in_us_per_packet"`  // from a client
	AudioOut float64 `json:"audio_out_us_per_packet"` // to a client
	VideoOut float64 `json:"video_out_us_per_packet"` // to a client
	Picture  float64 `json:"picture_out_us"`          // a picture to a client, regardless of its packets
	Trunk    float64 `json:"trunk_us_per_packet"`     // between nodes, on each side

	TrunkOverhead float64 `json:"trunk_overhead"` // additional bytes between nodes, as a share of the media's own

	BaseMemory   float64 `json:"base_memory_bytes"`
	ClientMemory float64 `json:"client_memory_bytes"`
	InMemory     float64 `json:"incoming_memory_bytes_per_pps"` // memory for incoming streams, per packet and second

	Services ServiceCosts `json:"services,omitzero"`

	Checks []Check `json:"held_against"`
}

const micro = 1e-6

// Among returns the costs of nodes that each keep in touch with the given number of others.
func (c Calibration) Among(others float64) Calibration {
	c.Base += c.Link * others
	return c
}

// Need returns the resources for a load shared by the given number of nodes.
func (c Calibration) Need(l Load, nodes float64) Need {
	cores, memory := c.Services.need(l)
	return Need{
		Cores: cores + nodes*c.Base + micro*(c.Client*l.Clients+c.Join*l.Joins+c.AudioIn*l.AudioIn+c.VideoIn*l.VideoIn+
			c.AudioOut*l.AudioOut+c.VideoOut*l.VideoOut+c.Picture*l.Pictures+c.Trunk*(l.TrunkIn+l.TrunkOut)),
		Memory: memory + nodes*c.BaseMemory + c.ClientMemory*l.Clients + c.InMemory*(l.AudioIn+l.VideoIn+l.TrunkIn),
		Egress: 8 * (l.BytesOut + l.TrunkBytesOut + l.StoredBytes + l.OriginBytes),
		Disk:   l.DiskBytes, ViewerJoins: l.ViewerJoins,
	}
}

// valid reports whether a number is finite and not negative.
func valid(v float64) bool { return v >= 0 && !math.IsInf(v, 0) && !math.IsNaN(v) }

// maxAmount keeps the numbers of nodes within what an int holds.
const maxAmount = 1e10

func amount(v float64) bool { return v >= 0 && v <= maxAmount }

func share(v float64) bool { return v >= 0 && v <= 1 }
