package test

import (
	"encoding/binary"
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

// layeredSpatials is the number of spatial layers of a layered publisher. It has two temporal layers.
const layeredSpatials = 3

// layered publishes one stream with three spatial layers, 30 pictures a second. Upper layers are predicted from lower
// ones in keyframes only (L3T2_KEY). It is VP9, or AV1 with layers in OBU headers.
type layered struct {
	*rtpstream.Source
	av1   bool
	pool  rtpstream.Pool
	seq   uint16
	frame int
	stop  chan struct{}

	mu    sync.Mutex
	key   bool // the next picture is a keyframe
	asked int
}

func newLayered(mime string) *layered {
	p := &layered{av1: mime == "video/AV1", key: true, stop: make(chan struct{})}
	p.Source = rtpstream.NewSource(rtpstream.SourceInfo{ID: "TR_1", MIMEType: mime, ClockRate: 90000, Encodings: 1}, p)
	return p
}

func (p *layered) RequestKeyframe(uint8, rtpstream.KeyframeReason) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.key, p.asked = true, p.asked+1
}

func (p *layered) DemandChanged() {}

func (p *layered) requests() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.asked
}

func (p *layered) run(now func() time.Duration) {
	tick := time.NewTicker(time.Second / 30)
	defer tick.Stop()
	for {
		select {
		case <-p.stop:
			return
		case <-tick.C:
		}
		p.mu.Lock()
		key := p.key
		p.key = false
		p.mu.Unlock()
		for spatial := range uint8(layeredSpatials) {
			for part := range 2 {
				p.send(key, spatial, part, now())
			}
		}
		p.frame++
	}
}

func (p *layered) send(key bool, spatial uint8, part int, now time.Duration) {
	pkt := p.pool.Get()
	tid := uint8(p.frame & 1)
	if key {
		tid = 0
	}
	raw := pkt.Buffer()[:12]
	clear(raw)
	raw[0], raw[1] = 0x80, 96
	if spatial == layeredSpatials-1 && part == 1 {
		raw[1] |= 0x80
	}
	binary.BigEndian.PutUint16(raw[2:], p.seq)
	binary.BigEndian.PutUint32(raw[4:], uint32(p.frame)*3000+90000)
	p.seq++
	switch {
	case p.av1 && part == 0:
		raw = append(raw, 0x50|flagBit(key && spatial == 0, 3), 0x34, tid<<5|spatial<<3)
	case p.av1:
		raw = append(raw, 0x90, 0, 0)
	default:
		first := 0xb0 | flagBit(!key, 6) | flagBit(part == 0, 3) | flagBit(part == 1, 2) // I L F, P, B, E
		raw = append(raw, first, 0x80|byte(p.frame>>8&0x7f), byte(p.frame), tid<<5|flagBit(tid > 0, 4)|spatial<<1|flagBit(key && spatial > 0, 0))
		if !key {
			raw = append(raw, 1<<1)
		}
	}
	raw = raw[:len(raw)+100*(1+int(spatial)*2)] // 100, 300 and 500 bytes
	if err := pkt.Parse(len(raw)); err != nil {
		panic(err)
	}
	pkt.Arrival = now
	stream := p.Stream(0)
	stream.Describe(pkt)
	if p.av1 && part == 1 { // the continuation of an OBU has no layer
		pkt.Spatial, pkt.Temporal = spatial, tid
	}
	stream.Write(pkt)
	pkt.Release()
}

// pictures is a sink that records the layers of each picture.
type pictures struct {
	mu   sync.Mutex
	list []pictureSeen
}

type pictureSeen struct {
	ts      uint64
	key     bool
	packets [layeredSpatials]int
}

func (s *pictures) WritePacket(p *rtpstream.Packet) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n := len(s.list); n == 0 || s.list[n-1].ts != p.ExtTimestamp {
		s.list = append(s.list, pictureSeen{ts: p.ExtTimestamp})
	}
	last := &s.list[len(s.list)-1]
	last.key = last.key || p.Keyframe
	last.packets[p.Spatial]++
}

// take returns what has arrived since the last call.
func (s *pictures) take() []pictureSeen {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := s.list
	s.list = nil
	return out
}

// top returns the highest spatial layer of a picture. The layers below it must be complete.
func (x pictureSeen) top(t *testing.T) int {
	t.Helper()
	top := -1
	for l, n := range x.packets {
		if n > 0 {
			require.Equal(t, 2, n, "a layer in part: %+v", x)
			require.Equal(t, top+1, l, "without the layer below: %+v", x)
			top = l
		}
	}
	return top
}

// Over two hops, only the spatial layers that are watched are sent. Layers end with a picture and start with a
// keyframe.
func TestSpatialLayersCrossOnDemand(t *testing.T) {
	for _, mime := range []string{"video/VP9", "video/AV1"} {
		t.Run(mime, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { testSpatialLayers(t, mime) })
		})
	}
}

func testSpatialLayers(t *testing.T, mime string) {
	h := linktest.NewHub(20 * time.Millisecond)
	a, b, c := startTestNode(t, h, "a"), startTestNode(t, h, "b"), startTestNode(t, h, "c")
	p := newLayered(mime)
	a.offer("TR_1", p.Source)
	src := mesh.Source{ID: "TR_1", Kind: mesh.Video, MIMEType: mime, ClockRate: 90000, Encodings: make([]mesh.Encoding, 1)}
	rb := b.Remote(linktest.Room, src, "a")
	defer rb.Close()
	b.relayBy(func(cascade.RelayRequest) (*rtpstream.Source, bool) { return rb.Media(), true })
	rc := c.Remote(linktest.Room, src, "a")
	defer rc.Close()
	rc.PullFrom("b")
	go p.run(a.Inspect().Now)
	defer close(p.stop)

	near, far := new(pictures), new(pictures)
	small := rtpstream.Layers{Spatial: 0, Temporal: rtpstream.AllTemporal}
	rb.Media().Subscribe(near).SetDemand(rtpstream.UpTo(1, small))
	sub := rc.Media().Subscribe(far)
	sub.SetDemand(rtpstream.UpTo(1, small))
	time.Sleep(2 * time.Second)
	require.Equal(t, rtpstream.UpTo(1, small), p.Demand())
	for _, s := range []*pictures{near, far} {
		got := s.take()
		require.InDelta(t, 58, len(got), 5)
		for _, x := range got {
			require.Zero(t, x.top(t))
		}
	}
	mbit := func(from *testNode, to string) float64 {
		return float64(from.status(t, mesh.NodeID(to)).Out.VideoBytes) * 8 / 1e6
	}
	before := mbit(a, "b")
	require.InDelta(t, 2*30*2*112*8/1e6, before, 0.02, "a ninth of 0.97 Mbit/s")

	// One of them wants the middle layer, with half of the pictures.
	asked := p.requests()
	sub.SetDemand(rtpstream.UpTo(1, rtpstream.Layers{Spatial: 1, Temporal: 0}))
	time.Sleep(2 * time.Second)
	require.Equal(t, rtpstream.UpTo(1, rtpstream.Layers{Spatial: 1, Temporal: rtpstream.AllTemporal}), p.Demand(), "the union")
	got := far.take()
	began := 0
	for i, x := range got {
		if began == 0 && x.top(t) > 0 {
			require.True(t, x.key, "a layer begins with a keyframe")
			began = i
		}
		if began > 0 {
			require.Equal(t, 1, x.top(t), i)
		}
	}
	require.InDelta(t, 31, len(got), 6, "half of the pictures")
	require.Positive(t, began)
	require.Less(t, began, 12)
	require.Equal(t, asked+1, p.requests(), "one keyframe for it")

	// Then nobody wants the source, perhaps in the middle of a picture.
	sub.SetDemand(rtpstream.UpTo(1, small))
	time.Sleep(time.Second)
	got = far.take()
	require.Zero(t, got[len(got)-1].top(t))
	for _, x := range got {
		x.top(t)
	}
	for _, r := range []*cascade.RemoteSource{rb, rc} {
		st := r.Media().Stream(0).Stats()
		require.Zero(t, st.Lost)
		require.Positive(t, st.Withheld)
	}
}

// flagBit returns an octet with one bit set, or none.
func flagBit(set bool, shift uint) byte {
	if set {
		return 1 << shift
	}
	return 0
}
