package test

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cascade/internal/linktest"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

func TestKeepMakesOneLinkWithLiveness(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := linktest.NewHub(30 * time.Millisecond)
		a, b := startTestNode(t, h, "a"), startTestNode(t, h, "b")
		_, known := a.Alive("b")
		require.False(t, known)
		releaseA, releaseB := a.Keep("b"), b.Keep("a") // both open a link at once
		time.Sleep(time.Second)
		for _, s := range []struct {
			*testNode
			peer mesh.NodeID
		}{{a, "b"}, {b, "a"}} {
			alive, known := s.Alive(s.peer)
			require.True(t, alive && known)
			st := s.status(t, s.peer)
			require.Equal(t, 2, st.Lanes)
			require.InDelta(t, 60, st.RTT.Milliseconds(), 5)
			require.Equal(t, []nodeEvent{{s.peer, true}}, s.linkEvents())
			require.EqualValues(t, 1, s.counters(s.peer).LinksOpened.Load())
		}
		releaseA()
		releaseA()
		time.Sleep(2 * time.Minute)
		alive, _ := a.Alive("b")
		require.True(t, alive, "the other side keeps it")
		releaseB()
		time.Sleep(2 * time.Minute)
		_, known = b.Alive("a")
		require.False(t, known, "idle: closed")
		require.Empty(t, a.Links())
	})
}

func TestBlackHoleIsNoticedAndHeals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := linktest.NewHub(20 * time.Millisecond)
		a, b := startTestNode(t, h, "a"), startTestNode(t, h, "b")
		defer a.Keep("b")()
		cam := linktest.NewCamera("TR_1", false, 1)
		a.offer("TR_1", cam.Source)
		r := b.Remote(linktest.Room, cam.MeshSource(), "a")
		defer r.Close()
		tv := new(linktest.Screen)
		r.Media().Subscribe(tv).SetDemand(linktest.AllLayers(0))
		time.Sleep(time.Second)

		h.SetDrop(func(_, _ mesh.NodeID, _ *linktest.Conn, _ []byte) bool { return true })
		time.Sleep(200 * time.Millisecond)
		alive, _ := a.Alive("b")
		require.True(t, alive, "a hiccup is not a death")
		time.Sleep(600 * time.Millisecond)
		alive, known := a.Alive("b")
		require.True(t, !alive && known)
		alive, _ = b.Alive("a")
		require.False(t, alive)

		h.SetDrop(nil)
		time.Sleep(500 * time.Millisecond)
		alive, _ = a.Alive("b")
		require.True(t, alive)
		require.Equal(t, []nodeEvent{{"b", true}, {"b", false}, {"b", true}}, a.linkEvents())
		film(cam, 0, 10)
		time.Sleep(100 * time.Millisecond)
		require.Equal(t, 10, tv.Count(), "the flow goes on")

		h.SetDrop(func(_, _ mesh.NodeID, _ *linktest.Conn, _ []byte) bool { return true })
		time.Sleep(10 * time.Second)
		h.SetDrop(nil)
		time.Sleep(5 * time.Second)
		film(cam, 0, 10)
		time.Sleep(100 * time.Millisecond)
		require.Equal(t, 20, tv.Count(), "after a long outage by a new link")
	})
}

func TestOneSilentLaneIsAvoided(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := linktest.NewHub(20 * time.Millisecond)
		a, b := startTestNode(t, h, "a"), startTestNode(t, h, "b")
		cam := linktest.NewCamera("TR_1", false, 1)
		a.offer("TR_1", cam.Source)
		r := b.Remote(linktest.Room, cam.MeshSource(), "a")
		defer r.Close()
		tv := new(linktest.Screen)
		r.Media().Subscribe(tv).SetDemand(linktest.AllLayers(0))
		time.Sleep(time.Second)
		var dead *linktest.Conn
		dropped := 0
		h.SetDrop(func(from, _ mesh.NodeID, c *linktest.Conn, b []byte) bool {
			if dead == nil && from == "a" {
				dead = c
			}
			if c == dead && len(b) > 100 {
				dropped++
			}
			return c == dead || c.Other == dead
		})
		time.Sleep(500 * time.Millisecond) // silent by now
		film(cam, 0, 50)
		time.Sleep(300 * time.Millisecond)
		alive, _ := b.Alive("a")
		require.True(t, alive)
		require.Zero(t, dropped)
		require.Equal(t, 50, tv.Count())
	})
}

func TestLanesAndLinkComeBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := linktest.NewHub(10 * time.Millisecond)
		a, b := startTestNode(t, h, "a"), startTestNode(t, h, "b")
		cam := linktest.NewCamera("TR_1", false, 1)
		a.offer("TR_1", cam.Source)
		r := b.Remote(linktest.Room, cam.MeshSource(), "a")
		defer r.Close()
		tv := new(linktest.Screen)
		r.Media().Subscribe(tv).SetDemand(linktest.AllLayers(0))
		time.Sleep(500 * time.Millisecond)

		a.net.BreakLanes()
		time.Sleep(500 * time.Millisecond)
		require.Equal(t, 2, b.status(t, "a").Lanes, "dialled again")
		film(cam, 0, 5)
		time.Sleep(100 * time.Millisecond)
		require.Equal(t, 5, tv.Count())

		b.net.BreakControl()
		time.Sleep(time.Second)
		film(cam, 0, 5)
		time.Sleep(100 * time.Millisecond)
		require.Equal(t, 10, tv.Count(), "a new link, a new flow")
		require.EqualValues(t, 2, b.counters("a").LinksOpened.Load())

		asked := cam.KeyframeRequests(0)
		a.stop()
		time.Sleep(2 * time.Second)
		_, known := b.Alive("a")
		require.False(t, known)
		a = startTestNode(t, h, "a") // the same node after a restart
		a.offer("TR_1", cam.Source)
		time.Sleep(4 * time.Second)
		film(cam, 0, 5)
		time.Sleep(100 * time.Millisecond)
		require.Equal(t, 15, tv.Count())
		require.Greater(t, cam.KeyframeRequests(0), asked, "a flow that comes back asks for a keyframe")
	})
}

func TestRelayOverThreeNodesAndLoopRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := linktest.NewHub(10 * time.Millisecond)
		a, b, c := startTestNode(t, h, "a"), startTestNode(t, h, "b"), startTestNode(t, h, "c")
		cam := linktest.NewCamera("TR_1", false, 1)
		a.offer("TR_1", cam.Source)
		atB := b.Remote(linktest.Room, cam.MeshSource(), "a")
		defer atB.Close()
		b.offer("TR_1", atB.Media()) // b relays what it receives
		atC := c.Remote(linktest.Room, cam.MeshSource(), "b")
		defer atC.Close()
		tv := new(linktest.Screen)
		atC.Media().Subscribe(tv).SetDemand(linktest.AllLayers(0))
		time.Sleep(time.Second)
		cam.Stream(0).SetClock(rtpstream.SenderClock{NTP: 5})
		film(cam, 0, 10)
		time.Sleep(300 * time.Millisecond)
		require.Equal(t, 10, tv.Count(), "the cascade recurses")
		require.EqualValues(t, 5, atC.Media().Stream(0).Clock().NTP)

		// A loop: b receives from c what c receives from b.
		ringB := b.Remote(linktest.Room, mesh.Source{ID: "TR_ring", Kind: mesh.Video, Encodings: make([]mesh.Encoding, 1)}, "c")
		defer ringB.Close()
		ringC := c.Remote(linktest.Room, mesh.Source{ID: "TR_ring", Kind: mesh.Video, Encodings: make([]mesh.Encoding, 1)}, "b")
		defer ringC.Close()
		b.offer("TR_ring", ringB.Media())
		c.offer("TR_ring", ringC.Media())
		ringB.Media().Subscribe(new(linktest.Screen)).SetDemand(linktest.AllLayers(0))
		ringC.Media().Subscribe(new(linktest.Screen)).SetDemand(linktest.AllLayers(0))
		time.Sleep(time.Second)
		require.NotZero(t, b.counters("c").FlowsRefused.Load()+c.counters("b").FlowsRefused.Load())
		for _, f := range b.status(t, "c").Flows {
			require.NotEqual(t, mesh.SourceID("TR_ring"), f.Source)
		}
	})
}

func TestLongRingIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := linktest.NewHub(10 * time.Millisecond)
		names := []mesh.NodeID{"a", "b", "c"}
		var nodes []*testNode
		for _, n := range names {
			nodes = append(nodes, startTestNode(t, h, n))
		}
		src := mesh.Source{ID: "TR_ring", Kind: mesh.Video, Encodings: make([]mesh.Encoding, 1)}
		for i, s := range nodes { // a pulls from b, b from c and c from a, all at once
			r := s.Remote(linktest.Room, src, names[(i+1)%3])
			defer r.Close()
			s.offer("TR_ring", r.Media())
			r.Media().Subscribe(new(linktest.Screen)).SetDemand(linktest.AllLayers(0))
		}
		time.Sleep(time.Second)
		var refused uint64
		for i, s := range nodes {
			refused += s.counters(names[(i+1)%3]).FlowsRefused.Load()
		}
		require.NotZero(t, refused)
	})
}

func TestManyFlowsSurviveANewLink(t *testing.T) {
	testneed.WithoutRace(t)
	synctest.Test(t, func(t *testing.T) {
		const flows = 1500
		h := linktest.NewHub(10 * time.Millisecond)
		a, b := startTestNode(t, h, "a"), startTestNode(t, h, "b")
		cam := linktest.NewCamera("TR_1", true, 1) // one source under many names
		for i := range flows {
			id := mesh.SourceID("TR_" + strconv.Itoa(i))
			a.offer(id, cam.Source)
			src := cam.MeshSource()
			src.ID = id
			r := b.Remote(linktest.Room, src, "a")
			defer r.Close()
			r.Media().Subscribe(new(linktest.Screen)).SetDemand(linktest.AllLayers(0))
		}
		time.Sleep(5 * time.Second)
		require.Equal(t, flows, cam.Subscribers())
		b.net.BreakControl()
		time.Sleep(5 * time.Second)
		require.Equal(t, flows, cam.Subscribers())
		require.EqualValues(t, 2, b.counters("a").LinksOpened.Load(), "no link was lost to the crowd")
	})
}

func TestLinkThatOnlyWatchedClosesSoon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := linktest.NewHub(20 * time.Millisecond)
		a := startTestNode(t, h, "a")
		startTestNode(t, h, "b")
		release := a.Keep("b")
		time.Sleep(10 * time.Second)
		require.WithinDuration(t, time.Now(), a.Answers()["b"], 100*time.Millisecond)
		release()
		time.Sleep(4 * time.Second)
		require.Empty(t, a.Answers())
	})
}
