package test

import (
	"fmt"
	"math"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cascade/internal/linktest"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// trunk is a link between two nodes of this process over loopback, with one camera.
type trunk struct {
	from, to *realNode
	cam      *linktest.Camera
	n        int
	lost     int // packets given up
	got      linktest.Counter
}

// newTrunk opens a link with direct lanes or with QUIC datagrams.
func newTrunk(t testing.TB, direct bool) *trunk {
	t.Helper()
	m := newRealMesh(t)
	carriage := func(c *meshnet.Config) {
		c.Direct, c.HandshakeTimeout, c.IdleTimeout = direct, testneed.Patience, testneed.Patience
	}
	x := &trunk{from: m.start(t, "a", nil, carriage), to: m.start(t, "b", nil, carriage), cam: linktest.NewCamera("TR_1", false, 1)}
	x.cam.Size = 1150
	x.from.Inspect().DisableRateControl() // the queues of a busy machine are not on the path
	x.from.src.Store(x.cam.Source)
	r := x.to.Remote(linktest.Room, x.cam.MeshSource(), "a")
	t.Cleanup(r.Close)
	r.Media().Subscribe(&x.got).SetDemand(linktest.AllLayers(0))
	require.Eventually(t, func() bool {
		l := x.from.Links()
		return x.cam.Subscribers() == 1 && len(l) == 1 && l[0].Up && l[0].Lanes > 0
	}, testneed.Patience, time.Millisecond)
	return x
}

// frame writes ten packets. The last one has a marker.
func (x *trunk) frame() {
	for i := range 10 {
		p := x.cam.Pool.Get()
		b := p.Buffer()[:x.cam.Size]
		seq := uint16(x.n)
		x.n++
		b[0], b[1], b[2], b[3] = 0x80, 96, byte(seq>>8), byte(seq)
		if i == 9 {
			b[1] |= 0x80
		}
		ts := uint32(x.n/10) * 3000
		b[4], b[5], b[6], b[7] = byte(ts>>24), byte(ts>>16), byte(ts>>8), byte(ts)
		if p.Parse(len(b)) != nil {
			panic("not RTP")
		}
		x.cam.Stream(0).Write(p)
		p.Release()
	}
}

// settle waits until at most so many packets are on their way. Packets that do not arrive in time, on a slow machine,
// are waited for only once.
func (x *trunk) settle(onTheWay int) {
	for waited := 0; x.n-x.lost-int(x.got.N.Load()) > onTheWay; waited++ {
		if waited == 1000 {
			x.lost = x.n - int(x.got.N.Load())
			return
		}
		time.Sleep(20 * time.Microsecond)
	}
}

// BenchmarkTrunk sends frames of ten packets of 1150 bytes between two nodes of one process over loopback: one frame a
// millisecond (92 Mbit/s), and as fast as possible with at most 512 packets on their way. It reports the processor time
// of both sides with that of the kernel, and how often a thread gave up the processor. BenchmarkPace in
// internal/meshnet measures the pacing alone, and BenchmarkDirect there the same without a cascade.
//
// On the machine of docs/planning/performance.md, a packet takes these µs:
//
//	as fast as possible     2.8 directly, 29.0 as a QUIC DATAGRAM
//	a frame a millisecond  11.3 directly, 44.7 as a QUIC DATAGRAM
func BenchmarkTrunk(b *testing.B) {
	for _, direct := range []bool{true, false} {
		for _, paced := range []bool{true, false} {
			b.Run(fmt.Sprintf("direct=%t/paced=%t", direct, paced), func(b *testing.B) {
				x := newTrunk(b, direct)
				for range 500 {
					x.frame()
					x.settle(100)
				}
				x.settle(0)
				sent, got := x.n, x.got.N.Load()
				b.ReportAllocs()
				before := processor(b)
				for b.Loop() {
					x.frame()
					if paced {
						time.Sleep(time.Millisecond)
					} else {
						x.settle(512)
					}
				}
				x.settle(0)
				used := processor(b)
				n := float64(x.n - sent)
				b.ReportMetric(float64((used.time-before.time).Nanoseconds())/1000/n, "cpu-µs/packet")
				b.ReportMetric(float64(used.switches-before.switches)/n, "switches/packet")
				b.ReportMetric(float64(x.got.N.Load()-got)/n, "arrived/sent")
			})
		}
	}
}

// processorUse is what the process has used so far.
type processorUse struct {
	time     time.Duration // user and system
	switches int64         // voluntary
}

func processor(t testing.TB) processorUse {
	t.Helper()
	var u syscall.Rusage
	require.NoError(t, syscall.Getrusage(syscall.RUSAGE_SELF, &u))
	return processorUse{time.Duration(u.Utime.Nano() + u.Stime.Nano()), u.Nvcsw}
}

// Allocations for each packet between two nodes over real sockets, on both sides together. With direct media there are
// hardly any; with QUIC datagrams quic-go allocates. The race detector makes pools forget their contents.
func TestTrunkAllocs(t *testing.T) {
	testneed.WithoutRace(t)
	// What a packet allocates is in every stretch. What timers allocate is in some, and in more of them on a slow machine.
	trunkAllocs(t, 1000, 20)
}

// trunkAllocs judges the best of some stretches of frames. It stops at the first that is within the budget.
func trunkAllocs(t *testing.T, stretches, frames int) {
	for name, tc := range map[string]struct {
		direct bool
		budget float64
	}{"direct": {true, 0.05}, "datagrams": {false, 12}} {
		t.Run(name, func(t *testing.T) {
			x := newTrunk(t, tc.direct)
			carry := func(frames int) {
				for range frames {
					x.frame()
					x.settle(50)
				}
				x.settle(0)
			}
			carry(1000) // fill the caches
			per := math.Inf(1)
			for i := 0; i < stretches && per > tc.budget; i++ {
				var before, after runtime.MemStats
				runtime.ReadMemStats(&before)
				carry(frames)
				runtime.ReadMemStats(&after)
				per = min(per, float64(after.Mallocs-before.Mallocs)/float64(10*frames))
			}
			t.Logf("%.3f allocations a packet", per)
			require.LessOrEqual(t, per, tc.budget)
		})
	}
}
