package media

import (
	"encoding/binary"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/cellular"
	"github.com/meridian-sfu/meridian/bench/lab/testnet"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/media/layers"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

var (
	traceSeeds  = flag.Int("traces", 10, "generated traces of each kind")
	traceNames  = flag.String("trace", "", "traces to play in their place, with commas; a single one logs its course")
	traceGroup  = flag.Int("people", 2, "people in the call of TestScenarioCellular, who all speak")
	traceSingle = flag.Int("single", 0, "bits per second of its cameras, if they have a single encoding")
	traceQueue  = flag.Duration("queue", time.Second, "longest wait on a trace")
)

// drive is a minute of a call to a phone.
type drive struct {
	*phone
	*tile    // the caller's
	link     testnet.Link
	from, to time.Time
	paused   []time.Time // at which any video was
	stopped  []time.Time // at which any was paused, or waited for a keyframe
}

// caller is who calls the phone. The zero value speaks, and has a camera of 640×360.
type caller struct {
	mute, screen bool
	single       int // rate of cameras that have a single encoding without layers, as browsers send 320×180
	others       int // further cameras
	voices       int // further microphones
}

func driveOn(t *testing.T, n cellular.Network, queue time.Duration, c caller) (d drive) {
	synctest.Test(t, func(t *testing.T) {
		link := testnet.Link{Delay: 25 * time.Millisecond, Jitter: 6 * time.Millisecond, Queue: queue}
		x := newScenario(t, link)
		for range 1 + c.voices {
			microphone := x.source(mesh.Audio, 48_000)
			microphone.red = true
			audio := x.show(microphone, layers.Wanted{}).s
			audio.bound.Store(&Binding{SSRC: audio.bound.Load().SSRC, PayloadType: 111, NoiseType: 13, TWCCID: x.number, RED: Redundancy{From: 96, To: 63}})
			if !c.mute {
				x.begin(microphone)
				time.Sleep(7 * time.Millisecond) // Sources do not send in step.
			}
		}
		rates := []int{160_000, 450_000}
		if c.single > 0 {
			rates = []int{c.single}
		}
		camera := x.source(mesh.Video, rates...)
		camera.plain = c.single > 0
		if c.screen {
			camera = x.source(mesh.Video, 100_000)
			camera.plain, camera.keyBytes = true, 120_000
		}
		camera.keeps = true
		x.begin(camera)
		video := x.show(camera, layers.Wanted{Quality: 2}).s
		p := &phone{g: x.path.g, uplink: testnet.NewShaper(link, 1, 2), tiles: []*tile{newTile(video)}}
		for range c.others {
			time.Sleep(11 * time.Millisecond)
			p.tiles = append(p.tiles, newTile(x.show(x.publish(rates...), layers.Wanted{Quality: 2}).s))
		}
		locked := func(f func()) {
			x.path.mu.Lock()
			defer x.path.mu.Unlock()
			f()
		}
		locked(func() { x.path.phone = p })
		for _, v := range slices.Backward(x.views) { // Audio is numbered only after video has begun.
			v.s.Activate(x.forwarder.Now())
		}
		time.Sleep(5 * time.Second)

		d = drive{p, p.tiles[0], link, time.Now(), time.Now().Add(time.Minute), nil, nil}
		d.link.Trace, link.Trace = &testnet.Trace{Times: n.Down, Start: d.from}, &testnet.Trace{Times: n.Up, Start: d.from}
		x.path.set(d.link)
		locked(func() { p.uplink.Set(link) })
		const every = 100 * time.Millisecond
		for i := range 605 {
			rate := x.path.during(every)
			locked(p.tick)
			if slices.ContainsFunc(x.views, func(v *view) bool { s, _ := v.s.Stats(); return s.Limit == layers.NoEncoding }) {
				d.paused = append(d.paused, time.Now())
			}
			if slices.ContainsFunc(x.views, func(v *view) bool { s, _ := v.s.Stats(); return s.Current == layers.NoEncoding }) {
				d.stopped = append(d.stopped, time.Now())
			}
			if *traceNames != "" && !strings.Contains(*traceNames, ",") {
				passing := func(t *testnet.Trace) int64 { return 120 * (t.Before(time.Now()) - t.Before(time.Now().Add(-every))) }
				sent, _ := video.Stats()
				s := x.path.g.Stats()
				locked(func() {
					t.Logf("%.1f link %d/%d got %.0f queue %d %v %d layer %d of %d.%d age %d", float64(i+1)/10, passing(d.link.Trace), passing(link.Trace), rate/1000,
						x.path.shaper.Wait(time.Now()).Milliseconds(), s.Path.State, s.Estimate/1000, sent.Current, sent.Limit, sent.LimitLayers.Temporal,
						time.Since(d.frames[len(d.frames)-1].Captured).Milliseconds())
				})
			}
		}
	})
	return d
}

// score has means over drives. Shares are in percent, beyond the bound.
type score struct{ stale, width, late, playedLate float64 }

func scoreOf(t *testing.T, names []string, people int) (s score) {
	for _, name := range names {
		n, err := cellular.Open(name)
		require.NoError(t, err)
		d := driveOn(t, n, *traceQueue, caller{others: people - 2, voices: people - 2, single: *traceSingle})
		bound, part := cellular.BoundOf(d.link, d.from, d.to), 1/float64(len(names))
		var stale, width float64
		for _, tile := range d.tiles {
			s, w := cellular.Stale(tile.frames, d.from, d.to)
			stale, width = stale+s/float64(len(d.tiles)), width+w/float64(len(d.tiles))
		}
		late, played := d.late(d.from, d.to)
		s = score{s.stale + 100*part*(stale-bound.Stale), s.width + part*width, s.late + 100*part*(late-bound.Late), s.playedLate + 100*part*(played-bound.Late)}
	}
	t.Logf("%-28s stale %5.1f %%, width %3.0f, audio late %5.1f %%, played late %5.1f %%", names[0][strings.LastIndex(names[0], "/")+1:], s.stale, s.width, s.late, s.playedLate)
	return s
}

// With -v -traces 100 this is the benchmark by which the congestion control is tuned.
func TestScenarioCellular(t *testing.T) {
	testneed.WithoutRace(t)
	if *traceNames != "" {
		for name := range strings.SplitSeq(*traceNames, ",") {
			scoreOf(t, []string{name}, *traceGroup)
		}
		return
	}
	for kind, worst := range map[string]score{"lte": {4, 580, 4, 10}, "umts": {20, 450, 17, 35}, "evdo": {8, 420, 20, 35}, "handover": {4, 580, 4, 10}} {
		var names []string
		for seed := range *traceSeeds {
			names = append(names, fmt.Sprint(kind, ":", seed))
		}
		s := scoreOf(t, names, *traceGroup)
		if *traceGroup > 2 || *traceSingle > 0 { // The limits are those of the default call.
			continue
		}
		require.True(t, s.stale < worst.stale && s.width > worst.width && s.late < worst.late && s.playedLate < worst.playedLate, "%s: %+v", kind, s)
	}
}

// steady returns a trace with 1,500 bytes at an interval, except where it is stalled.
func steady(every time.Duration, stalled func(at time.Duration) bool) (times []time.Duration) {
	for at := every; at < cellular.Length; at += every {
		if !stalled(at) {
			times = append(times, at)
		}
	}
	return times
}

// Whichever direction stalls, and however much it queues, media is back soon. A stall of the uplink is feedback that comes late and all at
// once, or never: it costs no audio.
func TestScenarioStalls(t *testing.T) {
	testneed.WithoutRace(t)
	whole, stalls := steady(2*time.Millisecond, func(time.Duration) bool { return false }), cellular.Generate("stalls", 0).Down
	for _, n := range []cellular.Network{{Name: "both", Down: stalls, Up: stalls}, {Name: "down", Down: stalls, Up: whole}, {Name: "up", Down: whole, Up: stalls}} {
		for _, queue := range []time.Duration{100 * time.Millisecond, time.Second, 10 * time.Second} {
			for _, mute := range []bool{false, true} {
				t.Run(fmt.Sprint(n.Name, " ", queue, " mute ", mute), func(t *testing.T) {
					d := driveOn(t, n, queue, caller{mute: mute})
					for _, s := range cellular.Stalls(&testnet.Trace{Times: stalls, Start: d.from}, d.from, d.to) {
						stale, _ := cellular.Stale(d.frames, s.To.Add(time.Second), s.To.Add(10*time.Second))
						require.Zero(t, stale, "after %v", s.To.Sub(s.From))
						_, width := cellular.Stale(d.frames, s.To.Add(8*time.Second), s.To.Add(10*time.Second))
						require.InDelta(t, 640, width, 1, "after %v", s.To.Sub(s.From))
						since := s.To.Add(500 * time.Millisecond)
						if n.Name == "up" {
							since = s.From
						}
						_, late := d.late(since, s.To.Add(5*time.Second))
						require.True(t, mute || late < 0.02, "%.2f of the audio is late after %v", late, s.To.Sub(s.From))
					}
					if from, to := d.g.LatestStall(); n.Name == "down" {
						require.InDelta(t, 6, to.Sub(from).Seconds(), 0.5)
					} else {
						require.Zero(t, to)
					}
				})
			}
		}
	}
}

// In a group, all videos are back soon after a stall.
func TestScenarioStallsInAGroup(t *testing.T) {
	testneed.WithoutRace(t)
	n := cellular.Generate("stalls", 0)
	d := driveOn(t, n, time.Second, caller{others: 4})
	for _, s := range cellular.Stalls(d.link.Trace, d.from, d.to) {
		for _, at := range d.stopped {
			require.False(t, at.After(s.To.Add(time.Second)) && at.Before(s.To.Add(10*time.Second)), "%v after a stall of %v", at.Sub(s.To), s.To.Sub(s.From))
		}
	}
}

// A group's phone leaves poor coverage, in which audio filled its link. All its videos are back soon, and redundant audio pauses none of them.
func TestScenarioGroupLeavesPoorCoverage(t *testing.T) {
	testneed.WithoutRace(t)
	const cycle, stalled, poor = 15 * time.Second, 5 * time.Second, 6 * time.Second
	const good = poor + 3*time.Second
	whole := steady(2*time.Millisecond, func(time.Duration) bool { return false })
	var waits []time.Duration
	for seed := range uint64(*traceSeeds) {
		rnd := rand.New(rand.NewPCG(seed, 0))
		trace := steady(time.Millisecond, func(at time.Duration) bool {
			rate := 2.5e6
			if at %= cycle; at >= stalled && at < poor {
				rate = 0
			} else if at >= poor && at < good {
				rate = 300e3
			}
			return rnd.Float64() >= rate/8/1000/testnet.TraceBytes
		})
		d := driveOn(t, cellular.Network{Down: trace, Up: whole}, time.Second, caller{single: 160_000 * int(seed%2), others: 2, voices: 2})
		for from := d.from.Add(good); from.Before(d.to); from = from.Add(cycle) {
			wait := time.Duration(0)
			for _, at := range d.stopped {
				if since := at.Sub(from); since > 0 && since < cycle-good+stalled {
					wait = since
				}
			}
			waits = append(waits, wait)
		}
	}
	slices.Sort(waits)
	t.Logf("all video is back after %v at the median, and %v at worst", waits[len(waits)/2], waits[len(waits)-1])
	require.LessOrEqual(t, waits[len(waits)/2], 1200*time.Millisecond)
	require.Less(t, waits[len(waits)-1], 3*time.Second)
}

// On a bursty path that has room, audio gets its redundancy back after a stall, however little video there is.
func TestScenarioRedundancyReturns(t *testing.T) {
	testneed.WithoutRace(t)
	trace := steady(2*time.Millisecond, func(at time.Duration) bool {
		poor := at > 10*time.Second && at < 15*time.Second && at%(100*time.Millisecond) != 0
		return poor || at%(8*time.Second) < 300*time.Millisecond
	})
	for people := 2; people <= 4; people++ {
		d := driveOn(t, cellular.Network{Down: trace, Up: trace}, time.Second, caller{single: 40_000, others: people - 2, voices: people - 2})
		require.True(t, d.g.bandwidth.bursty.Load())
		require.Equal(t, Redundancy{From: 96, To: 63}, (*d.g.senders.Load())[0].bound.Load().RED, "%d people", people)
	}
}

// When feedback ends for good, video stops without piling up, and audio goes on.
func TestScenarioFeedbackEnds(t *testing.T) {
	testneed.WithoutRace(t)
	d := driveOn(t, cellular.Network{
		Down: steady(2*time.Millisecond, func(time.Duration) bool { return false }),
		Up:   []time.Duration{time.Hour},
	}, time.Second, caller{})
	_, late := d.late(d.from, d.to)
	require.Less(t, late, 0.01)
	require.WithinDuration(t, d.from, d.frames[len(d.frames)-1].Shown, 5*time.Second)
	require.Less(t, len(d.g.pacer.queue), 100)
}

// On a path that audio nearly fills, the node adds nothing that would keep a queue from draining.
func TestScenarioAudioAloneDrainsAQueue(t *testing.T) {
	for _, bursty := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			x := newScenario(t, narrow(1_000_000))
			audio := x.watch(mesh.Audio, layers.Wanted{}, 32_000)
			video := x.watch(mesh.Video, layers.Wanted{}, 150_000)
			otherTraffic := func(bytes int) {
				x.path.mu.Lock()
				defer x.path.mu.Unlock()
				x.path.shaper.Packet(time.Now(), bytes)
			}
			time.Sleep(5 * time.Second)
			if bursty {
				otherTraffic(35_000)
				time.Sleep(2 * time.Second)
				require.True(t, x.path.g.bandwidth.bursty.Load())
				x.path.set(narrow(51_000))
			} else {
				x.path.set(narrow(51_000))
				time.Sleep(20 * time.Second)
				otherTraffic(1800)
			}
			least := time.Second
			time.Sleep(time.Second)
			require.True(t, bursty || !x.path.g.bandwidth.bursty.Load())
			for range 20 {
				time.Sleep(100 * time.Millisecond)
				least = min(least, x.seen(audio).latest)
			}
			require.Less(t, least, 200*time.Millisecond, "bursty: %v", bursty)
			x.path.during(8 * time.Second)
			require.Zero(t, x.seen(video).packets, "bursty: %v", bursty)
		})
	}
}

// The margins of a bursty path do not keep a wide one from the full frame rate.
func TestScenarioWideBurstyPath(t *testing.T) {
	testneed.WithoutRace(t)
	trace := steady(2*time.Millisecond, func(at time.Duration) bool { return at/time.Second/3 == 2 || at%(4*time.Second) < 300*time.Millisecond })
	d := driveOn(t, cellular.Network{Down: trace, Up: trace}, time.Second, caller{})
	full := slices.DeleteFunc(d.frames, func(f cellular.Frame) bool { return f.Width < 640 || d.to.Sub(f.Shown) > 30*time.Second })
	require.Greater(t, len(full), 25*30)
}

// A keyframe that takes seconds to leave is not dropped for its age, paused for its size, or repeated for the client's impatience.
func TestScenarioScreenOnABurstyPath(t *testing.T) {
	testneed.WithoutRace(t)
	for _, every := range []time.Duration{10 * time.Millisecond, 20 * time.Millisecond, 30 * time.Millisecond} { // 1,200 to 400 kbit/s
		for phase := range time.Duration(3) {
			trace := steady(every, func(at time.Duration) bool {
				at += phase * 660 * time.Millisecond
				return at/time.Second/3 == 2 || at%(2*time.Second) < 250*time.Millisecond
			})
			d := driveOn(t, cellular.Network{Down: trace, Up: trace}, time.Second, caller{screen: true})
			stale, _ := cellular.Stale(d.frames, d.from.Add(25*time.Second), d.to)
			require.Less(t, stale, 0.05, "a packet every %v, phase %d", every, phase)
		}
	}
}

// A device that lacks CPU time reads its packets and sends its feedback late. That pauses no video.
func TestScenarioBusyDevice(t *testing.T) {
	testneed.WithoutRace(t)
	for seed := range uint64(*traceSeeds) {
		rnd, until, asleep := rand.New(rand.NewPCG(seed, 0)), time.Duration(0), true
		trace := steady(3*time.Millisecond, func(at time.Duration) bool {
			if at >= until {
				asleep, until = !asleep, at+time.Duration(min(200*rnd.ExpFloat64(), 700))*time.Millisecond
			}
			return asleep
		})
		d := driveOn(t, cellular.Network{Down: trace, Up: trace}, time.Second, caller{})
		stale, width := cellular.Stale(d.frames, d.from, d.to)
		require.Less(t, stale, 0.07, "seed %d", seed)
		require.Greater(t, width, 550.0, "seed %d", seed)

		wide := slices.Sorted(slices.Values(slices.Repeat(trace, 6)))
		require.Empty(t, driveOn(t, cellular.Network{Down: wide, Up: wide}, time.Second, caller{others: 3}).paused, "seed %d", seed)
	}
}

// When a path collapses to little more than its audio, its queue overflows only until feedback has shown that. Otherwise signalling would be lost,
// too, and the client would resume.
func TestScenarioCollapse(t *testing.T) {
	for phase := range time.Duration(8) {
		synctest.Test(t, func(t *testing.T) {
			link := testnet.Link{Rate: 400_000, Delay: 25 * time.Millisecond, Queue: 300 * time.Millisecond}
			x := newScenario(t, link)
			audio := x.watch(mesh.Audio, layers.Wanted{}, 32_000)
			for range 3 {
				x.watch(mesh.Video, layers.Wanted{}, 100_000)
			}
			time.Sleep(10*time.Second + phase*137*time.Millisecond)
			link.Rate = 52_000
			x.path.set(link)
			time.Sleep(700 * time.Millisecond)
			for i := range 10 {
				sent, _ := audio.s.Stats()
				nack := binary.BigEndian.AppendUint32(nil, uint32(x.seen(audio).newest-16)<<16|0xffff)
				x.path.g.queueNACK(audio.s.bound.Load().SSRC, nack, x.forwarder.Now())
				x.path.during(50 * time.Millisecond)
				require.Zero(t, x.seen(audio).lost, "phase %d, step %d, after %d retransmissions", phase, i, sent.Retransmits)
			}
		})
	}
}
