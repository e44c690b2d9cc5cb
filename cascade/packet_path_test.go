package cascade

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cascade/internal/linktest"
	"github.com/meridian-sfu/meridian/cascade/internal/receiver"
	"github.com/meridian-sfu/meridian/cascade/internal/sender"
	"github.com/meridian-sfu/meridian/cascade/internal/stats"
	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/internal/meshpb/cascadepb"
)

const ms = time.Millisecond

// newHalfOfLink returns the sending half of a link, with n lanes that nobody empties.
func newHalfOfLink(n int) (*sender.Sender, []*sender.Lane, *sender.Flow, *linktest.Camera) {
	s := sender.New(DefaultConfig().sender(), new(stats.Counters), nil)
	var lanes []*sender.Lane
	for i := range n {
		l := sender.NewLane(i, &linktest.Conn{Hub: &linktest.Hub{MaxDatagram: 1243}}, ms)
		s.Attach(l, ms)
		lanes = append(lanes, l)
	}
	return s, lanes, &sender.Flow{ID: 1}, linktest.NewCamera("TR_1", false, 1)
}

// Except for allocations in QUIC, a packet needs none, neither out nor in.
func TestPacketPathAllocs(t *testing.T) {
	s, lanes, f, cam := newHalfOfLink(2)
	var pool rtpstream.Pool
	r := receiver.New(500*time.Millisecond, &pool, new(stats.Counters))
	flow := inFlowOf(cam)
	r.SetFlow(1, flow)
	sink := countSink{}
	sub := flow.media.Subscribe(&sink)
	sub.SetDemand(linktest.AllLayers(0))
	buf := make([]byte, 0, 2048)
	now := ms
	run := func() {
		now += ms
		p := cam.Packet(0)
		p.Stream = cam.Stream(0)
		s.Write(f, p, now)
		p.Release()
		for _, l := range lanes {
			b, ok := s.Fill(l, buf, now)
			if !ok {
				continue
			}
			fr, _, err := wire.Next(b)
			if err != nil || r.Take(fr, now, false) != nil {
				t.Fatal("frame does not parse")
			}
			r.DeliverQueued()
		}
	}
	for range 5000 { // fill the caches
		run()
	}
	require.Zero(t, testing.AllocsPerRun(1000, run))
	require.Equal(t, 6001, sink.n)
}

type countSink struct{ n int }

func (c *countSink) WritePacket(*rtpstream.Packet) { c.n++ }

func BenchmarkPacketPath(b *testing.B) {
	s, lanes, f, cam := newHalfOfLink(2)
	var pool rtpstream.Pool
	r := receiver.New(500*time.Millisecond, &pool, new(stats.Counters))
	flow := inFlowOf(cam)
	r.SetFlow(1, flow)
	flow.media.Subscribe(&countSink{}).SetDemand(linktest.AllLayers(0))
	buf := make([]byte, 0, 2048)
	now := ms
	b.ReportAllocs()
	for b.Loop() {
		now += 10 * time.Microsecond
		p := cam.Pool.Get()
		p.Buffer()[0] = 0x80
		p.Buffer()[2], p.Buffer()[3] = byte(cam.Seq[0]>>8), byte(cam.Seq[0])
		cam.Seq[0]++
		_ = p.Parse(1100)
		p.Stream = cam.Stream(0)
		s.Write(f, p, now)
		p.Release()
		for _, l := range lanes {
			d, ok := s.Fill(l, buf, now)
			if !ok {
				continue
			}
			fr, _, _ := wire.Next(d)
			_ = r.Take(fr, now, false)
			r.DeliverQueued()
		}
	}
}

// inFlowOf returns an inFlow of a cascade that does not run.
func inFlowOf(cam *linktest.Camera) *inFlow {
	c := &Cascade{
		peers: map[mesh.NodeID]*peer{}, remotes: map[remoteKey]*remote{}, byMedia: map[*rtpstream.Source]*remote{},
	}
	return newRemoteLocked(c, flowKey{}, cam.MeshSource(), "peer").primary
}

// On direct lanes a packet needs no allocation, neither out nor in, with full or compressed headers, nor with parity.
func TestDirectPathAllocs(t *testing.T) {
	for name, x := range map[string]struct{ contexts, parity bool }{"plain": {}, "contexts": {contexts: true}, "contexts and parity": {true, true}} {
		t.Run(name, func(t *testing.T) { directPathAllocs(t, x.contexts, x.parity) })
	}
}

func directPathAllocs(t *testing.T, contexts, parity bool) {
	s := sender.New(DefaultConfig().sender(), new(stats.Counters), nil)
	f, cam := &sender.Flow{ID: 1}, linktest.NewCamera("TR_1", false, 1)
	if contexts {
		know := wire.Features
		if !parity {
			know &^= uint32(cascadepb.Feature_FEATURE_FEC)
		}
		s.AdaptRepair(150*ms, 0.02, 1, know, ms)
	}
	var pool rtpstream.Pool
	l := &link{tx: s, rx: receiver.New(500*time.Millisecond, &pool, new(stats.Counters))}
	flow := inFlowOf(cam)
	l.rx.SetFlow(1, flow)
	sink := countSink{}
	flow.media.Subscribe(&sink).SetDemand(linktest.AllLayers(0))
	cable := &passing{Conn: &linktest.Conn{Hub: linktest.NewHub(0)}}
	in := sender.NewLane(0, cable, ms)
	s.Attach(sender.NewLane(0, cable, ms), ms)
	s.Attach(sender.NewLane(1, cable, ms), ms)
	now := ms
	cut, symbols := 0, 0
	count := func(n *int, is bool) {
		if is {
			*n++
		}
	}
	cable.each = func(b []byte) {
		if fr, _, err := wire.Next(b); err == nil {
			count(&cut, fr.Compressed())
			count(&symbols, fr.Parity())
		}
		l.receiveDatagram(in, b, now)
	}
	run := func() {
		now += ms
		p := cam.Packet(0)
		p.Stream, p.Marker = cam.Stream(0), true
		p.Raw()[1] |= 0x80 // the marker
		s.Write(f, p, now)
		p.Release()
		for _, m := range l.rx.ProposeContexts(now) {
			if !contexts {
				break
			}
			f.Contexts[m.GetEncoding()].Store(&wire.Context{ID: uint8(m.GetContext()), Octets: uint16(m.GetOctets()), SSRC: m.GetSsrc(), Timestamp: m.GetTimestamp()})
		}
	}
	for range 5000 { // fill the caches
		run()
	}
	require.Zero(t, testing.AllocsPerRun(1000, run))
	s.Flush()
	require.Equal(t, 6001, sink.n)
	require.Equal(t, contexts, cut > 5000, "%d were cut", cut)
	require.Equal(t, parity, symbols > 500, "%d symbols", symbols)
}

// passing is a lane that passes each datagram to the other end at once.
type passing struct {
	*linktest.Conn
	each func(b []byte)
}

func (p *passing) Gather(b []byte) error {
	p.each(b)
	return nil
}

func (p *passing) Flush() error { return nil }

func (p *passing) Handle(meshnet.Handler) [][]byte { return nil }

// The goroutines that forward packets ask for keyframes and change demands. Neither waits for the lock of the node.
func TestFeedbackTakesNoLockOfTheNode(t *testing.T) {
	flow := inFlowOf(linktest.NewCamera("TR_1", false, 1))
	sub := flow.media.Subscribe(&countSink{})
	flow.remote.c.mu.Lock()
	defer flow.remote.c.mu.Unlock()
	sub.SetDemand(linktest.AllLayers(0))
	sub.RequestKeyframe(0, rtpstream.KeyframeForRepair)
	require.NotZero(t, flow.wantKeys[0].why.Load())
}
