package test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cascade"
	"github.com/meridian-sfu/meridian/cascade/internal/linktest"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// between drops everything on the lanes between two nodes.
func between(a, b mesh.NodeID) func(from, to mesh.NodeID, _ *linktest.Conn, _ []byte) bool {
	return func(from, to mesh.NodeID, _ *linktest.Conn, _ []byte) bool {
		return from == a && to == b || from == b && to == a
	}
}

// stopwatch writes packets and measures the longest gap in their arrival.
type stopwatch struct {
	*linktest.Screen
	cam *linktest.Camera
}

// filmGap writes a packet every 10 ms and returns the longest time without an arrival.
func (w stopwatch) filmGap(d time.Duration) (longest time.Duration) {
	last, n := time.Now(), w.Count()
	for range int(d / (10 * time.Millisecond)) {
		w.cam.Write(0, linktest.Keyframe)
		time.Sleep(10 * time.Millisecond)
		if now := w.Count(); now != n {
			longest = max(longest, time.Since(last)-10*time.Millisecond)
			last, n = time.Now(), now
		}
	}
	return max(longest, time.Since(last)-10*time.Millisecond)
}

// The standby flow has no media until the primary flow is in doubt. It then carries the media, and stops again
// afterwards.
func TestStandbyFlowRunsWhileThePrimaryIsInDoubt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := linktest.NewHub(20 * time.Millisecond)
		a, b, c := startTestNode(t, h, "a"), startTestNode(t, h, "b"), startTestNode(t, h, "c")
		b.relaying(t)
		cam := linktest.NewCamera("TR_1", false, 1)
		a.offer("TR_1", cam.Source)
		r := c.Remote(linktest.Room, cam.MeshSource(), "a")
		defer r.Close()
		r.Standby("b", false)
		tv := stopwatch{new(linktest.Screen), cam}
		r.Media().Subscribe(tv.Screen).SetDemand(linktest.AllLayers(0))
		time.Sleep(time.Second)
		tv.filmGap(time.Second)
		require.Zero(t, c.status(t, "b").In.VideoPackets, "it waits")
		require.Len(t, c.status(t, "b").Flows, 1)
		require.Zero(t, c.status(t, "b").Flows[0].Encodings)
		alive, known := b.Alive("a")
		require.True(t, alive && known, "the link behind is warm")
		require.Equal(t, mesh.NodeID("b"), r.Status().Standby)

		h.SetDrop(between("a", "c"))
		gap := tv.filmGap(2 * time.Second)
		require.Greater(t, gap, 150*time.Millisecond)
		require.LessOrEqual(t, gap, 250*time.Millisecond, "doubt, and a round trip over two links")
		require.Equal(t, mesh.NodeID("a"), r.Status().From, "nobody said otherwise yet")
		require.NotZero(t, cam.KeyframeRequests(0), "the missing must be made good")

		r.PullFrom("b") // the standby flow becomes the primary one
		r.Standby("a", false)
		require.LessOrEqual(t, tv.filmGap(time.Second), 20*time.Millisecond)
		require.Len(t, c.status(t, "b").Flows, 1)

		h.SetDrop(nil)
		require.LessOrEqual(t, tv.filmGap(3*time.Second), 20*time.Millisecond)
		asked := cam.KeyframeRequests(0)
		r.PullFrom("a")
		r.Standby("b", false)
		require.LessOrEqual(t, tv.filmGap(3*time.Second), 20*time.Millisecond, "back without a gap")
		require.Equal(t, asked, cam.KeyframeRequests(0), "and without a keyframe")
		carried := c.status(t, "b").In.VideoPackets
		tv.filmGap(time.Second)
		require.Equal(t, carried, c.status(t, "b").In.VideoPackets, "it waits again")
		require.Len(t, c.status(t, "b").Flows, 1)
		r.Standby("", false)
		time.Sleep(time.Second)
		require.Empty(t, c.status(t, "b").Flows)
	})
}

// Audio arrives by two flows at once. The first one fails, and no packet is missing.
func TestDuplicateFlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := linktest.NewHub(20 * time.Millisecond)
		a, b, c := startTestNode(t, h, "a"), startTestNode(t, h, "b"), startTestNode(t, h, "c")
		b.relaying(t)
		mic := linktest.NewCamera("TR_1", true, 1)
		a.offer("TR_1", mic.Source)
		r := c.Remote(linktest.Room, mic.MeshSource(), "a")
		defer r.Close()
		r.Standby("b", true)
		ear := stopwatch{new(linktest.Screen), mic}
		r.Media().Subscribe(ear.Screen).SetDemand(linktest.AllLayers(0))
		time.Sleep(time.Second)
		ear.filmGap(time.Second)
		h.SetDrop(between("a", "c"))
		require.LessOrEqual(t, ear.filmGap(time.Second), 40*time.Millisecond)
		h.SetDrop(nil)
		require.LessOrEqual(t, ear.filmGap(time.Second), 40*time.Millisecond)
		time.Sleep(time.Second)
		require.Equal(t, 300, ear.Count(), "every packet, once")
	})
}

// Each of two nodes would be the standby of the other. The one that needs it gets it.
func TestStandbyGivesWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := linktest.NewHub(20 * time.Millisecond)
		a, b, c := startTestNode(t, h, "a"), startTestNode(t, h, "b"), startTestNode(t, h, "c")
		b.relaying(t)
		c.relaying(t)
		cam := linktest.NewCamera("TR_1", true, 1)
		a.offer("TR_1", cam.Source)
		atB, atC := b.Remote(linktest.Room, cam.MeshSource(), "a"), c.Remote(linktest.Room, cam.MeshSource(), "a")
		defer atB.Close()
		defer atC.Close()
		tv := stopwatch{new(linktest.Screen), cam}
		atB.Media().Subscribe(new(linktest.Screen)).SetDemand(linktest.AllLayers(0))
		atC.Media().Subscribe(tv.Screen).SetDemand(linktest.AllLayers(0))
		atB.Standby("c", false)
		time.Sleep(time.Second)
		require.Len(t, b.status(t, "c").Flows, 1)
		h.SetDrop(between("a", "c"))
		atC.PullFrom("b")
		time.Sleep(time.Second)
		tv.filmGap(time.Second)
		require.True(t, atC.Status().Flowing)
		require.Empty(t, atB.Status().Standby)
	})
}

// A node that hears no other one does not take its links down. The others take theirs to it down.
func TestCutOffNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := linktest.NewHub(20 * time.Millisecond)
		a, b, c := startTestNode(t, h, "a"), startTestNode(t, h, "b"), startTestNode(t, h, "c")
		for _, s := range []*testNode{a, b, c} {
			for _, id := range []mesh.NodeID{"a", "b", "c"} {
				defer s.Keep(id)()
			}
		}
		time.Sleep(2 * time.Second)
		alive := func(s *testNode, of mesh.NodeID) bool {
			up, known := s.Alive(of)
			return up && known
		}
		h.SetDrop(func(from, to mesh.NodeID, _ *linktest.Conn, _ []byte) bool { return from == "a" || to == "a" })
		time.Sleep(2 * time.Second)
		require.True(t, alive(a, "b") && alive(a, "c"), "it is we who are cut off")
		require.False(t, alive(b, "a") || alive(c, "a"))
		require.True(t, alive(b, "c"))
		h.SetDrop(nil)
		time.Sleep(5 * time.Second)
		require.True(t, alive(a, "b") && alive(a, "c") && alive(b, "a") && alive(c, "a"))
		require.Len(t, a.linkEvents(), 2, "up, and never down")
	})
}

// A loss of 5 % in bursts with jitter hardly ever puts a link in doubt, even if it only carries audio.
func TestLossDoesNotCauseDoubt(t *testing.T) {
	testneed.WithoutRace(t)
	synctest.Test(t, func(t *testing.T) {
		h := linktest.NewHub(40 * time.Millisecond)
		paths := map[mesh.NodeID]*linktest.Gilbert{"a": linktest.NewGilbert(1, 0.05, 4), "b": linktest.NewGilbert(2, 0.05, 4), "c": linktest.NewGilbert(3, 0.05, 4)}
		h.SetDrop(func(from, _ mesh.NodeID, _ *linktest.Conn, _ []byte) bool { return paths[from].Lost() })
		n := time.Duration(0)
		h.Jitter = func(*linktest.Conn) time.Duration {
			n = (n*7 + 13*time.Millisecond) % (30 * time.Millisecond)
			return n
		}
		a, b, c := startTestNode(t, h, "a"), startTestNode(t, h, "b"), startTestNode(t, h, "c")
		b.relaying(t)
		mic := linktest.NewCamera("TR_1", true, 1)
		a.offer("TR_1", mic.Source)
		r := c.Remote(linktest.Room, mic.MeshSource(), "a")
		defer r.Close()
		r.Standby("b", false)
		r.Media().Subscribe(new(linktest.Screen)).SetDemand(linktest.AllLayers(0))
		time.Sleep(time.Second)
		for range 60 * 50 {
			mic.Write(0)
			time.Sleep(20 * time.Millisecond)
		}
		require.Equal(t, mesh.NodeID("b"), r.Status().Standby)
		require.LessOrEqual(t, c.status(t, "b").In.AudioPackets, uint64(150), "of 3000")
	})
}

// Nodes report the state of their other links.
func TestLinkState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := linktest.NewHub(20 * time.Millisecond)
		a, b := startTestNode(t, h, "a"), startTestNode(t, h, "b")
		startTestNode(t, h, "c")
		defer a.Keep("b")()
		defer b.Keep("c")()
		defer a.Keep("c")()
		leg := func() (l cascade.Leg) {
			for _, l = range a.Legs() {
				if l.From == "b" && l.To == "c" {
					return l
				}
			}
			return cascade.Leg{}
		}
		time.Sleep(3 * time.Second)
		require.InDelta(t, 40, leg().RTT.Milliseconds(), 3)
		require.False(t, leg().Down)
		h.SetDrop(between("b", "c"))
		time.Sleep(time.Second)
		require.True(t, leg().Down)
		h.SetDrop(nil)
		time.Sleep(2 * time.Second)
		require.False(t, leg().Down)
		time.Sleep(10 * time.Second)
		require.LessOrEqual(t, leg().Age, 5*time.Second+100*time.Millisecond)
	})
}
