package plan

import (
	"maps"
	"slices"
	"strings"
)

// The uses of a mesh, among which a plan divides its load.
const (
	useCalls = iota
	useAudiences
	useRelay
	useRecording
	useRings
	useHLS
	useTranscoding
	uses
)

var useNames = [uses]string{"calls", "audiences", "turn", "recording", "rings", "hls", "transcoding"}

// RelayOverhead is the most that TURN over TLS adds to a packet on the wire, if the packet travels alone: a ChannelData header and its
// mean padding (RFC 8656 §12.4, §12.5), a TLS 1.3 record (RFC 8446 §5.2), and TCP with timestamps in place of UDP.
const RelayOverhead = 4 + 1.5 + 22 + 32 - 8

// flows is a load on each region, with the bytes per second between them.
type flows struct {
	loads   []Load
	between [][]float64
}

func newFlows(regions int) flows {
	f := flows{make([]Load, regions), make([][]float64, regions)}
	for i := range f.between {
		f.between[i] = make([]float64, regions)
	}
	return f
}

// add adds a multiple of other flows.
func (f *flows) add(o flows, times float64) {
	for i := range f.loads {
		f.loads[i] = f.loads[i].Plus(o.loads[i].Times(times))
		for j := range f.loads {
			f.between[i][j] += o.between[i][j] * times
		}
	}
}

// send adds a stream from a node of one region to a node of the same or another.
func (f *flows) send(from, to int, s stream, overhead float64) {
	bytes := s.bytes * (1 + overhead)
	f.loads[from] = f.loads[from].Plus(Load{TrunkOut: s.packets, TrunkBytesOut: bytes})
	f.loads[to] = f.loads[to].Plus(Load{TrunkIn: s.packets, TrunkBytesIn: bytes})
	if from != to {
		f.between[from][to] += bytes
	}
}

// relay adds what TURN costs for a share of the clients of other flows.
func (f *flows) relay(of flows, share float64) {
	for i, l := range of.loads {
		in, out := share*(l.AudioIn+l.VideoIn), share*(l.AudioOut+l.VideoOut)
		f.loads[i] = f.loads[i].Plus(Load{Relayed: in + out, BytesIn: in * RelayOverhead, BytesOut: out * RelayOverhead})
	}
}

// byUse has flows for each use.
type byUse [uses]flows

func (u *byUse) total() flows {
	all := newFlows(len(u[0].loads))
	for _, f := range u {
		all.add(f, 1)
	}
	return all
}

// demand is all that an Input asks of its regions.
type demand struct {
	hourly  byUse       // in an average hour; it follows the time of day
	steady  []Load      // the connected devices
	events  byUse       // while all audiences run at once
	monthly byUse       // the audiences, as an average over the month
	shared  [][]float64 // calls that each pair of regions shares in an average hour
}

// demand returns the load of the sorted regions, which have count nodes.
func (in Input) demand(names []string, count []int, c Calibration) demand {
	d := demand{steady: make([]Load, len(names))}
	c.TrunkOverhead += in.repairOverhead(names, count)
	for use := range uses {
		d.hourly[use], d.events[use], d.monthly[use] = newFlows(len(names)), newFlows(len(names)), newFlows(len(names))
	}
	calls := &d.hourly[useCalls]
	calls.loads, calls.between, d.shared = in.traffic(names, c.TrunkOverhead)
	d.hourly[useRelay].relay(*calls, in.Relayed)
	if in.Recording.Share > 0 {
		in.eachCall(names, func(call Call, _, running float64) {
			in.Recording.add(&d.hourly[useRecording], in.Media, call, running*in.Recording.Share, c)
		})
	}
	clients := 0.0
	for _, l := range calls.loads {
		clients += l.Clients
	}
	for i, l := range calls.loads {
		part := 1 / float64(len(names))
		if clients > 0 {
			part = l.Clients / clients
		}
		rings := part * in.Rings.PerHour / 3600
		d.hourly[useRings].loads[i], d.steady[i] = Load{Rings: rings, Pushes: rings * in.Rings.Pushes}, Load{Devices: part * in.Rings.Devices}
	}
	for _, a := range in.Audiences {
		media, transcoding := a.media(in.Media), newFlows(len(names))
		event, relay, recording := a.flows(media, names, count, c.TrunkOverhead), newFlows(len(names)), newFlows(len(names))
		if relay.relay(event, in.Relayed); a.Recorded {
			in.Recording.add(&recording, media, a.call(names), 1, c)
		}
		transcoding.loads[slices.Index(names, a.From)].TranscodeCores = a.transcodeCores(c.Services)
		for use, f := range map[int]flows{useAudiences: event, useRelay: relay, useRecording: recording, useHLS: in.HLS.flows(a, media, names, c), useTranscoding: transcoding} {
			d.events[use].add(f, a.atOnce())
			d.monthly[use].add(f, a.PerMonth*a.Minutes/60/hoursPerMonth)
		}
	}
	return d
}

// eachCall calls f for each kind of call, with how many begin in a second and how many run at once in an average hour.
func (in Input) eachCall(names []string, f func(call Call, begin, running float64)) {
	shares := sum(slices.Sorted(maps.Values(in.Sizes)))
	for _, pair := range slices.Sorted(maps.Keys(in.Calls)) { // in one order, so that the sums are rounded alike each time
		regions := strings.Split(pair, "/")
		for _, size := range slices.Sorted(maps.Keys(in.Sizes)) {
			at, cameras := make([]float64, len(names)), make([]float64, len(names))
			for _, name := range regions {
				at[slices.Index(names, name)] += float64(size) / float64(len(regions))
			}
			for i := range at {
				cameras[i] = at[i] * in.VideoShare
			}
			begin := in.Calls[pair] * in.Sizes[size] / shares / 3600
			f(Call{Microphones: at, Cameras: cameras, Watchers: at}, begin, begin*in.Minutes*60) // Little's law
		}
	}
}

// eventHours returns the hours of a month for which nodes run for audiences. They are started an hour before an event.
func (in Input) eventHours() float64 {
	hours := 0.0
	for _, a := range in.Audiences {
		hours += a.PerMonth / a.atOnce() * (a.Minutes/60 + 1)
	}
	return min(hours, hoursPerMonth)
}

// hasServices reports whether the input has anything but calls.
func (in Input) hasServices() bool {
	return in.Relayed > 0 || in.Recording.Share > 0 || in.Rings.Devices+in.Rings.PerHour > 0 || len(in.Audiences) > 0
}

// records reports whether anything is recorded.
func (in Input) records() bool {
	return in.Recording.Share > 0 || in.UsesCDN() || slices.ContainsFunc(in.Audiences, func(a Audience) bool { return a.Recorded })
}
