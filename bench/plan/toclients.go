package plan

import (
	"maps"
	"slices"
)

// Rate is packets, and the bytes of their IP packets, in a second.
type Rate struct{ Packets, Bytes float64 }

// ToClients returns what all regions send to clients, on average over a month and without what TURN adds. The input must be valid.
func (in Input) ToClients() (sound, picture Rate) {
	names := slices.Sorted(maps.Keys(in.Regions))
	add := func(loads []Load, voice stream, times float64) {
		for _, l := range loads {
			bytes := 0.0
			if l.AudioOut > 0 {
				bytes = l.AudioOut * voice.bytes / voice.packets
			}
			sound = Rate{sound.Packets + times*l.AudioOut, sound.Bytes + times*bytes}
			if l.VideoOut > 0 {
				picture = Rate{picture.Packets + times*l.VideoOut, picture.Bytes + times*(l.BytesOut-bytes)}
			}
		}
	}
	// What a client gets does not depend on the regions of the others.
	all := in
	all.Calls = map[string]float64{"": sum(slices.Sorted(maps.Values(in.Calls)))}
	all.eachCall([]string{""}, func(call Call, _, running float64) {
		loads, _ := in.loads(call, 0)
		add(loads, in.Media.voice(sum(call.Microphones)), running)
	})
	for _, a := range in.Audiences {
		m := a.media(in.Media)
		add(a.flows(m, names, make([]int, len(names)), 0).loads, m.voice(a.Microphones), a.PerMonth*a.Minutes/60/hoursPerMonth)
	}
	return sound, picture
}

// BytesOut returns the bytes per second that nodes send to clients and to each other for a call, on links without loss.
func (in Input) BytesOut(call Call, c Calibration) (bytes float64) {
	loads, _ := in.loads(call, c.TrunkOverhead)
	for _, l := range loads {
		bytes += l.BytesOut + l.TrunkBytesOut
	}
	return bytes
}
