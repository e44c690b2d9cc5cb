package cascade

import (
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/cascade/internal/linktest"
	"github.com/meridian-sfu/meridian/cascade/internal/sender"
	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshpb/cascadepb"
)

// linkScript is the input of FuzzLink. Each step has an octet for its kind, one for a length, and so many bytes.
type linkScript []byte

const (
	scriptDatagram = iota // the bytes arrive on a lane
	scriptControl         // the bytes arrive on the control stream
	scriptTime            // five milliseconds pass for each unit of the length
	scriptMedia           // this node sends so many packets
	scriptSteps
)

func (s linkScript) then(step byte, b ...byte) linkScript {
	return append(append(s, step, byte(len(b))), b...)
}

func (s linkScript) say(m *cascadepb.LinkMessage) linkScript {
	b, err := proto.Marshal(m)
	if err != nil {
		panic(err)
	}
	return s.then(scriptControl, b...)
}

// FuzzLink runs a whole link step by step, with a peer that sends anything in any order. There must be no panic, and
// the peer must be able to parse whatever the link sends.
func FuzzLink(f *testing.F) {
	rtp := linktest.RTP(1, 60)
	open := &cascadepb.LinkMessage{Version: 1, Body: &cascadepb.LinkMessage_FlowOpen{FlowOpen: &cascadepb.FlowOpen{
		FlowId: 3, Room: "r", Source: "s", Path: []string{"peer"}, Hops: 1, Demand: wire.DemandMessage(linktest.AllLayers(0), 0),
	}}}
	nack, _ := wire.AppendNack(nil, []uint64{1, 2, 3, 9})
	parity := wire.AppendParity(nil, wire.ParityHeader{Base: 1, Packets: 2, Span: time.Millisecond}, make([]byte, 80))
	f.Add([]byte(linkScript{}.say(open).then(scriptMedia, 1, 2, 3, 4).then(scriptTime, make([]byte, 30)...).
		then(scriptDatagram, nack...).then(scriptTime, 1)))
	f.Add([]byte(linkScript{}.then(scriptDatagram, linktest.MediaFrame(1, 1, rtp)...).then(scriptDatagram, linktest.MediaFrame(1, 3, rtp)...).
		then(scriptTime, make([]byte, 20)...).then(scriptDatagram, wire.AppendShort(nil, &wire.Header{Flow: 1, LinkSeq: 2, Class: wire.ClassBase, AudioLevel: 255}, rtp, true)...)))
	f.Add([]byte(linkScript{}.then(scriptDatagram, append(wire.AppendHead(nil, wire.TypeSliding, len(parity), true), parity...)...).
		then(scriptDatagram, linktest.MediaFrame(1, 1, rtp)...).then(scriptTime, make([]byte, 40)...)))
	f.Add([]byte(linkScript{}.then(scriptDatagram, wire.AppendProbe(nil, wire.Probe{Sent: 1, Highest: 50, Loss: 9000, Burst: 40})...).
		say(open).then(scriptMedia, make([]byte, 60)...).then(scriptTime, make([]byte, 40)...).
		then(scriptDatagram, wire.AppendReport(nil, wire.Report{Clock: 1, Seq: 7, Bytes: 900, Packets: 3})...).then(scriptTime, 1)))
	said := &cascadepb.LinkMessage{Version: 1, Body: &cascadepb.LinkMessage_HeaderContext{HeaderContext: &cascadepb.HeaderContext{
		FlowId: 3, Context: 2, Octets: 0x8060, Timestamp: 1<<32 - 90000,
	}}}
	f.Add([]byte(linkScript{}.say(open).then(scriptMedia, 1, 2).say(said).then(scriptMedia, 1, 2, 3).then(scriptTime, 1, 2, 3)))
	plain := linktest.RTPPacket(0x8060, 9, 1, 2, make([]byte, 40)...)
	cut, _ := wire.AppendContext(nil, &wire.Header{Flow: 1, LinkSeq: 2, Class: wire.ClassRest}, wire.NewContext(0, plain), plain, true)
	f.Add([]byte(linkScript{}.then(scriptDatagram, linktest.MediaFrame(1, 1, plain)...).then(scriptTime, make([]byte, 30)...).
		then(scriptDatagram, cut...).then(scriptTime, make([]byte, 20)...)))
	sliding := func(h wire.ParityHeader, symbol []byte) []byte {
		h.Span = 52 * ms
		b := wire.AppendParity(nil, h, symbol)
		return append(wire.AppendHead(nil, wire.TypeSliding, len(b), true), b...)
	}
	f.Add([]byte(linkScript{}.then(scriptDatagram, sliding(wire.ParityHeader{Base: 1, Packets: 3}, make([]byte, 70))...).
		then(scriptDatagram, linktest.MediaFrame(1, 1, rtp)...).then(scriptDatagram, sliding(wire.ParityHeader{Base: 1, Packets: 3, Index: 1}, make([]byte, 20))...).
		then(scriptTime, make([]byte, 4)...).then(scriptDatagram, linktest.MediaFrame(1, 3, rtp)...).then(scriptTime, make([]byte, 20)...)))
	f.Add([]byte(linkScript{}.then(scriptDatagram, sliding(wire.ParityHeader{Base: 1, Packets: 192, Index: 255}, []byte{0x80})...).
		then(scriptDatagram, sliding(wire.ParityHeader{Base: 60, Packets: 64, Index: 9}, make([]byte, 90))...).then(scriptTime, make([]byte, 60)...)))

	cam := linktest.NewCamera("s", false, 2)
	cam.Size = 300
	h := linktest.NewHub(0)
	c, err := New(DefaultConfig(), Deps{
		Net: &linktest.Net{Hub: h, ID: "self"}, Resolve: linktest.ResolveAny,
		Local: func(mesh.NodeID, mesh.RoomName, mesh.SourceID) (*rtpstream.Source, bool) { return cam.Source, true },
	}, linktest.Quiet(), nil)
	if err != nil {
		f.Fatal(err)
	}
	remote := c.Remote(linktest.Room, linktest.NewCamera("TR_r", false, 2).MeshSource(), "peer")
	remote.Media().Subscribe(new(linktest.Counter)).SetDemand(linktest.AllLayers(0, 1))
	f.Fuzz(func(t *testing.T, script []byte) {
		ours, theirs := net.Pipe()
		defer func() { _ = ours.Close() }()
		l := newLink(newPeer(c, "peer"), theirs, 1, false)
		defer l.abandon()
		l.features.Store(wire.Features)
		l.rx.SetFlow(1, remote.remote.primary)
		now := c.now()
		ln := sender.NewLane(0, &linktest.Conn{Hub: h, From: "self", To: "peer", Ended: make(chan struct{})}, now)
		l.tx.Attach(ln, now)
		tick := ticker{link: l, nextSecond: now + time.Second}
		for steps := 0; len(script) >= 2 && steps < 200; steps++ {
			what, n := script[0], min(int(script[1]), len(script)-2)
			b := script[2 : 2+n]
			script = script[2+n:]
			switch what % scriptSteps {
			case scriptDatagram:
				l.receiveDatagram(ln, append([]byte(nil), b...), now)
				l.rx.DeliverQueued()
			case scriptControl:
				m := new(cascadepb.LinkMessage)
				if proto.Unmarshal(b, m) == nil {
					l.dispatch(m)
				}
			case scriptTime:
				for range n {
					now += 5 * time.Millisecond
					l.rx.ReleaseDue(func() time.Duration { return now })
					tick.step(now)
					fuzzDrain(t, l, ln, now)
				}
			case scriptMedia:
				for i := range b {
					cam.Write(b[i]&1, func(p *rtpstream.Packet) { p.Keyframe = b[i]&2 != 0; p.Temporal = b[i] >> 5 })
					now += time.Millisecond
				}
			}
			fuzzDrain(t, l, ln, now)
			for _, ok := l.out.Pop(); ok; _, ok = l.out.Pop() {
			}
		}
		l.endFlows()
		require.Zero(t, cam.Subscribers())
		l.rx.Close()
		l.tx.Close()
	})
}

// fuzzDrain parses everything that the lane would send.
func fuzzDrain(t *testing.T, l *link, ln *sender.Lane, now time.Duration) {
	for b, ok := l.tx.Fill(ln, nil, now); ok; b, ok = l.tx.Fill(ln, nil, now) {
		require.LessOrEqual(t, len(b), ln.Conn.MaxDatagramBytes())
		for len(b) > 0 {
			fr, rest, err := wire.Next(b)
			require.NoError(t, err)
			switch {
			case fr.Parity():
				_, _, err = wire.ParseParity(fr)
			case fr.Media():
				var h wire.Header
				var rtp []byte
				if rtp, err = wire.ParseMedia(fr, &h); err == nil && fr.Compressed() {
					_, err = wire.ParseContext(rtp, &wire.CompressedHeader{})
				}
			case fr.Type == wire.TypeNack:
				_, err = wire.ParseNack(fr.Body, new([wire.MaxNackEntries]wire.NackEntry))
			case fr.Type == wire.TypeProbe:
				_, err = wire.ParseProbe(fr.Body)
			case fr.Type == wire.TypeAnswer:
				_, err = wire.ParseAnswer(fr.Body)
			case fr.Type == wire.TypeReport:
				_, err = wire.ParseReport(fr.Body)
			}
			require.NoError(t, err)
			b = rest
		}
	}
}
