package observed

import (
	"slices"

	"github.com/meridian-sfu/meridian/bench/plan"
)

// wireBytes is what a packet has on the wire beyond its RTP: the tag of SRTP, UDP and IPv4.
const wireBytes = 16 + 8 + 20

// fitDirect sets the direct share with which the plan's calls of two are direct for as much of their time as the mesh's are.
func (w week) fitDirect(in *plan.Input) {
	seconds := w.all.Sizes[1] + w.all.Sizes[2]
	if w.all.Direct == 0 || seconds == 0 {
		return
	}
	pairs := *in
	pairs.Sizes, pairs.Audiences = map[int]float64{2: 1}, nil
	all, _ := pairs.ToClients()
	in.Direct = solve(0, 1, w.all.Direct/seconds, func(share float64) float64 {
		pairs.Direct = share
		rest, _ := pairs.ToClients()
		return 1 - rest.Packets/all.Packets
	})
}

// fitMedia changes the default media so that the plan sends clients as much sound and picture as the mesh has. The mesh does not know
// the clients' screens, so the tiles stay, and the encodings keep their proportions.
func (w week) fitMedia(in *plan.Input) {
	m, all := &in.Media, &w.all
	if all.AudioPackets > 0 {
		m.Speaking = solve(0, 50, all.AudioPackets, func(v float64) float64 { m.Speaking = v; sound, _ := in.ToClients(); return sound.Packets })
		m.AudioRate = solve(1e3, 512e3, all.AudioBytes+all.AudioPackets*wireBytes, func(v float64) float64 {
			m.AudioRate = v
			sound, _ := in.ToClients()
			return sound.Bytes
		})
	}
	if _, picture := in.ToClients(); all.VideoPackets == 0 || picture.Bytes == 0 {
		return
	}
	usual := slices.Clone(m.Encodings)
	scale := func(times float64) float64 {
		for i, e := range usual {
			m.Encodings[i] = plan.Encoding{Height: e.Height, Bitrate: round(e.Bitrate * times), Frames: e.Frames}
		}
		_, picture := in.ToClients()
		return picture.Bytes
	}
	scale(solve(0.001, 100, all.VideoBytes+all.VideoPackets*wireBytes, scale))
}

// solve returns the least value between two bounds for which a function that never falls reaches a target, or its highest result.
func solve(low, high, target float64, f func(float64) float64) float64 {
	target = min(target, f(high))
	for range 30 {
		if middle := (low + high) / 2; f(middle) < target {
			low = middle
		} else {
			high = middle
		}
	}
	return round(high)
}
