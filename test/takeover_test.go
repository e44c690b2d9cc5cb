package test

import (
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/token"
	"github.com/meridian-sfu/meridian/node/room"
)

// A participant whose node drains keeps its ID and those of its sources on the next node, and nobody sees it leave.
func TestMovedParticipantKeepsItsIDs(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west", "ap-south")
		alice := join(t, nodes[0], "move", "alice", personOptions{})
		bob := join(t, nodes[1], "move", "bob", personOptions{})
		bob.gets(t, alice)
		alice.gets(t, bob)
		sid := alice.LocalParticipant.SID()
		missed := nodes[1].missing(t, "move", "alice")
		nodes[0].askDrain(t, "POST", "/v1/drain?within=40s")
		require.Eventually(t, func() bool { return nodes[0].rooms.Attached() == 0 }, patience(t), 20*time.Millisecond)
		bob.gets(t, alice)
		alice.gets(t, bob)
		require.Equal(t, sid, alice.LocalParticipant.SID())
		require.Zero(t, missed.Load(), "bob saw alice leave")
	})
}

// A participant's record names its new node before its media is there, if its former node has given it up. Who subscribes meanwhile gets the media
// when it comes.
func TestSubscriberOfMovedParticipantWithoutMediaYet(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west")
		before := join(t, nodes[0], "early", "alice", personOptions{})
		bob := join(t, nodes[1], "early", "bob", personOptions{silent: true})
		bob.gets(t, before)
		sid := mesh.ParticipantID(before.LocalParticipant.SID())
		claims := token.Claims{Identity: "alice", Participant: sid, Grant: token.Grant{RoomJoin: true, Room: "early"}}
		jwt, err := token.Mint(testKey, testSecret, claims, time.Hour, time.Now())
		require.NoError(t, err)

		alice := joinWith(t, nodes[1], jwt, "alice", personOptions{silent: true})
		before.Disconnect()
		require.Eventually(t, func() bool {
			var p mesh.Participant
			nodes[1].rooms.Find("early").View(func(r *room.Room) { p, _ = r.Participant(sid) })
			return p.Node == nodes[1].cfg.ID
		}, patience(t), 10*time.Millisecond)
		carol := join(t, nodes[1], "early", "carol", personOptions{silent: true})
		alice.publish(t)
		carol.gets(t, alice)
		bob.gets(t, alice)
	})
}

// A client that names somebody else's participant, or brings a token of an earlier session, does not resume, on any node. Nobody else notices.
func TestRefusedResumes(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west")
		alice := join(t, nodes[0], "refuse", "alice", personOptions{})
		bob := join(t, nodes[1], "refuse", "bob", personOptions{})
		bob.gets(t, alice)
		missed := nodes[1].missing(t, "refuse", "alice")
		resume := func(n *testNode, c token.Claims, sid string) (*websocket.Conn, *http.Response) {
			c.Grant = token.Grant{RoomJoin: true, Room: "refuse"}
			jwt, err := token.Mint(testKey, testSecret, c, time.Hour, time.Now())
			require.NoError(t, err)
			ws, res, _ := websocket.Dial(t.Context(), n.url+"/rtc?protocol=16&reconnect=1&sid="+sid+"&access_token="+jwt, nil)
			return ws, res
		}
		for _, n := range nodes {
			_, res := resume(n, token.Claims{Identity: "eve"}, alice.LocalParticipant.SID())
			require.Equal(t, http.StatusForbidden, res.StatusCode)
			text, err := io.ReadAll(res.Body)
			require.NoError(t, err)
			require.Contains(t, string(text), "belongs to another identity")

			ws, _ := resume(n, token.Claims{Identity: "alice", Participant: "PA_earlier"}, alice.LocalParticipant.SID())
			require.NotNil(t, ws)
			_, raw, err := ws.Read(t.Context())
			require.NoError(t, err)
			var m livekit.SignalResponse
			require.NoError(t, proto.Unmarshal(raw, &m))
			require.Equal(t, livekit.LeaveRequest_RECONNECT, m.GetLeave().GetAction())
			_ = ws.CloseNow()
		}
		bob.gets(t, alice)
		require.Zero(t, missed.Load())
	})
}
