package test

import (
	"bytes"
	"context"
	"math/rand/v2"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cascade"
	"github.com/meridian-sfu/meridian/cascade/internal/fec"
	"github.com/meridian-sfu/meridian/cascade/internal/linktest"
	"github.com/meridian-sfu/meridian/cascade/internal/stats"
	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/internal/meshpb/cascadepb"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// hostileTest is a node a with a hostile peer, and a link to node b that must not be affected.
type hostileTest struct {
	t    *testing.T
	a, b *testNode
	l    *hostilePeer
	heap uint64

	witness *linktest.Camera // sent to node b all the time
	seen    *linktest.Screen
	sent    atomic.Int64
	stop    chan struct{}
	stopped chan struct{}
	once    sync.Once

	answering  bool
	media      atomic.Int64 // media frames that the hostile peer got
	heard      atomic.Int64 // of these, audio
	mediaBytes atomic.Int64
	rtx        atomic.Int64 // of these, retransmissions
	rtxBytes   atomic.Int64
	nacked     atomic.Int64 // packets that node a requested from the hostile peer
	parity     atomic.Int64
}

func heapInUse() uint64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}

// newHostileTest starts the nodes and links. The lanes of the hostile peer are read and its probes answered, unless it
// is deaf.
func newHostileTest(t *testing.T, deaf bool, change ...func(*cascade.Config)) *hostileTest {
	h := linktest.NewHub(5 * time.Millisecond)
	s := &hostileTest{
		t: t, a: startTestNode(t, h, "a", change...), b: startTestNode(t, h, "b"), answering: !deaf,
		witness: linktest.NewCamera("TR_witness", false, 1), seen: new(linktest.Screen), stop: make(chan struct{}), stopped: make(chan struct{}),
	}
	s.a.offer("TR_witness", s.witness.Source)
	r := s.b.Remote(linktest.Room, s.witness.MeshSource(), "a")
	r.Media().Subscribe(s.seen).SetDemand(linktest.AllLayers(0))
	time.Sleep(300 * time.Millisecond)
	s.l = newHostilePeer(t, h, "a")
	time.Sleep(100 * time.Millisecond)
	go s.film()
	t.Cleanup(s.cut)
	s.heap = heapInUse()
	return s
}

func (s *hostileTest) film() {
	defer close(s.stopped)
	for {
		select {
		case <-s.stop:
			return
		case <-time.After(4 * time.Millisecond):
			s.witness.Write(0)
			s.sent.Add(1)
		}
	}
}

// cut ends the media.
func (s *hostileTest) cut() {
	s.once.Do(func() { close(s.stop) })
	<-s.stopped
}

// lanes returns the lanes of the hostile peer, and serves them from then on unless it is deaf.
func (s *hostileTest) lanes() []*linktest.Conn {
	conns := s.l.net.Lanes()
	require.NotEmpty(s.t, conns)
	for _, c := range conns {
		if s.answering {
			go s.serve(c)
		}
	}
	s.answering = false
	return conns
}

func (s *hostileTest) serve(c *linktest.Conn) {
	for {
		b, err := c.ReceiveDatagram(context.Background())
		if err != nil {
			return
		}
		for len(b) > 0 {
			f, rest, err := wire.Next(b)
			if err != nil {
				break
			}
			s.got(c, f)
			b = rest
		}
	}
}

func (s *hostileTest) got(c *linktest.Conn, f wire.Frame) {
	switch f.Type {
	case wire.TypeProbe:
		if p, err := wire.ParseProbe(f.Body); err == nil {
			_ = c.SendDatagram(wire.AppendAnswer(nil, p.Sent))
		}
	case wire.TypeMedia, wire.TypeFragment, wire.TypeVideo, wire.TypeAudio:
		var h wire.Header
		if rtp, err := wire.ParseMedia(f, &h); err == nil {
			s.media.Add(1)
			s.mediaBytes.Add(int64(len(rtp)))
			if h.Class == wire.ClassAudio && !h.Retransmission {
				s.heard.Add(1)
			}
			if h.Retransmission {
				s.rtx.Add(1)
				s.rtxBytes.Add(int64(len(rtp)))
			}
		}
	case wire.TypeNack:
		var entries [wire.MaxNackEntries]wire.NackEntry
		n, _ := wire.ParseNack(f.Body, &entries)
		s.nacked.Add(int64(n))
	case wire.TypeSliding:
		s.parity.Add(1)
	}
}

// linked reports whether node a still has the link to the hostile peer.
func (s *hostileTest) linked() bool {
	_, ok := s.a.Inspect().Link("hostile")
	return ok
}

// end checks that the rest of the mesh was not affected and that memory stayed bounded. The hostile peer may still be
// connected.
func (s *hostileTest) end() {
	s.t.Helper()
	const mib = 1 << 20
	if heap := heapInUse(); heap > s.heap+24*mib {
		s.t.Errorf("the heap grew by %d KiB", (heap-s.heap)>>10)
	}
	s.cut()
	time.Sleep(200 * time.Millisecond)
	require.EqualValues(s.t, s.sent.Load(), s.seen.Count(), "the other link loses nothing")
	up := s.a.status(s.t, "b")
	require.True(s.t, up.Up)
	require.Zero(s.t, up.Drops["queue_full"]+up.Drops["expired"])
	require.EqualValues(s.t, 1, s.a.counters("b").LinksOpened.Load())
	_ = s.l.control.Close()
	s.a.stop()
	s.b.stop()
}

func (s *hostileTest) drops(reason string) uint64 { return s.a.status(s.t, "hostile").Drops[reason] }

// pull opens a flow for a camera of node a to the hostile peer.
func (s *hostileTest) pull(id uint32, source string) {
	s.l.say(s.t, &cascadepb.LinkMessage{Body: &cascadepb.LinkMessage_FlowOpen{FlowOpen: &cascadepb.FlowOpen{
		FlowId: id, Room: string(linktest.Room), Source: source, Path: []string{"hostile"}, Hops: 1,
		Demand: &cascadepb.Demand{Encodings: 1, MaxTemporal: 255},
	}}})
}

// push makes node a pull a camera from the hostile peer, which may then send media on flow 1.
func (s *hostileTest) push() *linktest.Screen {
	r := s.a.Remote(linktest.Room, linktest.NewCamera("TR_lie", false, 1).MeshSource(), "hostile")
	tv := new(linktest.Screen)
	r.Media().Subscribe(tv).SetDemand(linktest.AllLayers(0))
	time.Sleep(50 * time.Millisecond)
	s.l.say(s.t, &cascadepb.LinkMessage{Body: &cascadepb.LinkMessage_FlowAccept{FlowAccept: &cascadepb.FlowAccept{FlowId: 1}}})
	return tv
}

func TestHostileLanesAreBounded(t *testing.T) {
	testneed.WithoutRace(t)
	const closed = true
	cases := []struct {
		name   string
		lie    func(s *hostileTest, lane *linktest.Conn)
		drop   stats.DropReason
		drops  uint64 // minimum
		closed bool
	}{
		{"lengths that lie", func(s *hostileTest, lane *linktest.Conn) {
			for i := range 1000 {
				_ = lane.SendDatagram([]byte{wire.FrameVersion<<6 | wire.TypeMedia<<2 | 2, 0xff, byte(i), 1, 2, 3})
			}
		}, stats.DropGarbage, 201, closed},
		{"packets longer than any", func(s *hostileTest, lane *linktest.Conn) {
			s.push()
			for i := range uint32(1000) {
				_ = lane.SendDatagram(wire.AppendMedia(nil, &wire.Header{Flow: 1, LinkSeq: i + 1, Class: wire.ClassRest, Total: 0xffff}, make([]byte, 900), true))
			}
		}, stats.DropGarbage, 201, closed},
		{"RTP that is none", func(s *hostileTest, lane *linktest.Conn) {
			s.push()
			for i := range uint32(1000) {
				_ = lane.SendDatagram(linktest.MediaFrame(1, i+1, make([]byte, 40)))
			}
		}, stats.DropGarbage, 201, closed},
		{"flows never opened", func(s *hostileTest, lane *linktest.Conn) {
			for i := range uint32(2_000) {
				_ = lane.SendDatagram(linktest.MediaFrame(1000+i%15_000, i+1, linktest.RTP(uint16(i), 1000)))
				if i%100 == 0 {
					time.Sleep(time.Millisecond)
				}
			}
		}, stats.DropUnknownFlow, 1_900, !closed},
		{"replays", func(s *hostileTest, lane *linktest.Conn) {
			tv := s.push()
			for range 100 {
				for i := range uint32(100) {
					_ = lane.SendDatagram(linktest.MediaFrame(1, i+1, linktest.RTP(uint16(i), 1000)))
				}
				time.Sleep(time.Millisecond)
			}
			time.Sleep(100 * time.Millisecond)
			require.Equal(t, 100, tv.Count(), "each once")
		}, stats.DropDuplicate, 9_900, !closed},
		{"halves without the other", func(s *hostileTest, lane *linktest.Conn) {
			s.push()
			for i := range uint32(2_000) {
				_ = lane.SendDatagram(wire.AppendMedia(nil, &wire.Header{Flow: 1, LinkSeq: 2*i + 1, Class: wire.ClassRest, Total: 1400}, linktest.RTP(uint16(i), 1000), true))
				if i%50 == 0 {
					time.Sleep(time.Millisecond)
				}
			}
		}, stats.DropReassembly, 1_900, !closed},
		{"halves that do not fit together", func(s *hostileTest, lane *linktest.Conn) {
			s.push()
			for i := range uint32(2_000) {
				_ = lane.SendDatagram(wire.AppendMedia(nil, &wire.Header{
					Flow: 1, LinkSeq: i + 1, Class: wire.ClassRest, Total: 1400, Second: i%2 == 1,
				}, linktest.RTP(uint16(i), 1000+int(i)%3), true))
				if i%50 == 0 {
					time.Sleep(time.Millisecond)
				}
			}
		}, stats.DropReassembly, 500, !closed},
		{"link sequence numbers all over", func(s *hostileTest, lane *linktest.Conn) {
			s.push()
			rnd := rand.New(rand.NewPCG(1, 2))
			for i := range uint32(2_000) {
				_ = lane.SendDatagram(linktest.MediaFrame(1, rnd.Uint32(), linktest.RTP(uint16(i), 500)))
				if i%50 == 0 {
					time.Sleep(time.Millisecond)
				}
			}
			require.Less(t, s.nacked.Load(), int64(400*wire.MaxNackEntries), "what it is asked for in return is bounded")
		}, stats.DropDuplicate, 1, !closed},
		{"probes that announce what was never sent", func(s *hostileTest, lane *linktest.Conn) {
			s.push()
			for i := range uint32(2_000) {
				_ = lane.SendDatagram(wire.AppendProbe(nil, wire.Probe{Sent: time.Second, Highest: i << 20, Loss: 65535, Burst: 255}))
				if i%50 == 0 {
					time.Sleep(time.Millisecond)
				}
			}
		}, stats.DropGarbage, 0, !closed},
		{"answers to nothing", func(s *hostileTest, lane *linktest.Conn) {
			for i := range 2_000 {
				_ = lane.SendDatagram(wire.AppendAnswer(nil, time.Duration(i)*time.Millisecond))
			}
		}, stats.DropGarbage, 0, !closed},
		{"parity of an outdated release", func(s *hostileTest, lane *linktest.Conn) {
			for _, kind := range []uint8{6, 9} {
				_ = lane.SendDatagram(append(wire.AppendHead(nil, kind, 100, true), make([]byte, 100)...))
			}
		}, stats.DropGarbage, 2, !closed},
		{"sliding parity that contradicts", func(s *hostileTest, lane *linktest.Conn) {
			s.push()
			rnd := rand.New(rand.NewPCG(3, 4))
			symbol := make([]byte, 600)
			for i := range uint32(1_500) {
				for c := range symbol {
					symbol[c] = byte(rnd.Uint32())
				}
				base := 1 + i/3*4
				if i%3 == 0 { // two of three packets have arrived
					_ = lane.SendDatagram(linktest.MediaFrame(1, base, linktest.RTP(uint16(i), 500)))
					_ = lane.SendDatagram(linktest.MediaFrame(1, base+1, linktest.RTP(uint16(i), 500)))
				}
				_ = lane.SendDatagram(linktest.SlidingFrame(base, 3+int(i%3), int(i), symbol))
				if i%50 == 0 {
					time.Sleep(time.Millisecond)
				}
			}
		}, stats.DropGarbage, 3, !closed},
		{"sliding parity for everything at once", func(s *hostileTest, lane *linktest.Conn) {
			for i := range uint32(2_000) {
				_ = lane.SendDatagram(linktest.SlidingFrame(i*1000, 192, int(i), make([]byte, 1000)))
				if i%50 == 0 {
					time.Sleep(time.Millisecond)
				}
			}
		}, stats.DropGarbage, 0, !closed},
		{"sliding parity of nothing over many packets", func(s *hostileTest, lane *linktest.Conn) {
			s.push()
			_ = lane.SendDatagram(linktest.SlidingFrame(1, 1, 0, []byte{0}))
			time.Sleep(10 * time.Millisecond)
			for i := range uint32(191) {
				_ = lane.SendDatagram(linktest.MediaFrame(1, 1+i, linktest.RTP(uint16(i), 1000)))
				if i%20 == 0 {
					time.Sleep(time.Millisecond)
				}
			}
			for i := 0; i < 200 && s.linked(); i++ {
				var b []byte
				for j := range 60 {
					body := wire.AppendParity(nil, wire.ParityHeader{Base: 1, Packets: 192, Index: (60*i + j) % 256, Span: 255 * time.Millisecond}, []byte{byte(j)})
					b = append(wire.AppendHead(b, wire.TypeSliding, len(body), false), body...)
				}
				_ = lane.SendDatagram(b)
				time.Sleep(time.Millisecond)
			}
		}, stats.DropOverwork, 201, closed},
		{"NACKs as many as fit", func(s *hostileTest, lane *linktest.Conn) {
			s.pull(1, "TR_witness")
			for range 100 {
				_ = lane.SendDatagram(bytes.Repeat(linktest.FullNACK(1, 33), 4))
				time.Sleep(time.Millisecond / 2)
			}
		}, stats.DropOverwork, 150, !closed},
		{"NACKs as many as fit for ever", func(s *hostileTest, lane *linktest.Conn) {
			s.pull(1, "TR_witness")
			for range 500 {
				_ = lane.SendDatagram(bytes.Repeat(linktest.FullNACK(1, 33), 4))
				time.Sleep(time.Millisecond / 2)
			}
		}, stats.DropOverwork, 201, closed},
		{"jumps ahead", func(s *hostileTest, lane *linktest.Conn) {
			for i := range uint32(1000) {
				var b []byte
				for j := range uint32(60) {
					b = append(b, wire.AppendProbe(nil, wire.Probe{Sent: time.Second, Highest: (60*i + j) * 600})...)
				}
				_ = lane.SendDatagram(b)
				time.Sleep(time.Millisecond / 2)
			}
		}, stats.DropOverwork, 201, closed},
		{"asks for everything for ever", func(s *hostileTest, lane *linktest.Conn) {
			began := time.Now().Add(-200 * time.Millisecond) // when the link was opened
			s.pull(1, "TR_witness")
			time.Sleep(100 * time.Millisecond)
			for range 1_000 {
				top := uint64(s.a.link(s.t, "hostile").Sender.Highest())
				var seqs []uint64
				for q := top - min(top-1, 900); q <= top; q++ {
					seqs = append(seqs, q)
				}
				b, _ := wire.AppendNack(nil, seqs)
				_ = lane.SendDatagram(b)
				time.Sleep(time.Millisecond)
			}
			first := s.mediaBytes.Load() - s.rtxBytes.Load()
			require.Greater(t, s.rtx.Load(), int64(10))
			least := int64(fec.RepairRate / 8 * time.Since(began).Seconds())
			require.LessOrEqual(t, s.rtxBytes.Load(), max(first*fec.RepairPercent/100, least)+fec.StartSavings, "repair stays in its budget")
		}, stats.DropBudget, 300, !closed},
		{"NACKs for what was never sent", func(s *hostileTest, lane *linktest.Conn) {
			for i := range uint64(1_000) {
				b, _ := wire.AppendNack(nil, []uint64{i * 1000, i*1000 + 5, 1<<32 - 1 - i})
				_ = lane.SendDatagram(b)
			}
		}, stats.DropGarbage, 0, !closed},
	}
	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newHostileTest(t, false)
				lane := s.lanes()[0]
				time.Sleep(200 * time.Millisecond)
				tc.lie(s, lane)
				time.Sleep(100 * time.Millisecond)
				require.GreaterOrEqual(t, s.drops(tc.drop.String()), tc.drops, "counted as %s: %v", tc.drop, s.a.status(t, "hostile").Drops)
				require.Equal(t, !tc.closed, s.linked())
				if tc.closed {
					require.Equal(t, cascadepb.CloseReason_CLOSE_REASON_GARBAGE, s.l.last().GetLinkClose().GetReason())
				}
				s.end()
			})
		})
	}
}

// With a request every millisecond, the number of requests that reach the source is bounded.
func TestFloodsOfRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newHostileTest(t, false)
		cam := linktest.NewCamera("TR_2", false, 2)
		s.a.offer("TR_2", cam.Source)
		s.lanes()
		s.pull(1, "TR_2")
		time.Sleep(100 * time.Millisecond)
		keyframes, demands := cam.KeyframeRequests(0), cam.DemandChanges()
		for i := range uint32(3_000) { // 3 s
			s.l.say(t, &cascadepb.LinkMessage{Body: &cascadepb.LinkMessage_KeyframeRequest{
				KeyframeRequest: &cascadepb.KeyframeRequest{FlowId: 1},
			}})
			s.l.say(t, &cascadepb.LinkMessage{Body: &cascadepb.LinkMessage_FlowDemand{FlowDemand: &cascadepb.FlowDemand{
				FlowId: 1, Path: []string{"hostile"}, Hops: 1, Demand: &cascadepb.Demand{Encodings: 1 + i%3, MaxTemporal: i % 5},
			}}})
			time.Sleep(time.Millisecond)
		}
		require.LessOrEqual(t, cam.KeyframeRequests(0)-keyframes, 31, "ten keyframes a second")
		require.LessOrEqual(t, cam.DemandChanges()-demands, 3*(50+10)+20)
		require.NotZero(t, s.drops("hurried"))
		s.l.say(t, &cascadepb.LinkMessage{Body: &cascadepb.LinkMessage_FlowDemand{FlowDemand: &cascadepb.FlowDemand{
			FlowId: 1, Path: []string{"hostile"}, Hops: 1, Demand: &cascadepb.Demand{Encodings: 2, MaxTemporal: 255},
		}}})
		time.Sleep(200 * time.Millisecond)
		require.Equal(t, linktest.AllLayers(1), cam.Demand(), "the last one counts")
		require.True(t, s.linked())
		s.end()
	})
}

func TestFloodsOfFlows(t *testing.T) {
	testneed.WithoutRace(t)
	synctest.Test(t, func(t *testing.T) {
		s := newHostileTest(t, false, func(c *cascade.Config) { c.MaxFlows = 200 })
		s.lanes()
		for i := range uint32(5_000) { // opened and closed, and far more than allowed
			s.pull(i%wire.MaxFlowIDs, "TR_witness")
			if i%3 != 0 {
				s.l.say(t, &cascadepb.LinkMessage{Body: &cascadepb.LinkMessage_FlowClose{FlowClose: &cascadepb.FlowClose{FlowId: i % wire.MaxFlowIDs}}})
			}
			if i%100 == 0 {
				time.Sleep(5 * time.Millisecond)
			}
			if !s.linked() {
				break
			}
		}
		require.LessOrEqual(t, s.witness.Subscribers(), 201)
		s.end()
	})
}

func TestFloodOfClocksAndAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newHostileTest(t, false)
		s.lanes()
		tv := s.push()
		for i := range uint32(2_000) {
			for _, m := range []*cascadepb.LinkMessage{
				{Body: &cascadepb.LinkMessage_ClockUpdate{ClockUpdate: &cascadepb.ClockUpdate{FlowId: 1, Ntp: ^uint64(0) - uint64(i), RtpTimestamp: i << 20}}},
				{Body: &cascadepb.LinkMessage_FlowAccept{FlowAccept: &cascadepb.FlowAccept{FlowId: 1}}},
				{Body: &cascadepb.LinkMessage_Ping{Ping: &cascadepb.Ping{Token: uint64(i)}}},
				{Body: &cascadepb.LinkMessage_LinkUse{LinkUse: &cascadepb.LinkUse{Wanted: i%2 == 0}}},
				{Body: &cascadepb.LinkMessage_LanesWanted{LanesWanted: &cascadepb.LanesWanted{Lanes: ^uint32(0)}}},
			} {
				s.l.say(t, m)
			}
			if i%20 == 0 {
				time.Sleep(time.Millisecond)
			}
		}
		require.True(t, s.linked())
		require.Zero(t, tv.Count())
		require.LessOrEqual(t, s.a.status(t, "hostile").Lanes, 2, "no more lanes than the greeting allowed")
		s.end()
	})
}

// Control messages beyond what all flows need are not read, so the peer has to wait.
func TestFloodOfControlIsReadSlowly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newHostileTest(t, false, func(c *cascade.Config) { c.MaxFlows = 50 })
		s.lanes()
		var said atomic.Int64
		flood := make(chan struct{})
		go func() {
			defer close(flood)
			for meshnet.WriteMessage(s.l.control, &cascadepb.LinkMessage{Version: 1, Body: &cascadepb.LinkMessage_LinkUse{LinkUse: &cascadepb.LinkUse{Wanted: true}}}) == nil {
				said.Add(1)
			}
		}()
		const seconds = 3
		time.Sleep(seconds * time.Second)
		const rate, saved = 1024 + 50*4, 1024 + 50*2 // for 50 flows
		require.Greater(t, said.Load(), int64(rate*seconds/2))
		require.Less(t, said.Load(), int64(saved+rate*seconds+100))
		require.NotZero(t, s.drops("hurried"))
		require.True(t, s.linked(), "it does no harm")
		s.end()
		<-flood
	})
}

func TestPeerThatReadsNoControl(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newHostileTest(t, false)
		s.lanes()
		s.l.deaf.Store(true) // its pipe is full from now on
		s.l.say(t, &cascadepb.LinkMessage{Body: &cascadepb.LinkMessage_Ping{Ping: &cascadepb.Ping{}}})
		s.l.say(t, &cascadepb.LinkMessage{Body: &cascadepb.LinkMessage_Ping{Ping: &cascadepb.Ping{}}})
		time.Sleep(2*cascade.DefaultConfig().OpenTimeout + time.Second)
		require.False(t, s.linked(), "a link whose control messages are not read is of no use")
		s.end()
	})
}

func TestPeerThatReadsNoMedia(t *testing.T) {
	for name, stuck := range map[string]bool{"drops it": false, "blocks": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newHostileTest(t, false)
				lanes := s.lanes()
				s.pull(1, "TR_witness")
				time.Sleep(100 * time.Millisecond)
				if stuck {
					for _, c := range lanes {
						c.Other.Stuck.Store(true)
					}
				} else {
					s.a.net.Hub.SetDrop(func(_, to mesh.NodeID, _ *linktest.Conn, _ []byte) bool { return to == "hostile" })
				}
				time.Sleep(8 * time.Second)
				st := s.a.status(t, "hostile")
				require.False(t, st.Up)
				require.Equal(t, cascadepb.CloseReason_CLOSE_REASON_SILENT, s.l.last().GetLinkClose().GetReason())
				s.end()
			})
		})
	}
}

// A peer that sends Hello again and again replaces its link each time, and leaves nothing behind.
func TestFloodOfHellos(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newHostileTest(t, false)
		before := runtime.NumGoroutine()
		for i := range uint64(100) {
			conn, err := s.l.net.OpenControl(t.Context(), "a")
			require.NoError(t, err)
			go func() { // it reads all answers
				for {
					if meshnet.ReadMessage(conn, 1<<20, new(cascadepb.LinkMessage)) != nil {
						return
					}
				}
			}()
			_ = meshnet.WriteMessage(conn, &cascadepb.LinkMessage{Version: 1, Body: &cascadepb.LinkMessage_Hello{Hello: &cascadepb.Hello{
				Version: 1, MinVersion: 1, Session: i, Instance: i, Lanes: 2, Features: wire.Features,
			}}})
			time.Sleep(10 * time.Millisecond)
		}
		time.Sleep(8 * time.Second)
		require.LessOrEqual(t, runtime.NumGoroutine(), before+20)
		s.l.net.Forget()
		s.a.net.Forget()
		s.end()
	})
}
