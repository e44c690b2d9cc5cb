package plan

import (
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/meridian-sfu/meridian/bench/internal/problems"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Overhead of packets on the wire.
const (
	rtpBytes  = 12 + 16 // header and the extensions sent to clients
	srtpBytes = 16      // tag of AEAD_AES_128_GCM (RFC 7714)
	ipBytes   = 20 + 8  // IPv4 and UDP

	// PacketOverhead is the total overhead.
	PacketOverhead = rtpBytes + srtpBytes + ipBytes

	packetBytes  = 1100 // of video per packet
	audioPackets = 50   // per second: 20 ms each
	dtxPackets   = 2.5  // per second of a silent participant
	dtxBytes     = 1
)

// Encoding is a simulcast version of a camera.
type Encoding struct {
	Height  int     `yaml:"height" json:"height"`           // pixels
	Bitrate float64 `yaml:"bits_per_second" json:"bitrate"` // of the payload
	Frames  float64 `yaml:"frames_per_second" json:"fps"`
	Packets float64 `yaml:"packets_per_second" json:"pps,omitempty"` // 0: derived from the others
}

// packets returns the packets per second. Frame sizes vary, so the last packet of a frame is half full on average.
func (e Encoding) packets() float64 {
	if e.Packets > 0 {
		return e.Packets
	}
	return e.Frames * max(1, e.Bitrate/8/e.Frames/packetBytes+0.5)
}

// Media describes what participants send and see.
type Media struct {
	// Encodings are those of a camera, the smallest first.
	Encodings []Encoding `yaml:"encodings"`
	// AudioRate is the payload of a speaking participant in bits per second.
	AudioRate float64 `yaml:"audio_bits_per_second"`
	// Speaking is the average number of participants heard at the same time.
	Speaking float64 `yaml:"speaking"`
	// Tiles are the heights of the pictures on a screen, the largest first; further participants are not visible.
	Tiles []int `yaml:"tiles"`
	// Everything means that cameras send all encodings, even those nobody watches, like clients without dynacast.
	Everything bool `yaml:"all_encodings"`
	// Codec scales the bitrates of Encodings, which are then those of VP8: "vp8", "h264", "vp9" or "av1". Empty: they hold as they are.
	Codec string `yaml:"codec"`
	// SubscriberKbit and PublisherKbit are the bitrate ceilings of each participant. 0 is none.
	SubscriberKbit float64 `yaml:"subscriber_kbit"`
	PublisherKbit  float64 `yaml:"publisher_kbit"`
}

// DefaultMedia returns the defaults of LiveKit-compatible clients with 720p cameras: three encodings, and a speaker with five small
// pictures.
func DefaultMedia() Media {
	return Media{
		Encodings: []Encoding{
			{Height: 180, Bitrate: 160e3, Frames: 20}, {Height: 360, Bitrate: 450e3, Frames: 20}, {Height: 720, Bitrate: 1700e3, Frames: 30},
		},
		AudioRate: 32e3, Speaking: 1.2, Tiles: []int{720, 180, 180, 180, 180, 180},
	}
}

// Validate returns every problem, joined.
func (m Media) Validate() error {
	check := problems.List{Prefix: "media."}
	check.Require(len(m.Encodings) > 0, "encodings: a camera needs at least one")
	for i, e := range m.Encodings {
		check.Require(e.Height > 0 && valid(e.Bitrate) && e.Bitrate > 0 && valid(e.Frames) && e.Frames > 0 && valid(e.Packets), "encodings: number %d needs positive height, bits_per_second and frames_per_second", i+1)
		check.Require(i == 0 || e.Height > m.Encodings[i-1].Height, "encodings: from the smallest to the largest, but number %d is %d lines after %d", i+1, e.Height, m.Encodings[max(i-1, 0)].Height)
	}
	check.Require(valid(m.AudioRate) && m.AudioRate > 0, "audio_bits_per_second must be positive")
	check.Require(valid(m.Speaking), "speaking must not be negative")
	check.Require(len(m.Tiles) > 0, "tiles: at least one is needed")
	check.Require(m.Codec == "" || codecRates[m.Codec] > 0, "codec must be %s, not %q", strings.Join(slices.Sorted(maps.Keys(codecRates)), ", "), m.Codec)
	check.Require(checkCeiling(m.SubscriberKbit), "subscriber_kbit must be from %d to %d, or 0 for none, not %g", mesh.MinCeiling, mesh.MaxCeiling, m.SubscriberKbit)
	check.Require(checkCeiling(m.PublisherKbit), "publisher_kbit must be from %d to %d, or 0 for none, not %g", mesh.MinCeiling, mesh.MaxCeiling, m.PublisherKbit)
	return check.Err()
}

// shown returns the encoding for a tile: the smallest that is at least as high.
func (m Media) shown(height int) int {
	for i, e := range m.Encodings {
		if e.Height >= height {
			return i
		}
	}
	return len(m.Encodings) - 1
}

// Call describes a call by region. Numbers are expected values, so they may be fractions.
type Call struct {
	// Microphones, Cameras and Watchers are the numbers of participants per region that send audio, send video and receive.
	Microphones, Cameras, Watchers []float64
	// Apart means that senders and watchers are different participants.
	Apart bool
}

// stream is a rate in packets and bytes per second.
type stream struct{ packets, bytes float64 }

func (s stream) times(f float64) stream { return stream{s.packets * f, s.bytes * f} }

func wire(packets, payload float64) stream {
	return stream{packets, payload + packets*(rtpBytes+srtpBytes+ipBytes)}
}

// voice returns the average stream of a microphone.
func (m Media) voice(microphones float64) stream {
	if microphones == 0 {
		return stream{}
	}
	speaking := min(m.Speaking/microphones, 1)
	return wire(speaking*audioPackets+(1-speaking)*dtxPackets, speaking*m.AudioRate/8+(1-speaking)*dtxPackets*dtxBytes)
}

// Loads returns the load of a call for each region, and the bytes per second between each pair of regions. overhead is what links
// add to media.
func (m Media) Loads(c Call, overhead float64) (loads []Load, between [][]float64) {
	m = m.sent()
	regions := len(c.Watchers)
	loads, between = make([]Load, regions), make([][]float64, regions)
	microphones, cameras := sum(c.Microphones), sum(c.Cameras)
	voice := m.voice(microphones)
	watched := m.wanted(cameras, sum(c.Watchers), c.Apart)
	for i := range regions {
		between[i] = make([]float64, regions)
		l := &loads[i]
		l.Clients = c.Watchers[i]
		if c.Apart {
			l.Clients += max(c.Microphones[i], c.Cameras[i])
		}
		in := voice.times(c.Microphones[i])
		l.AudioIn = in.packets
		l.BytesIn = in.bytes
		for e := range m.Encodings {
			if up := m.camera(e).times(c.Cameras[i]); m.Everything {
				l.VideoIn, l.BytesIn = l.VideoIn+up.packets, l.BytesIn+up.bytes
			} else if cameras > 0 {
				up = up.times(min(1, watched[e]/cameras))
				l.VideoIn, l.BytesIn = l.VideoIn+up.packets, l.BytesIn+up.bytes
			}
		}
		// Participants do not receive their own media.
		others := microphones
		if !c.Apart && microphones > 0 {
			others -= min(1, microphones/sum(c.Watchers))
		}
		out := voice.times(others * c.Watchers[i])
		l.AudioOut, l.BytesOut = out.packets, out.bytes
		for e, n := range m.seen(cameras, sum(c.Watchers), c.Apart) {
			out := m.camera(e).times(n * c.Watchers[i])
			l.VideoOut, l.BytesOut = l.VideoOut+out.packets, l.BytesOut+out.bytes
			l.Pictures += m.Encodings[e].Frames * n * c.Watchers[i]
		}
	}
	for i := range regions {
		for j := range regions {
			if i == j || c.Watchers[j] == 0 {
				continue
			}
			cross := voice.times(c.Microphones[i])
			if cameras > 0 {
				for e := range m.Encodings {
					s := m.camera(e).times(watched[e] * c.Cameras[i] / cameras)
					cross = stream{cross.packets + s.packets, cross.bytes + s.bytes}
				}
			}
			bytes := cross.bytes * (1 + overhead)
			between[i][j] = bytes
			loads[i].TrunkOut, loads[i].TrunkBytesOut = loads[i].TrunkOut+cross.packets, loads[i].TrunkBytesOut+bytes
			loads[j].TrunkIn, loads[j].TrunkBytesIn = loads[j].TrunkIn+cross.packets, loads[j].TrunkBytesIn+bytes
		}
	}
	return loads, between
}

func (m Media) camera(encoding int) stream {
	e := m.Encodings[encoding]
	return wire(e.packets(), e.Bitrate/8)
}

// seen returns how many pictures of each encoding a watcher receives. One with fewer frames counts as a part.
func (m Media) seen(cameras, watchers float64, apart bool) []float64 {
	others := cameras
	if !apart && watchers > 0 {
		others -= min(1, cameras/watchers)
	}
	out := make([]float64, len(m.Encodings))
	for _, l := range m.fitting(int(min(max(math.Ceil(others), 0), float64(len(m.Tiles))))) {
		out[l.encoding] += l.share * math.Min(1, others)
		others--
	}
	return out
}

// wanted returns for each encoding the number of cameras that somebody watches in it. The larger tiles show speakers, so all
// screens show the same few participants there; a speaker sees the previous one.
func (m Media) wanted(cameras, watchers float64, apart bool) []float64 {
	out := m.seen(cameras, watchers, apart)
	for e := range out {
		if out[e] > 0 && !apart {
			out[e]++
		}
		out[e] = min(out[e], cameras)
	}
	return out
}

func sum(v []float64) float64 {
	total := 0.0
	for _, x := range v {
		total += x
	}
	return total
}
