package test

import (
	"bytes"
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cascade"
	"github.com/meridian-sfu/meridian/cascade/internal/linktest"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// film writes n packets, one every 10 ms.
func film(c *linktest.Camera, e uint8, n int) {
	for range n {
		c.Write(e)
		time.Sleep(10 * time.Millisecond)
	}
}

func TestFlowOnDemand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := linktest.NewHub(20 * time.Millisecond)
		a, b := startTestNode(t, h, "a"), startTestNode(t, h, "b")
		cam := linktest.NewCamera("TR_1", false, 3)
		a.offer("TR_1", cam.Source)

		r := b.Remote(linktest.Room, cam.MeshSource(), "a")
		time.Sleep(time.Second)
		require.Equal(t, 0, cam.Subscribers(), "nobody watches: no flow")
		require.Zero(t, b.status(t, "a").Lanes, "nobody watches: no link")

		tv := new(linktest.Screen)
		sub := r.Media().Subscribe(tv)
		sub.SetDemand(linktest.AllLayers(1))
		time.Sleep(500 * time.Millisecond)
		require.Equal(t, linktest.AllLayers(1), cam.Demand())
		require.Equal(t, 1, cam.Subscribers())
		require.GreaterOrEqual(t, cam.KeyframeRequests(1), 1, "a new flow asks for a keyframe")
		require.Zero(t, cam.KeyframeRequests(0))

		var want [][]byte
		for range 50 {
			p := cam.Packet(1)
			want = append(want, bytes.Clone(p.Raw()))
			cam.Stream(1).Write(p)
			p.Release()
			cam.Write(0) // not wanted: it is not sent
			time.Sleep(time.Millisecond)
		}
		time.Sleep(100 * time.Millisecond)
		require.Equal(t, want, tv.Packets(), "the original RTP, untouched")
		require.EqualValues(t, 50, a.status(t, "b").Out.VideoPackets)
		require.Len(t, a.status(t, "b").Flows, 1)
		require.Equal(t, "out", a.status(t, "b").Flows[0].Direction)
		require.Equal(t, "in", b.status(t, "a").Flows[0].Direction)

		sub.Close()
		time.Sleep(cascade.DefaultConfig().Linger + 100*time.Millisecond)
		require.Zero(t, cam.Subscribers(), "closed after linger")
		before := a.status(t, "b").Out.VideoPackets
		film(cam, 1, 10)
		require.Equal(t, before, a.status(t, "b").Out.VideoPackets, "bytes stop")

		again := new(linktest.Screen)
		sub = r.Media().Subscribe(again)
		sub.SetDemand(linktest.AllLayers(0))
		time.Sleep(200 * time.Millisecond)
		film(cam, 0, 5)
		time.Sleep(100 * time.Millisecond)
		require.Equal(t, 5, again.Count(), "re-opened")
		r.Close()
		r.Close()
		time.Sleep(100 * time.Millisecond)
		require.Zero(t, cam.Subscribers())
	})
}

func TestOneCopyForManyAndDemandUnion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := linktest.NewHub(5 * time.Millisecond)
		a, b := startTestNode(t, h, "a"), startTestNode(t, h, "b")
		cam := linktest.NewCamera("TR_1", false, 3)
		a.offer("TR_1", cam.Source)
		r1, r2 := b.Remote(linktest.Room, cam.MeshSource(), "a"), b.Remote(linktest.Room, cam.MeshSource(), "a")
		require.Same(t, r1.Media(), r2.Media())

		screens := make([]*linktest.Screen, 10)
		subs := make([]*rtpstream.Subscription, 10)
		for i := range screens {
			screens[i] = new(linktest.Screen)
			subs[i] = r1.Media().Subscribe(screens[i])
			subs[i].SetDemand(rtpstream.UpTo(1<<1, rtpstream.Layers{Temporal: uint8(i % 3)}))
		}
		time.Sleep(300 * time.Millisecond)
		require.Equal(t, 1, cam.Subscribers())
		require.Equal(t, rtpstream.UpTo(1<<1, rtpstream.Layers{Temporal: 2}), cam.Demand())
		for i := range 30 {
			cam.Write(1, func(p *rtpstream.Packet) { p.Temporal = uint8(i % 4) })
			time.Sleep(time.Millisecond)
		}
		time.Sleep(50 * time.Millisecond)
		require.Equal(t, 23, screens[0].Count(), "temporal layer 3 does not cross")
		require.EqualValues(t, 23, a.status(t, "b").Out.VideoPackets, "one copy for ten")

		changes := cam.DemandChanges()
		for i := range subs { // many changes result in one or two messages
			subs[i].SetDemand(linktest.AllLayers(uint8(i % 3)))
		}
		time.Sleep(200 * time.Millisecond)
		require.Equal(t, linktest.AllLayers(0, 1, 2), cam.Demand())
		require.LessOrEqual(t, cam.DemandChanges()-changes, 2)

		r1.Close()
		time.Sleep(50 * time.Millisecond)
		require.Equal(t, 1, cam.Subscribers(), "another handle is open")
		r2.Close()
		time.Sleep(50 * time.Millisecond)
		require.Zero(t, cam.Subscribers())
	})
}

func TestKeyframeRequestsCollapse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := linktest.NewHub(10 * time.Millisecond)
		a, b := startTestNode(t, h, "a"), startTestNode(t, h, "b")
		cam := linktest.NewCamera("TR_1", false, 2)
		a.offer("TR_1", cam.Source)
		r := b.Remote(linktest.Room, cam.MeshSource(), "a")
		defer r.Close()
		sub := r.Media().Subscribe(new(linktest.Screen))
		sub.SetDemand(linktest.AllLayers(0))
		time.Sleep(250 * time.Millisecond)
		require.Equal(t, 1, cam.KeyframeRequests(0))
		cam.Write(0, linktest.Keyframe)
		time.Sleep(time.Second)
		require.Equal(t, 1, cam.KeyframeRequests(0), "answered: no more requests")

		for range 20 {
			sub.RequestKeyframe(0, rtpstream.KeyframeForJoin)
		}
		time.Sleep(200 * time.Millisecond)
		require.Equal(t, 2, cam.KeyframeRequests(0), "twenty wishes are one request")
		time.Sleep(250 * time.Millisecond)
		require.Equal(t, 3, cam.KeyframeRequests(0), "asked again after 300 ms without a keyframe")
		sub.RequestKeyframe(1, rtpstream.KeyframeForJoin)
		time.Sleep(100 * time.Millisecond)
		require.Zero(t, cam.KeyframeRequests(1), "nobody wants that encoding")
	})
}

func TestClockIsCarriedVerbatim(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := linktest.NewHub(10 * time.Millisecond)
		a, b := startTestNode(t, h, "a"), startTestNode(t, h, "b")
		cam := linktest.NewCamera("TR_1", false, 2)
		first, second := rtpstream.SenderClock{NTP: 1 << 60, RTPTimestamp: 7}, rtpstream.SenderClock{NTP: 1<<60 + 5, RTPTimestamp: 99}
		cam.Stream(1).SetClock(first)
		a.offer("TR_1", cam.Source)
		r := b.Remote(linktest.Room, cam.MeshSource(), "a")
		defer r.Close()
		r.Media().Subscribe(new(linktest.Screen)).SetDemand(linktest.AllLayers(0, 1))
		time.Sleep(200 * time.Millisecond)
		require.Equal(t, first, *r.Media().Stream(1).Clock())
		require.Nil(t, r.Media().Stream(0).Clock())
		cam.Stream(1).SetClock(second)
		time.Sleep(200 * time.Millisecond)
		require.Equal(t, second, *r.Media().Stream(1).Clock())
	})
}

func TestSourceEndsAndComesBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := linktest.NewHub(10 * time.Millisecond)
		a, b := startTestNode(t, h, "a"), startTestNode(t, h, "b")
		cam := linktest.NewCamera("TR_1", false, 1)
		r := b.Remote(linktest.Room, cam.MeshSource(), "a")
		defer r.Close()
		tv := new(linktest.Screen)
		r.Media().Subscribe(tv).SetDemand(linktest.AllLayers(0))
		time.Sleep(time.Second)
		require.NotZero(t, b.counters("a").FlowsRefused.Load(), "the directory is ahead of the media")
		a.offer("TR_1", cam.Source)
		time.Sleep(3 * time.Second)
		film(cam, 0, 3)
		time.Sleep(100 * time.Millisecond)
		require.Equal(t, 3, tv.Count())

		fresh := linktest.NewCamera("TR_1", false, 1)
		fresh.Seq[0] = 100
		a.offer("TR_1", fresh.Source)
		cam.Close()
		time.Sleep(12 * time.Millisecond)
		require.Empty(t, b.status(t, "a").Flows, "the puller is told at once")
		time.Sleep(3 * time.Second)
		film(fresh, 0, 3)
		time.Sleep(100 * time.Millisecond)
		require.Equal(t, 6, tv.Count())
	})
}

func TestAudioPacketsShareDatagrams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := linktest.NewHub(time.Millisecond)
		a, b := startTestNode(t, h, "a"), startTestNode(t, h, "b")
		tvs := make([]*linktest.Screen, 20)
		mics := make([]*linktest.Camera, 20)
		for i := range tvs {
			id := mesh.SourceID([]byte{'T', 'R', '_', byte('a' + i)})
			mics[i] = linktest.NewCamera(string(id), true, 1)
			mics[i].Size = 100
			a.offer(id, mics[i].Source)
			r := b.Remote(linktest.Room, mics[i].MeshSource(), "a")
			defer r.Close()
			tvs[i] = new(linktest.Screen)
			r.Media().Subscribe(tvs[i]).SetDemand(linktest.AllLayers(0))
		}
		time.Sleep(500 * time.Millisecond)
		for range 10 {
			for _, m := range mics {
				m.Write(0, func(p *rtpstream.Packet) { p.AudioLevel = 30 })
			}
			time.Sleep(20 * time.Millisecond)
		}
		time.Sleep(50 * time.Millisecond)
		for _, tv := range tvs {
			require.Equal(t, 10, tv.Count())
		}
		require.EqualValues(t, 200, a.status(t, "b").Out.AudioPackets)
	})
}

func TestBeforeAndAfterRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := linktest.NewHub(time.Millisecond)
		a := startTestNode(t, h, "a")
		cam := linktest.NewCamera("TR_1", false, 1)
		a.offer("TR_1", cam.Source)
		n := &linktest.Net{Hub: h, ID: "b"}
		c, err := cascade.New(cascade.DefaultConfig(), cascade.Deps{Net: n, Resolve: linktest.ResolveAny, Local: a.local}, linktest.Quiet(), nil)
		require.NoError(t, err)
		h.Join(n)
		r := c.Remote(linktest.Room, cam.MeshSource(), "a")
		r.Media().Subscribe(new(linktest.Screen)).SetDemand(linktest.AllLayers(0))
		release := c.Keep("a")
		time.Sleep(time.Second)
		require.Zero(t, cam.Subscribers(), "New starts nothing")
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- c.Run(ctx) }()
		time.Sleep(time.Second)
		require.Equal(t, 1, cam.Subscribers())
		require.Error(t, c.Run(ctx), "twice")
		cancel()
		require.NoError(t, <-done)
		time.Sleep(time.Second)
		require.Zero(t, cam.Subscribers())
		require.Zero(t, r.Media().Subscribers(), "closed with the cascade")
		release()
		r.Close()
		c.Keep("x")()
		c.Remote(linktest.Room, cam.MeshSource(), "x").Close()
	})
}

func TestNewRefuses(t *testing.T) {
	_, err := cascade.New(cascade.Config{}, cascade.Deps{}, linktest.Quiet(), nil)
	require.ErrorContains(t, err, "lanes")
	_, err = cascade.New(cascade.DefaultConfig(), cascade.Deps{}, linktest.Quiet(), nil)
	require.ErrorContains(t, err, "Local")
}
