package signal

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/coder/websocket"
	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

func listeners(n int) []mesh.Participant {
	ps := make([]mesh.Participant, n)
	for i := range ps {
		ps[i] = mesh.Participant{ID: mesh.ParticipantID(fmt.Sprint("PA_", i)), Identity: mesh.Identity(fmt.Sprint("listener-", i)), Region: "eu-west"}
	}
	return ps
}

// Clients with and without compression get what they would get alone, in frames of all three forms of length (RFC 6455 §5.2), between
// messages of their own.
func TestBroadcastsAndRostersArriveWhole(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		f := newFixture(t)
		var sent, got atomic.Int64
		compressing, s := f.dialCompressed(t, &sent, &got)
		compressing.ws.SetReadLimit(-1)
		plain, _, plainConn := f.join(t)
		clients := map[*client]*Conn{compressing: s.conn(t), plain: plainConn}
		for _, n := range []int{0, 1, 30, 2500} {
			ps, own := listeners(n), mesh.Participant{ID: "PA_own"}
			if n == 1 {
				own.Metadata = strings.Repeat("m", 70_000) // more than one stored block
			}
			update, roster, conversions := BroadcastUpdate(ps), NewRoster(ps), 0
			convert := update.convert
			update.convert = func(cfg *Config) []*livekit.SignalResponse { conversions++; return convert(cfg) }
			got.Store(0)
			for c, conn := range clients {
				conn.SendRefreshToken("before")
				conn.Send(update)
				conn.SendJoin(JoinResponse{Participant: own, Roster: roster})
				conn.SendJoin(JoinResponse{Participant: own, Others: ps})
				require.Equal(t, "before", c.recv().GetRefreshToken())
				for _, want := range updates(ps) {
					require.True(t, proto.Equal(want, c.recv()))
				}
				shared, alone := c.recv(), c.recv()
				require.Len(t, shared.GetJoin().GetOtherParticipants(), n)
				require.True(t, proto.Equal(alone, shared))
			}
			require.Equal(t, 1, conversions)
			if n > 1000 {
				require.Less(t, got.Load(), int64(roster.message().size), "three lists take fewer bytes than one without compression")
			}
		}
	})
}

// What many clients get is compressed once: their frames have the same memory.
func TestSharedFramesAreNotCopied(t *testing.T) {
	m := newSharedMessage(updates(listeners(100))[0])
	for _, compress := range []bool{false, true} {
		first, err := outgoing{msg: m.msg, shared: m}.frame(compress)
		require.NoError(t, err)
		second, err := outgoing{msg: m.msg, shared: m}.frame(compress)
		require.NoError(t, err)
		require.Same(t, &first[1][0], &second[1][0])
	}
}

func TestBroadcastToAClientThatSpeaksJSON(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		c, _, conn := newFixture(t).join(t)
		conn.text.Store(true)
		conn.Send(BroadcastUpdate(listeners(30)))
		conn.SendJoin(JoinResponse{Roster: NewRoster(listeners(30))})
		for range 2 {
			typ, b, err := c.read()
			require.NoError(t, err)
			require.Equal(t, websocket.MessageText, typ)
			var m livekit.SignalResponse
			require.NoError(t, protojson.Unmarshal(b, &m))
			require.Len(t, append(m.GetUpdate().GetParticipants(), m.GetJoin().GetOtherParticipants()...), 30)
		}
	})
}

func TestBroadcastKeepsRegionsFromADeviceThatRings(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		c, _, conn := newFixture(t).join(t)
		own := mesh.Participant{ID: "PA_own", Permission: mesh.Permission{Hidden: true}, Attributes: map[string]string{mesh.UserAttribute: "bob"}}
		conn.SendJoin(JoinResponse{Participant: own, Roster: NewRoster(listeners(1))})
		conn.Send(BroadcastUpdate(listeners(1)))
		require.Empty(t, c.recv().GetJoin().GetOtherParticipants()[0].GetRegion())
		require.Empty(t, c.recv().GetUpdate().GetParticipants()[0].GetRegion())
	})
}
