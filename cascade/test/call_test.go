package test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cascade/internal/linktest"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// arrivals notes when each packet first arrived.
type arrivals struct {
	mu   sync.Mutex
	came map[uint16]time.Time
}

func (a *arrivals) WritePacket(p *rtpstream.Packet) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if _, again := a.came[p.SequenceNumber]; !again {
		a.came[p.SequenceNumber] = time.Now()
	}
}

// calling is a person with a camera and a microphone, as another node receives them over a long path.
type calling struct {
	loss, burst float64
	rate        int // of the camera, bits per second
	people      int // who send over the link; 0 means one
	redundant   int // bytes of an audio packet that repeats the one before, as browsers send them; 0: plain ones
	length      time.Duration
	seed        uint64
	sent        *atomic.Int64 // if set, counts the bytes that leave the publisher's node once the path is known, with the headers of IP and UDP
}

const (
	callFrame   = 50 * ms // as browsers send 640×360
	callOneWay  = 75 * ms
	callBuffer  = 30 * ms // jitter buffer of the browser that shows it
	callStarted = 2 * time.Second
	callKnown   = 14 * time.Second // A link takes losses for bursts in the first ten seconds of media.

	datagramOverhead = 28 + 16 // IP, UDP, the tag and the packet number
)

// picture is one frame of the camera.
type picture struct {
	at          time.Time
	first, last uint16 // packets
}

// run returns how long pictures were frozen, and the share of audio that was more than 60 ms late.
func (c calling) run(t *testing.T) (frozen time.Duration, lateAudio float64) {
	synctest.Test(t, func(t *testing.T) {
		h := linktest.NewHub(callOneWay)
		paths := map[mesh.NodeID]*linktest.Gilbert{"a": linktest.NewGilbert(c.seed, c.loss, c.burst), "b": linktest.NewGilbert(c.seed+1000, c.loss, c.burst)}
		known := time.Now().Add(callKnown)
		h.SetDrop(func(from, _ mesh.NodeID, _ *linktest.Conn, datagram []byte) bool {
			if c.sent != nil && from == "a" && time.Now().After(known) {
				c.sent.Add(int64(len(datagram)) + datagramOverhead)
			}
			return paths[from].Lost()
		})
		timers := rand.New(rand.NewPCG(c.seed, 4))
		h.Jitter = func(*linktest.Conn) time.Duration { return lateTimer(time.Now(), h.Delay, timers) }
		a, b := startTestNode(t, h, "a"), startTestNode(t, h, "b")
		watch := func(id string, audio bool) (*linktest.Camera, *arrivals) {
			cam, sink := linktest.NewCamera(id, audio, 1), &arrivals{came: make(map[uint16]time.Time)}
			a.offer(mesh.SourceID(cam.Info.ID), cam.Source)
			b.Remote(linktest.Room, cam.MeshSource(), "a").Media().Subscribe(sink).SetDemand(linktest.AllLayers(0))
			return cam, sink
		}
		people := max(c.people, 1)
		results := make([]func(), people)
		var filming sync.WaitGroup
		for i := range people {
			cam, seen := watch(fmt.Sprint("TR_V", i), false)
			mic, heard := watch(fmt.Sprint("TR_A", i), true)
			mic.Size = cmp.Or(c.redundant, 90)
			filming.Go(func() {
				time.Sleep(3*time.Second + time.Duration(uint64(i)*(7+11*c.seed))*ms%callFrame)
				pictures, spoken := c.film(cam, mic, uint64(i))
				results[i] = func() {
					frozen += seen.frozen(pictures) / time.Duration(people)
					lateAudio += heard.late(spoken, c.redundant > 0) / float64(people)
				}
			})
		}
		filming.Wait()
		time.Sleep(2 * time.Second)
		for _, add := range results {
			add()
		}
	})
	return frozen, lateAudio
}

// film sends pictures in three temporal layers, and audio.
func (c calling) film(cam, mic *linktest.Camera, person uint64) (pictures []picture, spoken []time.Time) {
	rng := rand.New(rand.NewPCG(c.seed, 3+10*person))
	start := time.Now()
	type due struct {
		at   time.Time
		size int
	}
	var packets []due
	for time.Since(start) < c.length {
		now := time.Now()
		if now.Sub(start) >= time.Duration(len(pictures))*callFrame {
			bytes := float64(c.rate) / 8 * callFrame.Seconds() * [...]float64{1.5, 0.75, 1, 0.75}[len(pictures)%4] * (0.75 + rng.Float64()/2)
			n := int(bytes)/1150 + 1
			first := cam.Seq[0] + uint16(len(packets))
			pictures = append(pictures, picture{now, first, first + uint16(n) - 1})
			for i := range n {
				packets = append(packets, due{now.Add(time.Duration(i) * ms / 2), int(bytes) / n})
			}
		}
		for len(packets) > 0 && !now.Before(packets[0].at) {
			cam.Size = packets[0].size
			cam.Write(0)
			packets = packets[1:]
		}
		if now.Sub(start) >= time.Duration(len(spoken))*20*ms {
			spoken = append(spoken, now)
			mic.Write(0)
		}
		time.Sleep(ms / 2)
	}
	return pictures, spoken
}

// late returns the share of audio that was more than 60 ms late.
func (a *arrivals) late(spoken []time.Time, redundant bool) float64 {
	late := 0
	for i, at := range spoken {
		inTime := func(packet int) bool {
			came, ok := a.came[uint16(packet)]
			return ok && came.Sub(at) <= callOneWay+60*ms
		}
		if !inTime(i) && (!redundant || !inTime(i+1)) {
			late++
		}
	}
	return float64(late) / float64(len(spoken))
}

// frozen returns the sum of the freezes of more than 200 ms, once the path is known.
func (a *arrivals) frozen(pictures []picture) (sum time.Duration) {
	var shown time.Time
	for _, p := range pictures {
		whole := p.at.Add(callOneWay + callBuffer)
		for seq := p.first; seq != p.last+1; seq++ {
			came, ok := a.came[seq]
			if !ok {
				came = p.at.Add(time.Second)
			}
			if came.After(whole) {
				whole = came
			}
		}
		if whole.Before(shown) {
			whole = shown
		}
		if gap := whole.Sub(shown); p.at.Sub(pictures[0].at) > callStarted && gap > 200*ms {
			sum += gap
		}
		shown = whole
	}
	return sum
}

// Two people call each other over a long path that loses packets in bursts. Pictures hardly ever freeze, and the audio
// is in time. The bounds are means over some minutes.
func TestSmallCallOverAnOcean(t *testing.T) {
	testneed.WithoutRace(t)
	for name, x := range map[string]struct {
		calling
		frozen, lateAudio float64 // shares of the time, and of packets
		seeds             float64 // so many that the bound lies far above one freeze, which any run may have
	}{
		"bursts of 4":             {calling{loss: 0.05, burst: 4, rate: 490e3}, 0.008, 0.006, 15},
		"bursts of 8":             {calling{loss: 0.1, burst: 8, rate: 490e3}, 0.025, 0.025, 5},
		"bursts of 4, 2 Mbit/s":   {calling{loss: 0.05, burst: 4, rate: 2e6}, 0.035, 0.012, 5},
		"two people, bursts of 8": {calling{loss: 0.1, burst: 8, rate: 540e3, people: 2, redundant: 220}, 0.11, 0.02, 5},
		"each for itself":         {calling{loss: 0.02, burst: 1, rate: 490e3}, 0.001, 0.001, 15},
		"each for itself, slowly": {calling{loss: 0.02, burst: 1, rate: 100e3}, 0.001, 0.001, 15},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			frozen, late := 0.0, 0.0
			x.length = wanSeconds(t, 42)
			for seed := range uint64(x.seeds) {
				x.seed = seed
				f, l := x.run(t)
				frozen += f.Seconds() / x.length.Seconds() / x.seeds
				late += l / x.seeds
			}
			t.Logf("frozen %.4f, late audio %.4f", frozen, late)
			require.LessOrEqual(t, frozen, x.frozen)
			require.LessOrEqual(t, late, x.lateAudio)
		})
	}
}

// price returns the bytes of a call as a multiple of those over a path without loss, with its shares of frozen time and of late audio.
func (c calling) price(t *testing.T, seeds uint64) (times, frozen, late float64) {
	clean := c
	clean.loss, clean.sent, c.sent = 0, new(atomic.Int64), new(atomic.Int64)
	for c.seed = range seeds {
		clean.seed = c.seed
		clean.run(t)
		f, l := c.run(t)
		frozen, late = frozen+f.Seconds()/c.length.Seconds(), late+l
	}
	n := float64(seeds)
	return float64(c.sent.Load()) / float64(clean.sent.Load()), frozen / n, late / n
}

// Single losses need little parity, however much the budget of a small link would allow. The planner has these prices (bench/plan/repair.go).
func TestPriceOfRepairForOneCall(t *testing.T) {
	testneed.WithoutRace(t)
	for loss, most := range map[float64]float64{0.002: 1.4, 0.01: 1.55, 0.02: 1.6, 0.05: 1.95} {
		t.Run(fmt.Sprint(loss), func(t *testing.T) {
			t.Parallel()
			times, frozen, late := calling{loss: loss, burst: 1, rate: 490e3, redundant: 220, length: wanSeconds(t, 60)}.price(t, 6)
			t.Logf("%.2f times the bytes, frozen %.4f, late audio %.4f", times, frozen, late)
			require.LessOrEqual(t, times, most)
			require.LessOrEqual(t, frozen, 0.002)
			require.LessOrEqual(t, late, 0.001)
		})
	}
}
