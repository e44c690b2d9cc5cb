package test

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cascade"
	"github.com/meridian-sfu/meridian/cascade/internal/linktest"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// relaying makes a node relay the sources of other nodes.
func (s *testNode) relaying(t *testing.T) (asked func() []cascade.RelayRequest) {
	var mu sync.Mutex
	var requests []cascade.RelayRequest
	s.relayBy(func(q cascade.RelayRequest) (*rtpstream.Source, bool) {
		r := s.Remote(q.Room, q.Source, q.Origin)
		t.Cleanup(r.Close)
		mu.Lock()
		defer mu.Unlock()
		requests = append(requests, q)
		return r.Media(), true
	})
	return func() []cascade.RelayRequest {
		mu.Lock()
		defer mu.Unlock()
		return slices.Clone(requests)
	}
}

// filmFor writes a packet every 10 ms, and waits until the last one has arrived.
func filmFor(cam *linktest.Camera, d time.Duration) {
	for range int(d / (10 * time.Millisecond)) {
		cam.Write(0)
		time.Sleep(10 * time.Millisecond)
	}
	time.Sleep(200 * time.Millisecond)
}

// A source moves from the direct path to a relay and back without a gap.
func TestPullFromChangesWithoutAGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := linktest.NewHub(20 * time.Millisecond)
		a, b, c := startTestNode(t, h, "a"), startTestNode(t, h, "b"), startTestNode(t, h, "c")
		asked := b.relaying(t)
		cam := linktest.NewCamera("TR_1", false, 2)
		a.offer("TR_1", cam.Source)
		r := c.Remote(linktest.Room, cam.MeshSource(), "a")
		defer r.Close()
		tv := new(linktest.Screen)
		r.Media().Subscribe(tv).SetDemand(linktest.AllLayers(0))
		time.Sleep(time.Second)
		filmFor(cam, time.Second)

		r.PullFrom("b")
		filmFor(cam, 2*time.Second)
		require.Equal(t, mesh.NodeID("b"), r.Status().From)
		require.True(t, r.Status().Flowing)
		require.Empty(t, c.status(t, "a").Flows, "the direct way is over")
		require.Zero(t, c.counters("b").KeyframesOut.Load(), "who misses nothing needs no keyframe")
		require.Len(t, asked(), 1)
		require.Equal(t, mesh.NodeID("a"), asked()[0].Origin)
		require.Equal(t, mesh.NodeID("c"), asked()[0].Peer)
		require.Len(t, asked()[0].Source.Encodings, 2)
		require.Equal(t, "video/VP8", asked()[0].Source.MIMEType)
		require.Len(t, b.status(t, "a").Flows, 1)

		r.PullFrom("a")
		filmFor(cam, 2*time.Second)
		require.Empty(t, c.status(t, "b").Flows)
		require.Equal(t, 500, tv.Count(), "everything once")
	})
}

// The node from which a source is pulled fails, and another one is chosen.
func TestPullFromAfterDeath(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := linktest.NewHub(20 * time.Millisecond)
		a, b, c := startTestNode(t, h, "a"), startTestNode(t, h, "b"), startTestNode(t, h, "c")
		b.relaying(t)
		cam := linktest.NewCamera("TR_1", true, 1)
		a.offer("TR_1", cam.Source)
		r := c.Remote(linktest.Room, cam.MeshSource(), "a")
		defer r.Close()
		r.PullFrom("b")
		tv := new(linktest.Screen)
		r.Media().Subscribe(tv).SetDemand(linktest.AllLayers(0))
		time.Sleep(time.Second)
		filmFor(cam, time.Second)
		require.Equal(t, 100, tv.Count())
		b.stop()
		r.PullFrom("a")
		time.Sleep(time.Second)
		filmFor(cam, time.Second)
		require.Equal(t, 200, tv.Count())
		require.Equal(t, 1, cam.Subscribers())
	})
}

// The refusal of a node that does not relay is visible in the status.
func TestPullFromANodeThatRefuses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := linktest.NewHub(20 * time.Millisecond)
		a, _, c := startTestNode(t, h, "a"), startTestNode(t, h, "b"), startTestNode(t, h, "c")
		cam := linktest.NewCamera("TR_1", true, 1)
		a.offer("TR_1", cam.Source)
		r := c.Remote(linktest.Room, cam.MeshSource(), "a")
		tv := new(linktest.Screen)
		r.Media().Subscribe(tv).SetDemand(linktest.AllLayers(0))
		time.Sleep(time.Second)
		r.PullFrom("b")
		filmFor(cam, 10*time.Second)
		require.NotZero(t, r.Status().Refusals)
		require.False(t, r.Status().Flowing)
		require.Equal(t, 1000, tv.Count(), "the old way is kept while the new one is refused")
		r.PullFrom("c") // the node itself: nothing happens
		r.PullFrom("a")
		filmFor(cam, 2*time.Second)
		require.Equal(t, 1200, tv.Count())
		require.Zero(t, r.Status().Refusals)
		r.Close()
		time.Sleep(time.Second)
		require.Zero(t, cam.Subscribers())
		r.PullFrom("b")
		require.Zero(t, c.Inspect().Footprint().Remotes)
	})
}

// A relay that can no longer get a source tells the nodes that pull it, and sends it again when they ask later.
func TestShed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := linktest.NewHub(20 * time.Millisecond)
		a, b, c := startTestNode(t, h, "a"), startTestNode(t, h, "b"), startTestNode(t, h, "c")
		b.relaying(t)
		cam := linktest.NewCamera("TR_1", true, 1)
		a.offer("TR_1", cam.Source)
		r := c.Remote(linktest.Room, cam.MeshSource(), "a")
		defer r.Close()
		r.PullFrom("b")
		tv := new(linktest.Screen)
		r.Media().Subscribe(tv).SetDemand(linktest.AllLayers(0))
		time.Sleep(time.Second)
		filmFor(cam, time.Second)
		atB := b.Remote(linktest.Room, cam.MeshSource(), "a")
		defer atB.Close()
		require.Equal(t, []mesh.NodeID{"c"}, atB.Status().To)
		atB.Shed()
		time.Sleep(50 * time.Millisecond)
		require.Equal(t, 1, r.Status().Refusals)
		require.Empty(t, atB.Status().To)
		time.Sleep(3 * time.Second)
		require.Zero(t, r.Status().Refusals)
		require.Equal(t, []mesh.NodeID{"c"}, atB.Status().To)
		filmFor(cam, time.Second)
		require.Equal(t, 200, tv.Count())
	})
}

// If a peer names a wrong origin, it gets a source of its own, and no other peer is affected.
func TestRemoteOfAWrongOrigin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startTestNode(t, linktest.NewHub(20*time.Millisecond), "c")
		cam := linktest.NewCamera("TR_1", true, 1)
		right, wrong, again := c.Remote(linktest.Room, cam.MeshSource(), "a"), c.Remote(linktest.Room, cam.MeshSource(), "b"), c.Remote(linktest.Room, cam.MeshSource(), "a")
		require.NotSame(t, right.Media(), wrong.Media())
		require.Same(t, right.Media(), again.Media())
		right.Close()
		wrong.Close()
		again.Close()
		time.Sleep(time.Second)
		require.Zero(t, c.Inspect().Footprint())
	})
}
