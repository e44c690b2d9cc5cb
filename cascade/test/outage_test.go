package test

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cascade/internal/linktest"
	"github.com/meridian-sfu/meridian/cascade/internal/rate"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// decoder shows pictures while no packet is missing, and again after a keyframe.
type decoder struct {
	mu      sync.Mutex
	came    map[uint64]bool
	next    uint64 // first packet that has not arrived
	moved   time.Time
	longest time.Duration // longest freeze
}

func newDecoder() *decoder { return &decoder{came: make(map[uint64]bool)} }

func (d *decoder) WritePacket(p *rtpstream.Packet) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.came[p.ExtSeq] = true
	if p.Keyframe && p.ExtSeq > d.next {
		d.next = p.ExtSeq
	}
	if d.next == 0 || !d.came[d.next] {
		return
	}
	for d.came[d.next] {
		delete(d.came, d.next)
		d.next++
	}
	if !d.moved.IsZero() {
		d.longest = max(d.longest, time.Since(d.moved))
	}
	d.moved = time.Now()
}

// stood returns the longest freeze since the last call.
func (d *decoder) stood() time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	longest := d.longest
	d.longest = 0
	return longest
}

// call starts a publisher at one node, which another node watches.
func call(t *testing.T, from, to *testNode, id string, rate int) (*linktest.Publisher, *decoder) {
	t.Helper()
	p := linktest.NewPublisher(id, rate)
	from.offer(mesh.SourceID(id), p.Source)
	go p.Run()
	t.Cleanup(func() { close(p.Stop) })
	d := newDecoder()
	r := to.Remote(linktest.Room, video(id), from.net.ID)
	t.Cleanup(r.Close)
	r.Media().Subscribe(d).SetDemand(linktest.AllLayers(0))
	return p, d
}

func video(id string) mesh.Source {
	return mesh.Source{ID: mesh.SourceID(id), Kind: mesh.Video, MIMEType: "video/VP8", ClockRate: 90000, Encodings: make([]mesh.Encoding, 1)}
}

// Two people call each other with a round trip of 150 ms, and the path fails for a while. If it failed in both
// directions, the lost packets are sent again after the first report. Otherwise they arrive a round trip after the gap.
// No keyframe is needed.
func TestOutageOverAnOcean(t *testing.T) {
	testneed.WithoutRace(t)
	const frame, oneWay = time.Second / 30, 75 * ms
	for name, tc := range map[string]struct {
		away   time.Duration
		oneWay bool
		more   time.Duration // time for which the picture is frozen beyond the outage
	}{
		"short":      {100 * ms, false, 2 * oneWay},
		"long":       {300 * ms, false, oneWay + rate.ReportEvery},
		"very long":  {500 * ms, false, oneWay + rate.ReportEvery},
		"in one way": {300 * ms, true, 2 * oneWay},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := linktest.NewHub(oneWay)
				a, b := startTestNode(t, h, "a"), startTestNode(t, h, "b")
				pa, seenB := call(t, a, b, "TR_a", 1_500_000)
				pb, seenA := call(t, b, a, "TR_b", 1_500_000)
				time.Sleep(8 * time.Second)
				seenA.stood()
				seenB.stood()
				asked := pa.KeyframeRequests()[0] + pb.KeyframeRequests()[0]
				var worst time.Duration
				for range 10 {
					h.SetDrop(func(from, _ mesh.NodeID, _ *linktest.Conn, _ []byte) bool { return !tc.oneWay || from == "a" })
					time.Sleep(tc.away)
					h.SetDrop(nil)
					time.Sleep(3*time.Second + 7*ms)
					worst = max(worst, seenA.stood(), seenB.stood())
				}
				t.Logf("stood for %v at most", worst)
				require.LessOrEqual(t, worst, tc.away+tc.more+frame+10*ms)
				require.Equal(t, asked, pa.KeyframeRequests()[0]+pb.KeyframeRequests()[0])
			})
		})
	}
}
