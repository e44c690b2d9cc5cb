package test

import (
	"slices"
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

// offerFilm offers a publisher with one encoding at a node, where it is watched for two seconds.
func offerFilm(s *testNode, rate int) (*linktest.Publisher, mesh.Source) {
	p := linktest.NewPublisher("TR_1", rate)
	s.offer("TR_1", p.Source)
	go p.Run()
	linktest.Watch(s.Inspect().Now, p.Source, 0, rtpstream.AllTemporal)
	time.Sleep(2 * time.Second)
	return p, mesh.Source{ID: "TR_1", Kind: mesh.Video, MIMEType: "video/VP8", ClockRate: 90000, Encodings: make([]mesh.Encoding, 1)}
}

// A subscriber in another region starts with the packets that are kept at the nearest node with the source.
func TestFlowBeginsWithWhatIsKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := linktest.NewHub(50 * time.Millisecond)
		a, b, c := startTestNode(t, h, "a"), startTestNode(t, h, "b"), startTestNode(t, h, "c")
		p, src := offerFilm(a, 150_000)
		defer close(p.Stop)
		require.Equal(t, []int{1}, p.KeyframeRequests())
		for _, s := range []*testNode{b, c} {
			r := s.Remote(linktest.Room, src, "a")
			defer r.Close()
			v := linktest.Watch(s.Inspect().Now, r.Media(), 0, rtpstream.AllTemporal)
			time.Sleep(time.Second)
			saw := v.Saw()
			require.Positive(t, saw.First, "begins")
			require.Less(t, saw.First, 450*time.Millisecond, "a link, a flow, a frame")
			require.Zero(t, saw.Gaps)
			require.Greater(t, saw.Frames, 60+15, "from the keyframe on")
			st := r.Media().Stream(0)
			require.True(t, st.CanReplay(s.Inspect().Now(), 128<<10), "kept here as well")
			require.Zero(t, st.Stats().Lost)
			require.Zero(t, st.Stats().Duplicates)
			again := linktest.Watch(s.Inspect().Now, r.Media(), 0, rtpstream.AllTemporal)
			require.Positive(t, again.Saw().First, "the next one begins at once")
		}
		require.Equal(t, []int{1}, p.KeyframeRequests(), "the publisher hears nothing of it")
		require.EqualValues(t, 1, a.counters("b").Replays.Load())
	})
}

// A temporal layer that nobody wants is not sent over two hops, and does not look like a loss.
func TestTemporalLayersLeaveNoGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := linktest.NewHub(20 * time.Millisecond)
		a, b, c := startTestNode(t, h, "a"), startTestNode(t, h, "b"), startTestNode(t, h, "c")
		p := linktest.NewPublisher("TR_1", 500_000)
		a.offer("TR_1", p.Source)
		src := mesh.Source{ID: "TR_1", Kind: mesh.Video, MIMEType: "video/VP8", ClockRate: 90000, Encodings: make([]mesh.Encoding, 1)}
		rb := b.Remote(linktest.Room, src, "a")
		defer rb.Close()
		b.relayBy(func(cascade.RelayRequest) (*rtpstream.Source, bool) { return rb.Media(), true })
		rc := c.Remote(linktest.Room, src, "a")
		defer rc.Close()
		rc.PullFrom("b")
		go p.Run()
		defer close(p.Stop)

		half := linktest.Watch(b.Inspect().Now, rb.Media(), 0, 1)
		slow := linktest.Watch(c.Inspect().Now, rc.Media(), 0, 0)
		for range 50 {
			time.Sleep(100 * time.Millisecond)
			half.Tick()
			slow.Tick()
		}
		for _, tc := range []struct {
			v    *linktest.Viewer
			s    *rtpstream.Stream
			rate int
		}{{half, rb.Media().Stream(0), 15}, {slow, rc.Media().Stream(0), 8}} {
			saw := tc.v.Saw()
			require.Zero(t, saw.Gaps)
			require.InDelta(t, 5*tc.rate, saw.Frames, 12)
			require.Zero(t, tc.s.Stats().Lost)
			require.Positive(t, tc.s.Stats().Withheld)
		}
		mbit := func(s cascade.LinkStatus) float64 { return float64(s.Out.VideoBytes) * 8 / 5 / 1e6 }
		require.InDelta(t, 0.30, mbit(a.status(t, "b")), 0.06, "two layers of three: 60 %")
		require.InDelta(t, 0.20, mbit(b.status(t, "c")), 0.06, "one layer: 40 %")
	})
}

// A thousand people in three regions join one publisher within a minute, and every tenth asks for a larger picture.
func TestJoinStorm(t *testing.T) {
	testneed.WithoutRace(t)
	synctest.Test(t, func(t *testing.T) {
		const joins = 1000
		h := linktest.NewHub(75 * time.Millisecond)
		nodes := []*testNode{startTestNode(t, h, "a"), startTestNode(t, h, "b"), startTestNode(t, h, "c")}
		p := linktest.NewPublisher("TR_1", 150_000, 500_000, 1_700_000)
		nodes[0].offer("TR_1", p.Source)
		src := mesh.Source{ID: "TR_1", Kind: mesh.Video, MIMEType: "video/VP8", ClockRate: 90000, Encodings: make([]mesh.Encoding, 3)}
		media := []*rtpstream.Source{p.Source}
		for _, s := range nodes[1:] {
			r := s.Remote(linktest.Room, src, "a")
			defer r.Close()
			media = append(media, r.Media())
		}
		go p.Run()
		defer close(p.Stop)

		var viewers []*linktest.Viewer
		next, larger := 0, 0
		begin := time.Now()
		for time.Since(begin) < 70*time.Second {
			for next < joins && time.Since(begin) >= time.Duration(next)*time.Minute/joins {
				viewers = append(viewers, linktest.Watch(nodes[next%3].Inspect().Now, media[next%3], 0, rtpstream.AllTemporal))
				next++
			}
			for larger < next && nodes[larger%3].Inspect().Now()-viewers[larger].Since > time.Second {
				if larger%10 == 0 {
					viewers[larger].Target(2)
				}
				larger++
			}
			for _, v := range viewers {
				v.Tick()
			}
			time.Sleep(20 * time.Millisecond)
		}
		var first, switched []time.Duration
		for i, v := range viewers {
			saw := v.Saw()
			require.Positive(t, saw.First, "viewer %d sees nothing", i)
			require.Zero(t, saw.Gaps, "viewer %d", i)
			first = append(first, saw.First)
			if i%10 == 0 {
				require.Zero(t, saw.Wished, "viewer %d stays small", i)
				switched = append(switched, saw.Switched)
			}
		}
		slices.Sort(first)
		slices.Sort(switched)
		p.Mu.Lock()
		asked := slices.Clone(p.Times)
		p.Mu.Unlock()
		t.Logf("%d joins: %d requests at the publisher in %v, each for one or more encodings; of each encoding %v", joins, len(asked), time.Since(begin), p.KeyframeRequests())
		t.Logf("first frame p50 %v, p95 %v, worst %v; larger picture p50 %v, p95 %v", first[joins/2], first[joins*95/100],
			first[joins-1], switched[len(switched)/2], switched[len(switched)*95/100])
		require.LessOrEqual(t, len(asked), 70/5, "one message in five seconds, whatever encodings it asks for")
		require.Less(t, first[joins/2], 50*time.Millisecond, "from the cache")
		require.Less(t, first[joins*95/100], 200*time.Millisecond)
	})
}
