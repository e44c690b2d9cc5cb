package cascade

import (
	"bytes"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/cascade/internal/linktest"
	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/internal/meshpb/cascadepb"
)

// scriptedStream is a stream on which the peer has already written everything. It keeps what is written to it.
type scriptedStream struct {
	net.Conn
	in  *bytes.Reader
	out bytes.Buffer
}

func newScriptedStream(b []byte) *scriptedStream { return &scriptedStream{in: bytes.NewReader(b)} }

func (s *scriptedStream) Read(b []byte) (int, error)  { return s.in.Read(b) }
func (s *scriptedStream) Write(b []byte) (int, error) { return s.out.Write(b) }
func (s *scriptedStream) Close() error                { return nil }
func (s *scriptedStream) SetDeadline(time.Time) error { return nil }

// stream returns messages as they are written to a stream.
func stream(messages ...proto.Message) []byte {
	var b bytes.Buffer
	for _, m := range messages {
		if err := meshnet.WriteMessage(&b, m); err != nil {
			panic(err)
		}
	}
	return b.Bytes()
}

func fuzzCascade(f *testing.F, self mesh.NodeID) *Cascade {
	c, err := New(DefaultConfig(), Deps{
		Net: &linktest.Net{Hub: linktest.NewHub(0), ID: self}, Resolve: linktest.ResolveAny,
		Local: func(mesh.NodeID, mesh.RoomName, mesh.SourceID) (*rtpstream.Source, bool) { return nil, false },
	}, linktest.Quiet(), nil)
	if err != nil {
		f.Fatal(err)
	}
	c.state = stateRunning
	return c
}

// FuzzHello sends any Hellos to a node that has no link, a link that is up, or one that it is opening. Each Hello is
// refused with a reason, or there is exactly one link, with limits that both sides support.
func FuzzHello(f *testing.F) {
	all := &cascadepb.LinkMessage{Version: 1, Body: &cascadepb.LinkMessage_Hello{Hello: &cascadepb.Hello{
		Version: 1, MinVersion: 1, Session: 7, Instance: 1, Lanes: 8, Features: wire.Features | 1<<20,
	}}}
	for how := range uint8(16) {
		f.Add(how, stream(all, linktest.Hello(1, 1, 2, 1)))
	}
	f.Add(uint8(0), stream(linktest.Hello(9, 1, 1<<31, 1), linktest.Hello(9, 2, 2, 1), linktest.Hello(0, 0, 2, 1), linktest.Hello(1, 1, 0, 1), linktest.Hello(1, 1, 1, 9)))
	f.Add(uint8(0), stream(&cascadepb.LinkMessage{}, &cascadepb.LinkMessage{Body: &cascadepb.LinkMessage_Welcome{Welcome: &cascadepb.Welcome{Version: 1, Lanes: 2}}}))
	f.Add(uint8(0), []byte("\x00\x00\x00\x02\xff\xff"))
	c := fuzzCascade(f, "self")
	f.Fuzz(func(t *testing.T, how uint8, b []byte) {
		from := []mesh.NodeID{"peer", "zoe"}[how&1] // our ID is the higher or the lower one
		p := newPeer(c, from)
		c.peers = map[mesh.NodeID]*peer{from: p}
		if how&2 != 0 {
			p.link = newLink(p, newScriptedStream(nil), 3, how&4 != 0)
			if how&8 != 0 {
				p.link.establishLocked(1, 2)
				p.link.up.Store(true)
			}
		}
		s := newScriptedStream(b)
		for range 8 {
			var m cascadepb.LinkMessage
			if meshnet.ReadMessage(s, maxControlBytes, &m) != nil {
				break
			}
			before := p.link
			l, reason := c.admit(from, s, m.GetHello())
			if l == nil {
				require.NotZero(t, reason)
				require.Same(t, before, p.link)
				continue
			}
			require.Same(t, l, p.link)
			require.True(t, before == nil || before.ctx.Err() != nil, "two links")
			require.True(t, l.lanes >= 2 && l.lanes <= min(maxLanes, c.cfg.MaxLanes))
			require.Equal(t, wire.Features, m.GetHello().GetFeatures()&wire.Features)
			require.Equal(t, m.GetHello().GetSession(), l.session)
		}
		if p.link != nil {
			p.link.abandon()
		}
	})
}

// FuzzWelcome answers a Hello with any bytes.
func FuzzWelcome(f *testing.F) {
	welcome := func(version, lanes uint32) []byte {
		return stream(&cascadepb.LinkMessage{Version: 1, Body: &cascadepb.LinkMessage_Welcome{
			Welcome: &cascadepb.Welcome{Version: version, Instance: 5, Lanes: lanes, Features: wire.Features},
		}})
	}
	f.Add(welcome(1, 2))
	f.Add(welcome(1, 128))
	f.Add(welcome(1, 129))
	f.Add(welcome(2, 4))
	f.Add(stream(wire.CloseMessage(cascadepb.CloseReason_CLOSE_REASON_VERSION)))
	f.Add(stream(linktest.Hello(1, 1, 2, 1)))
	f.Add([]byte{0, 1, 0, 0, 8})
	f.Fuzz(func(t *testing.T, b []byte) {
		s := newScriptedStream(b)
		w, err := exchange(s, linktest.Hello(1, 1, 2, 1))
		require.NotZero(t, s.out.Len())
		if err == nil {
			require.EqualValues(t, wire.Version, w.GetVersion())
			require.True(t, w.GetLanes() >= 2 && w.GetLanes() <= maxLanes)
		} else {
			require.Nil(t, w)
		}
	})
}

// FuzzLaneHello starts a media connection with any bytes. It becomes a lane of the existing link, or is closed.
func FuzzLaneHello(f *testing.F) {
	for _, h := range []*cascadepb.LaneHello{
		{Version: 1, Session: 7},
		{Version: 1, Session: 7, Index: 3},
		{Version: 1, Session: 7, Index: 4},
		{Version: 2, Session: 7},
		{Version: 1, Session: 8},
		{},
	} {
		f.Add(stream(h))
	}
	f.Add([]byte("\x00\x00\x00\x41"))
	f.Add([]byte("\x00\x00\x00\x02\xff\xff"))
	c := fuzzCascade(f, "self")
	p := newPeer(c, "peer")
	p.link = newLink(p, newScriptedStream(nil), 7, false)
	p.link.establishLocked(1, 4)
	c.peers = map[mesh.NodeID]*peer{"peer": p}
	f.Fuzz(func(t *testing.T, b []byte) {
		conn := &linktest.Conn{Streams: make(chan net.Conn, 1), Ended: make(chan struct{}), To: "peer"}
		conn.Streams <- newScriptedStream(b)
		h, err := readLaneHello(t.Context(), conn)
		if err != nil {
			require.Nil(t, h)
			return
		}
		require.Nil(t, c.linkOf("other", h))
		l := c.linkOf("peer", h)
		ours := h.GetVersion() == wire.Version && h.GetSession() == 7 && h.GetIndex() < 4
		require.Equal(t, ours, l != nil)
	})
}
