package test

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cascade/internal/linktest"
	"github.com/meridian-sfu/meridian/cascade/internal/sender"
	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshpb/cascadepb"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// askedAlone turns off parity and copies on nodes, so that only requests repair losses.
func askedAlone(nodes ...*testNode) {
	for _, s := range nodes {
		s.Inspect().SetFeatures(s.Inspect().Features() &^ uint32(cascadepb.Feature_FEATURE_FEC))
	}
}

// eachMedia calls f for the media frames of a datagram. It reports whether f returned true for any of them: the
// datagram is then lost.
func eachMedia(b []byte, f func(m *wire.Header, size int) bool) (lost bool) {
	for len(b) > 0 {
		fr, rest, err := wire.Next(b)
		if err != nil {
			return lost
		}
		b = rest
		switch fr.Type {
		case wire.TypeMedia, wire.TypeVideo, wire.TypeContextVideo:
			var m wire.Header
			if _, err := wire.ParseMedia(fr, &m); err == nil && f(&m, len(fr.Body)) {
				lost = true
			}
		}
	}
	return lost
}

// With a round trip of 150 ms, a packet and all its retransmissions are lost for a while. Meanwhile the link carries
// more packets than it holds. The packet is requested as long as it is useful, and arrives in the end.
func TestRetransmissionOnAFastLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := linktest.NewHub(75 * ms)
		h.Direct = true
		a, b := startTestNode(t, h, "a"), startTestNode(t, h, "b")
		askedAlone(a, b)
		cam, filler := linktest.NewCamera("TR_1", false, 1), linktest.NewCamera("TR_2", false, 1)
		cam.Size, filler.Size = 1170, 100 // no other packet fits its datagram
		tv := new(linktest.Screen)
		for _, c := range []*linktest.Camera{cam, filler} {
			a.offer(mesh.SourceID(c.Info.ID), c.Source)
			r := b.Remote(linktest.Room, c.MeshSource(), "a")
			defer r.Close()
			sink := rtpstream.Sink(new(linktest.Counter))
			if c == cam {
				sink = tv
			}
			r.Media().Subscribe(sink).SetDemand(linktest.AllLayers(0))
		}
		time.Sleep(500 * ms)
		var lost uint32
		var began time.Time
		asked := 0
		h.SetDrop(func(from, _ mesh.NodeID, _ *linktest.Conn, b []byte) bool {
			return from == "a" && eachMedia(b, func(m *wire.Header, size int) bool {
				if lost == 0 && size > 1000 {
					lost, began = m.LinkSeq, time.Now()
				}
				if m.LinkSeq != lost || time.Since(began) > 200*ms { // retransmissions after the first request
					return false
				}
				asked++
				return true
			})
		})
		const n = 60
		for range n {
			cam.Write(0)
			for range 10 {
				for range 20 {
					filler.Write(0)
				}
				time.Sleep(ms)
			}
		}
		time.Sleep(time.Second)

		require.GreaterOrEqual(t, asked, 2)
		require.Greater(t, a.link(t, "b").Sender.Highest(), lost+2*sender.HeldPackets)
		require.Equal(t, n, tv.Count())
		require.Zero(t, b.status(t, "a").Lost)
	})
}

// If the repair budget is too small for a gap, a keyframe is requested as soon as this node knows of the gap. It
// arrives a round trip and the delay of the publisher after the gap could be seen. Packets that would not suffice are
// not sent again.
func TestKeyframeForALargeHole(t *testing.T) {
	testneed.SlowWithRace(t)
	synctest.Test(t, func(t *testing.T) {
		const rtt, publisherTakes = 150 * ms, 40*ms + 2*time.Second/30
		h := linktest.NewHub(rtt / 2)
		h.Direct = true
		a, b := startTestNode(t, h, "a"), startTestNode(t, h, "b")
		p, _ := call(t, a, b, "TR_1", 8_000_000)
		_, small := call(t, a, b, "TR_2", 150_000)
		tv := new(keyframes)
		r := b.Remote(linktest.Room, video("TR_1"), "a")
		defer r.Close()
		r.Media().Subscribe(tv).SetDemand(linktest.AllLayers(0))
		time.Sleep(8 * time.Second)
		for range 5 {
			seen, asked := len(tv.at), p.KeyframeRequests()[0]
			small.stood()
			h.SetDrop(func(from, _ mesh.NodeID, _ *linktest.Conn, _ []byte) bool { return from == "a" })
			time.Sleep(400 * ms)
			h.SetDrop(nil)
			back := time.Now().Add(rtt / 2)
			repeated := a.status(t, "b").Retransmissions
			time.Sleep(4 * time.Second)
			require.Len(t, tv.at, seen+1)
			require.Equal(t, asked+1, p.KeyframeRequests()[0])
			took := tv.at[seen].Sub(back)
			t.Logf("a keyframe %v after the hole, %d packets sent again; the small picture stood for %v", took, a.status(t, "b").Retransmissions-repeated, small.stood())
			require.LessOrEqual(t, took, rtt+publisherTakes+time.Second/30)
		}
	})
}

// A relay misses a packet that two other nodes want. It requests the packet once per round trip, and both get it.
func TestRelayRequestsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := linktest.NewHub(40 * ms)
		a, b, c, d := startTestNode(t, h, "a"), startTestNode(t, h, "b"), startTestNode(t, h, "c"), startTestNode(t, h, "d")
		askedAlone(a, b, c, d)
		b.relaying(t)
		cam := linktest.NewCamera("TR_1", false, 1)
		a.offer("TR_1", cam.Source)
		var seen []*linktest.Screen
		for _, s := range []*testNode{c, d} {
			r := s.Remote(linktest.Room, cam.MeshSource(), "a")
			defer r.Close()
			r.PullFrom("b")
			seen = append(seen, new(linktest.Screen))
			r.Media().Subscribe(seen[len(seen)-1]).SetDemand(linktest.AllLayers(0))
		}
		filmFor(cam, time.Second) // the flow from the origin ends
		for _, s := range seen {
			s.Clear()
		}
		lost, again := uint32(0), 0
		var mu sync.Mutex
		h.SetDrop(func(from, to mesh.NodeID, _ *linktest.Conn, b []byte) bool {
			return from == "a" && to == "b" && eachMedia(b, func(m *wire.Header, _ int) bool {
				mu.Lock()
				defer mu.Unlock()
				if lost == 0 {
					lost = m.LinkSeq
				}
				if m.LinkSeq == lost && m.Retransmission {
					again++
				}
				return m.LinkSeq == lost && again < 3
			})
		})
		for range 60 {
			cam.Write(0)
			time.Sleep(10 * ms)
		}
		time.Sleep(time.Second)
		require.Equal(t, 60, seen[0].Count())
		require.Equal(t, 60, seen[1].Count())
		require.LessOrEqual(t, again, 4, "twice for each question")
		require.Zero(t, b.status(t, "c").Retransmissions+b.status(t, "d").Retransmissions, "the others ask nobody")
	})
}

// The flow of a picture fails, and another node has the source, or starts to pull it. The picture continues with the
// packets since then, although there are more since the latest keyframe than a replay sends. The publisher gets no
// request.
func TestOtherFlowResumes(t *testing.T) {
	for name, watched := range map[string]bool{"watched there": true, "not watched there": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := linktest.NewHub(40 * ms)
				a, b, c := startTestNode(t, h, "a"), startTestNode(t, h, "b"), startTestNode(t, h, "c")
				defer b.Keep("a")()
				defer c.Keep("b")()
				b.relaying(t)
				p, _ := call(t, a, c, "TR_1", 1_000_000)
				r := c.Remote(linktest.Room, video("TR_1"), "a")
				defer r.Close()
				tv := newDecoder()
				r.Media().Subscribe(tv).SetDemand(linktest.AllLayers(0))
				if watched {
					other := b.Remote(linktest.Room, video("TR_1"), "a")
					defer other.Close()
					other.Media().Subscribe(new(linktest.Screen)).SetDemand(linktest.AllLayers(0))
				}
				time.Sleep(8 * time.Second)
				asked := p.KeyframeRequests()[0]
				tv.stood()
				h.SetDrop(between("a", "c"))
				time.Sleep(300 * ms)
				r.PullFrom("b")
				time.Sleep(5 * time.Second)
				stood := tv.stood()
				t.Logf("the picture stood for %v", stood)
				require.Less(t, stood, 300*ms+4*80*ms)
				require.Equal(t, asked, p.KeyframeRequests()[0])
			})
		})
	}
}
