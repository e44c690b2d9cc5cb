package test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cascade"
	"github.com/meridian-sfu/meridian/cascade/internal/linktest"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// wan is a link between two nodes over a path with losses, in virtual time, with video and microphones.
type wan struct {
	rtt         time.Duration
	loss, burst float64
	rate        int  // bits per second of video, 0 for none
	mics        int  // 0 means five
	cameras     int  // 0 means eight
	frames      bool // packets are sent as by cameras, see film
	machine     bool // … and the delays of timers on a real machine are added
	length      time.Duration
	seed        uint64
}

type wanResult struct {
	residual, late float64 // share of packets not there within the one-way delay + 60 ms, and within a round trip more
	audio          float64 // residual of audio alone
	overhead       float64 // bytes of repair for each byte of media
	status, sender cascade.LinkStatus
}

// meterSink measures the delay of packets.
type meterSink struct {
	mu   sync.Mutex
	sent map[uint16]time.Time
	all  int // sent
	n    int // … and counted
	late []time.Duration
}

func (m *meterSink) WritePacket(p *rtpstream.Packet) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if at, ok := m.sent[p.SequenceNumber]; ok {
		m.late = append(m.late, time.Since(at))
		delete(m.sent, p.SequenceNumber)
	}
}

// note counts a packet that is sent. It ignores the first second, in which the path is not known yet.
func (m *meterSink) note(seq uint16, since time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.all++
	if since < time.Second {
		return
	}
	m.n++
	m.sent[seq] = time.Now()
}

func (m *meterSink) within(d time.Duration) (n int) {
	for _, late := range m.late {
		if late <= d {
			n++
		}
	}
	return n
}

func (w wan) run(t *testing.T) (res wanResult) {
	synctest.Test(t, func(t *testing.T) {
		h := linktest.NewHub(w.rtt / 2)
		paths := map[mesh.NodeID]*linktest.Gilbert{"a": linktest.NewGilbert(w.seed, w.loss, w.burst), "b": linktest.NewGilbert(w.seed+1, w.loss, w.burst)}
		h.SetDrop(func(from, _ mesh.NodeID, _ *linktest.Conn, _ []byte) bool { return paths[from].Lost() })
		if w.machine {
			late := rand.New(rand.NewPCG(w.seed, 4))
			h.Jitter = func(*linktest.Conn) time.Duration { return lateTimer(time.Now(), h.Delay, late) }
		}
		a, b := startTestNode(t, h, "a"), startTestNode(t, h, "b")
		var feeds []feed
		cameras, microphones := cmp.Or(w.cameras, 8), cmp.Or(w.mics, 5)
		for i := range cameras + microphones {
			cam := linktest.NewCamera(fmt.Sprintf("TR_%d", i), i >= cameras, 1)
			cam.Size = 120
			a.offer(mesh.SourceID(cam.Info.ID), cam.Source)
			r := b.Remote(linktest.Room, cam.MeshSource(), "a")
			defer r.Close()
			tv := &meterSink{sent: make(map[uint16]time.Time)}
			r.Media().Subscribe(tv).SetDemand(linktest.AllLayers(0))
			feeds = append(feeds, feed{cam, tv})
		}
		time.Sleep(3 * time.Second)
		if w.frames {
			w.film(feeds[:cameras], feeds[cameras:])
		} else {
			w.flow(feeds[:cameras], feeds[cameras:])
		}
		time.Sleep(2 * time.Second)
		res.status, res.sender = b.status(t, "a"), a.status(t, "b")
		sent, soon, late, audioSent, audioSoon := 0, 0, 0, 0, 0
		for i, f := range feeds {
			f.tv.mu.Lock()
			in := f.tv.within(w.rtt/2 + 60*time.Millisecond)
			sent, soon, late = sent+f.tv.n, soon+in, late+f.tv.within(w.rtt/2+w.rtt+60*time.Millisecond)
			if i >= cameras {
				audioSent, audioSoon = audioSent+f.tv.n, audioSoon+in
			}
			f.tv.mu.Unlock()
		}
		res.residual, res.late = 1-float64(soon)/float64(sent), 1-float64(late)/float64(sent)
		res.audio = 1 - float64(audioSoon)/float64(audioSent)
		out := res.sender.Out
		res.overhead = float64(res.sender.RepairBytes) / float64(out.AudioBytes+out.VideoBytes)
		t.Logf("%v %.1f%% burst %.0f %.2f Mbit/s: residual %.4f %%, late %.4f %%, audio %.4f %%, overhead %.1f %% (parity %d, rtx %d, copies %d) restored %d repaired %d lost %d nacks %d, seen %.2f %%; %v %v",
			w.rtt, 100*w.loss, w.burst, float64(w.rate)/1e6, 100*res.residual, 100*res.late, 100*res.audio, 100*res.overhead,
			res.sender.Parity, res.sender.Retransmissions, res.sender.AudioCopies, res.status.Restored, res.status.Repaired,
			res.status.Lost, res.status.NacksSent, 100*res.sender.LossOut, res.status.Drops, res.sender.Drops)
	})
	return res
}

// feed is a source with its subscriber.
type feed struct {
	cam *linktest.Camera
	tv  *meterSink
}

func (f feed) send(start time.Time) {
	f.tv.note(f.cam.Seq[0], time.Since(start))
	f.cam.Write(0)
}

// speak sends the packets that microphones should have sent by now.
func speak(microphones []feed, start time.Time) {
	for j, f := range microphones {
		if due := start.Add(time.Duration(f.tv.all)*20*time.Millisecond + time.Duration(j)*3*time.Millisecond); !time.Now().Before(due) {
			f.send(start)
		}
	}
}

// flow sends packets of random lengths at a steady rate.
func (w wan) flow(cameras, microphones []feed) {
	lengths := rand.New(rand.NewPCG(w.seed, 3))
	start, bits := time.Now(), 0
	for w.rate == 0 && time.Since(start) < w.length {
		speak(microphones, start)
		time.Sleep(time.Millisecond)
	}
	for n := 0; time.Since(start) < w.length; n++ {
		f := cameras[n/8%len(cameras)]
		for f.cam.Size = 0; f.cam.Size < 200; { // audio has feeds of its own
			f.cam.Size = linktest.MixedLength(lengths)
		}
		bits += 8 * f.cam.Size
		f.send(start)
		speak(microphones, start)
		time.Sleep(time.Until(start.Add(time.Duration(float64(bits) / float64(w.rate) * float64(time.Second)))))
	}
}

// film sends frames like bench/trunk: three encodings of each camera, 30 frames a second, temporal layers of different
// sizes, sometimes a keyframe, and a packet each millisecond. Cameras start at random times, so the frames of some
// coincide, with pauses between them.
func (w wan) film(cameras, microphones []feed) {
	const (
		period     = time.Second / 30
		keyEvery   = 90
		keyWeight  = 5
		mostFrames = 20 // maximum number of packets in a frame
	)
	rng := rand.New(rand.NewPCG(w.seed, 3))
	type encoding struct {
		feed
		mean, key  float64 // bytes of a frame
		next, gap  time.Duration
		left, size int // of the frame being sent: packets left, and their size
		frame      time.Duration
		frames     int
	}
	var all []*encoding
	for _, f := range cameras {
		start, frames := time.Duration(rng.Int64N(int64(period))), rng.IntN(keyEvery)
		for _, share := range []float64{0.06, 0.22, 0.72} {
			mean := float64(w.rate) * share / float64(len(cameras)) / 8 / 30
			key := min(mean*keyWeight, mostFrames*1150)
			all = append(all, &encoding{
				feed: f, mean: (mean*keyEvery - key) / (keyEvery - 1), key: key, next: start, frame: start, frames: frames,
			})
		}
	}
	start := time.Now()
	for time.Since(start) < w.length {
		now := time.Since(start)
		for _, e := range all {
			for e.next <= now {
				if e.left == 0 {
					bytes := e.mean * [...]float64{1.5, 0.75, 1, 0.75}[e.frames%4] * (0.75 + rng.Float64()/2)
					if e.frames%keyEvery == 0 {
						bytes = e.key
					}
					e.frames++
					e.left = min(mostFrames, int(bytes)/1150+1)
					e.gap = min(time.Millisecond, 8*time.Millisecond/time.Duration(e.left))
					e.size = min(1150, max(80, int(bytes)/e.left))
				}
				e.cam.Size = e.size
				e.send(start)
				if e.left--; e.left > 0 {
					e.next += e.gap
				} else {
					e.frame += period
					e.next = e.frame
				}
			}
		}
		speak(microphones, start)
		time.Sleep(time.Millisecond / 4)
	}
}

// lateTimer returns the delay of a packet if one timer sends all packets of half a millisecond, and runs late itself by
// one or two milliseconds.
func lateTimer(now time.Time, delay time.Duration, rng *rand.Rand) time.Duration {
	due := now.Add(delay)
	const grid = time.Millisecond / 2
	return due.Truncate(grid).Add(grid).Sub(due) + time.Millisecond/2 + time.Duration(rng.ExpFloat64()*float64(time.Millisecond/2))
}

// wanSeconds returns how long to run in virtual time. MERIDIAN_WAN_SECONDS makes it longer.
func wanSeconds(t *testing.T, otherwise int) time.Duration {
	return time.Duration(environment(t, "MERIDIAN_WAN_SECONDS", otherwise)) * time.Second
}

func environment(t *testing.T, name string, otherwise int) int {
	s := os.Getenv(name)
	if s == "" {
		return otherwise
	}
	n, err := strconv.Atoi(s)
	require.NoError(t, err)
	return n
}

// wanBounds are upper bounds for shares: packets missing within the one-way delay + 60 ms, the same for audio, packets
// missing within a round trip more, and bytes of repair.
type wanBounds struct{ residual, audio, late, overhead float64 }

func TestRepairOverAnOcean(t *testing.T) {
	testneed.WithoutRace(t)
	repairOverAnOcean(t, "random", "bursts", "small", "clean")
}

// repairOverAnOcean runs the named cases. The bounds apply to the mean of several seeds, because a window that fails loses several packets at
// once. They are some four deviations above that mean, so that a change of the code is noticed, but not the order in which goroutines run.
func repairOverAnOcean(t *testing.T, names ...string) {
	length := wanSeconds(t, 20)
	cases := map[string]struct {
		wan
		seeds  int // MERIDIAN_WAN_SEEDS changes it
		bounds wanBounds
	}{
		"random": {
			wan{rtt: 150 * ms, loss: 0.02, burst: 1, rate: 20e6},
			6,
			wanBounds{0.00005, 0.0001, 0.00001, 0.094},
		},
		"bursts": {
			wan{rtt: 150 * ms, loss: 0.05, burst: 4, rate: 20e6},
			6,
			wanBounds{0.004, 0.002, 0.0002, 0.235},
		},
		"frames": {
			wan{rtt: 150 * ms, loss: 0.05, burst: 4, rate: 20e6, frames: true, machine: true},
			16,
			wanBounds{0.004, 0.003, 0.0002, 0.235},
		},
		"random frames": {
			wan{rtt: 150 * ms, loss: 0.02, burst: 1, rate: 20e6, frames: true, machine: true},
			9,
			wanBounds{0.00008, 0.0001, 0.00001, 0.094},
		},
		"small": {
			wan{rtt: 150 * ms, loss: 0.02, burst: 1, rate: 2e6, frames: true, machine: true},
			12,
			wanBounds{0.0003, 0.0001, 0.0001, 0.42},
		},
		"clean": {
			wan{rtt: 150 * ms, rate: 20e6},
			1,
			wanBounds{0, 0, 0, 0.08 / length.Seconds()}, // in the first second the path is not known
		},
	}
	for _, name := range names {
		x, ok := cases[name]
		require.True(t, ok, name)
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var mean wanBounds
			seeds := environment(t, "MERIDIAN_WAN_SEEDS", x.seeds)
			for seed := range seeds {
				x.length, x.seed = length, 14+uint64(seed)
				res := x.run(t)
				n := float64(seeds)
				mean.residual += res.residual / n
				mean.audio += res.audio / n
				mean.late += res.late / n
				mean.overhead += res.overhead / n
			}
			t.Logf("mean: %+v", mean)
			require.LessOrEqual(t, mean.residual, x.bounds.residual)
			require.LessOrEqual(t, mean.late, x.bounds.late)
			require.LessOrEqual(t, mean.audio, x.bounds.audio)
			require.LessOrEqual(t, mean.overhead, x.bounds.overhead)
		})
	}
}
