package plan

import (
	"slices"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// This file applies a scenario's codec and bitrate ceilings to its cameras.

// codecRates has the bitrate that each codec needs for the quality of VP8, as a share of that one's.
var codecRates = map[string]float64{"vp8": 1, "h264": 1, "vp9": 0.77, "av1": 0.77}

const (
	// codecGainFrom is the height from which codecRates hold. Below it, VP9 needs VP8's bitrate.
	codecGainFrom = 360
	// ceilingUse is the share of a ceiling that layers may take. The rest is a node's margin for keyframes.
	ceilingUse = 0.9
	// leastLayer is the share of its bitrate below which libwebrtc stops a simulcast encoding.
	leastLayer = 0.35
)

// temporalRates are the shares of an encoding's bitrate up to each of libwebrtc's three temporal layers.
var temporalRates = []float64{0.4, 0.6, 1}

func checkCeiling(kbit float64) bool {
	return amount(kbit) && (kbit == 0 || kbit >= mesh.MinCeiling && kbit <= mesh.MaxCeiling)
}

// srtpBits returns the bits per second that a ceiling counts.
func (s stream) srtpBits() float64 { return 8 * (s.bytes - s.packets*ipBytes) }

// sent returns m with the encodings that cameras send in its codec and under its publisher ceiling.
func (m Media) sent() Media {
	if m.Codec == "" && m.PublisherKbit == 0 {
		return m
	}
	m.Encodings = slices.Clone(m.Encodings)
	room := ceilingUse*1000*m.PublisherKbit - m.voice(1).srtpBits()
	for i := range m.Encodings {
		e := &m.Encodings[i]
		if rate, known := codecRates[m.Codec]; known && e.Height >= codecGainFrom {
			e.Bitrate, e.Packets = e.Bitrate*rate, e.Packets*rate
		}
		if m.PublisherKbit == 0 {
			continue
		}
		need := m.camera(i).srtpBits()
		if part := room / need; part < leastLayer && i > 0 {
			m.Encodings = m.Encodings[:i]
			break
		} else if part = max(part, 0.1); part < 1 {
			e.Bitrate, e.Packets = e.Bitrate*part, e.Packets*part
		}
		room -= need
	}
	m.Codec, m.PublisherKbit = "", 0
	return m
}

// layer is an encoding up to one of its temporal layers, which has a share of its bitrate.
type layer struct {
	encoding int
	share    float64
}

// fitting returns the layer that a watcher gets for each of its first tiles. Under a ceiling they rise together, as a node raises them.
func (m Media) fitting(tiles int) []layer {
	got := make([]layer, tiles)
	if m.SubscriberKbit == 0 {
		for i := range got {
			got[i] = layer{m.shown(m.Tiles[i]), 1}
		}
		return got
	}
	bits := func(l layer) float64 { return l.share * m.camera(l.encoding).srtpBits() }
	room := ceilingUse*1000*m.SubscriberKbit - m.voice(1).srtpBits()
	for e := range m.Encodings {
		for _, share := range temporalRates[min(e, 1):] { // A node does not switch up to a quarter of the frames.
			for i, has := range got {
				if next := (layer{e, share}); e <= m.shown(m.Tiles[i]) && bits(next)-bits(has) <= room {
					got[i], room = next, room-bits(next)+bits(has)
				}
			}
		}
	}
	return got
}

// leastKbit returns the subscriber ceiling that has room for audio and for one video in its smallest encoding.
func (m Media) leastKbit() float64 {
	return (m.voice(1).srtpBits() + m.sent().camera(0).srtpBits()) / ceilingUse / 1000
}
