package test

import (
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cascade"
	"github.com/meridian-sfu/meridian/cascade/internal/linktest"
	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/internal/meshpb/cascadepb"
)

// hostilePeer is a peer whose messages are written by the test.
type hostilePeer struct {
	control interface {
		Write([]byte) (int, error)
		Read([]byte) (int, error)
		Close() error
	}
	answers chan *cascadepb.LinkMessage
	net     *linktest.Net
	deaf    atomic.Bool // it no longer reads control messages
}

func newHostilePeer(t *testing.T, h *linktest.Hub, peer mesh.NodeID) *hostilePeer {
	t.Helper()
	n := &linktest.Net{Hub: h, ID: "hostile"}
	n.OnMedia = func(c cascade.MediaConn) {
		go func() {
			for {
				s, err := c.AcceptStream(t.Context())
				if err != nil {
					return
				}
				_ = meshnet.ReadMessage(s, 64, new(cascadepb.LaneHello))
				_ = s.Close()
			}
		}()
	}
	n.OnControl = func(mesh.NodeID, net.Conn) {}
	h.Join(n)
	s, err := n.OpenControl(t.Context(), peer)
	require.NoError(t, err)
	l := &hostilePeer{control: s, answers: make(chan *cascadepb.LinkMessage, 100_000), net: n}
	l.say(t, &cascadepb.LinkMessage{Body: &cascadepb.LinkMessage_Hello{Hello: &cascadepb.Hello{
		Version: 1, MinVersion: 1, Session: 1, Lanes: 2, Features: wire.Features,
	}}})
	go func() {
		defer close(l.answers)
		for {
			m := new(cascadepb.LinkMessage)
			if meshnet.ReadMessage(s, 1<<20, m) != nil || l.deaf.Load() {
				return
			}
			l.answers <- m
		}
	}()
	return l
}

func (l *hostilePeer) say(t *testing.T, m *cascadepb.LinkMessage) {
	t.Helper()
	m.Version = 1
	_ = meshnet.WriteMessage(l.control, m) // fails once the link is closed, which some tests expect
}

func (l *hostilePeer) last() *cascadepb.LinkMessage {
	var last *cascadepb.LinkMessage
	for {
		select {
		case m, ok := <-l.answers:
			if !ok {
				return last
			}
			last = m
		default:
			return last
		}
	}
}

func TestHostilePeerIsBounded(t *testing.T) {
	open := func(id uint32, path ...string) *cascadepb.LinkMessage {
		return &cascadepb.LinkMessage{Body: &cascadepb.LinkMessage_FlowOpen{FlowOpen: &cascadepb.FlowOpen{
			FlowId: id, Room: string(linktest.Room), Source: "TR_1", Path: path, Hops: 1,
			Demand: &cascadepb.Demand{Encodings: 0xffff, MaxTemporal: 1 << 20},
		}}}
	}
	cases := []struct {
		name string
		lie  func(t *testing.T, l *hostilePeer)
		want cascadepb.CloseReason // 0: the link stays open
	}{
		{"path of another", func(t *testing.T, l *hostilePeer) { l.say(t, open(1, "c")) }, cascadepb.CloseReason_CLOSE_REASON_PROTOCOL},
		{"no path", func(t *testing.T, l *hostilePeer) { l.say(t, open(1)) }, cascadepb.CloseReason_CLOSE_REASON_PROTOCOL},
		{"path with nonsense", func(t *testing.T, l *hostilePeer) { l.say(t, open(1, "hostile", "..")) }, cascadepb.CloseReason_CLOSE_REASON_PROTOCOL},
		{"huge flow ID", func(t *testing.T, l *hostilePeer) { l.say(t, open(1<<31, "hostile")) }, cascadepb.CloseReason_CLOSE_REASON_PROTOCOL},
		{"same flow twice", func(t *testing.T, l *hostilePeer) {
			l.say(t, open(1, "hostile"))
			l.say(t, open(1, "hostile"))
		}, cascadepb.CloseReason_CLOSE_REASON_PROTOCOL},
		{"second hello", func(t *testing.T, l *hostilePeer) {
			l.say(t, &cascadepb.LinkMessage{Body: &cascadepb.LinkMessage_Hello{Hello: &cascadepb.Hello{}}})
		}, cascadepb.CloseReason_CLOSE_REASON_PROTOCOL},
		{"oversized message", func(t *testing.T, l *hostilePeer) {
			_, _ = l.control.Write([]byte{0x7f, 0xff, 0xff, 0xff})
		}, cascadepb.CloseReason_CLOSE_REASON_PROTOCOL},
		{"flood of unknown flows", func(t *testing.T, l *hostilePeer) {
			for i := range uint32(500) {
				l.say(t, &cascadepb.LinkMessage{Body: &cascadepb.LinkMessage_FlowClose{FlowClose: &cascadepb.FlowClose{FlowId: i}}})
			}
		}, cascadepb.CloseReason_CLOSE_REASON_GARBAGE},
		{"a few unknown flows", func(t *testing.T, l *hostilePeer) {
			l.say(t, &cascadepb.LinkMessage{Body: &cascadepb.LinkMessage_KeyframeRequest{KeyframeRequest: &cascadepb.KeyframeRequest{FlowId: 9}}})
			l.say(t, &cascadepb.LinkMessage{Body: &cascadepb.LinkMessage_ClockUpdate{ClockUpdate: &cascadepb.ClockUpdate{FlowId: 9}}})
			l.say(t, &cascadepb.LinkMessage{Body: &cascadepb.LinkMessage_SourceEnded{SourceEnded: &cascadepb.SourceEnded{FlowId: 1 << 31}}})
			l.say(t, &cascadepb.LinkMessage{})
		}, 0},
		{"too many flows", func(t *testing.T, l *hostilePeer) {
			for i := range uint32(100) {
				l.say(t, open(i, "hostile"))
			}
		}, 0},
	}
	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := linktest.NewHub(time.Millisecond)
				few := func(c *cascade.Config) { c.MaxFlows = 50 }
				a, b := startTestNode(t, h, "a", few), startTestNode(t, h, "b")
				defer b.Keep("a")()
				cam := linktest.NewCamera("TR_1", false, 2)
				a.offer("TR_1", cam.Source)
				l := newHostilePeer(t, h, "a")
				time.Sleep(100 * time.Millisecond)
				tc.lie(t, l)
				time.Sleep(100 * time.Millisecond)
				require.LessOrEqual(t, cam.Subscribers(), 50)
				last := l.last()
				if tc.want != 0 {
					require.Equal(t, tc.want, last.GetLinkClose().GetReason())
					require.Zero(t, cam.Subscribers())
				} else {
					require.Nil(t, last.GetLinkClose())
				}
				alive, _ := b.Alive("a")
				require.True(t, alive, "other links do not notice")
				_ = l.control.Close()
				a.stop()
				b.stop()
			})
		})
	}
}

func TestGarbageOnALaneClosesTheLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := linktest.NewHub(time.Millisecond)
		a, b := startTestNode(t, h, "a"), startTestNode(t, h, "b")
		defer a.Keep("b")()
		time.Sleep(500 * time.Millisecond)
		lane := b.net.Lanes()[0]
		for range 50 {
			require.NoError(t, lane.SendDatagram([]byte("garbage")))
		}
		time.Sleep(50 * time.Millisecond)
		require.EqualValues(t, 50, a.status(t, "b").Drops["garbage"])
		alive, _ := a.Alive("b")
		require.True(t, alive, "some garbage is only counted")
		for range 500 {
			_ = lane.SendDatagram([]byte{0x44, 0xff})
		}
		time.Sleep(50 * time.Millisecond)
		_, known := a.Alive("b")
		require.False(t, known)
		time.Sleep(10 * time.Second)
		alive, _ = a.Alive("b")
		require.True(t, alive, "another chance after a while")
	})
}
