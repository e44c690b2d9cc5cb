package test

import (
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/livekit/protocol/livekit"
	lksdk "github.com/livekit/server-sdk-go/v2"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// A client whose signalling was cut while its session was ended for good learns why when it resumes, at any node, and does not join again by itself.
func TestResumeLearnsWhyItsSessionEnded(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west")
		service := lksdk.NewRoomServiceClient(nodes[1].http(), testKey, testSecret)
		for reason, end := range map[livekit.DisconnectReason]func(room string) error{
			livekit.DisconnectReason_PARTICIPANT_REMOVED: func(room string) error {
				_, err := service.RemoveParticipant(t.Context(), &livekit.RoomParticipantIdentity{Room: room, Identity: "alice", RevokeTokenTs: 1}) // revokes nothing
				return err
			},
			livekit.DisconnectReason_ROOM_DELETED: func(room string) error {
				_, err := service.DeleteRoom(t.Context(), &livekit.DeleteRoomRequest{Room: room})
				return err
			},
			livekit.DisconnectReason_DUPLICATE_IDENTITY: func(room string) error {
				joinForData(t, nodes[1], room, "alice")
				return nil
			},
		} {
			room := reason.String()
			alice := joinForData(t, nodes[0], room, "alice")
			var sid string
			alice.note(func() { sid = alice.people["alice"].GetSid() })
			refreshed := answered(alice, "has a token for its next connection", func(m *livekit.SignalResponse) *livekit.SignalResponse_RefreshToken {
				fresh, _ := m.Message.(*livekit.SignalResponse_RefreshToken)
				return fresh
			}).RefreshToken
			time.Sleep(time.Second)
			alice.disconnectSignal()
			require.NoError(t, end(room))
			time.Sleep(30 * time.Second)

			for _, n := range nodes {
				url := n.url + "/rtc?protocol=16&access_token=" + refreshed
				ws, _, err := websocket.Dial(t.Context(), url+"&reconnect=1&sid="+sid, nil)
				require.NoError(t, err)
				next := func() *livekit.SignalResponse {
					_, raw, err := ws.Read(t.Context())
					require.NoError(t, err)
					m := new(livekit.SignalResponse)
					require.NoError(t, proto.Unmarshal(raw, m))
					return m
				}
				require.NotNil(t, next().GetReconnect(), "%s: livekit-client joins again if the first message is a leave", room)
				leave := next().GetLeave()
				require.Equal(t, reason, leave.GetReason())
				require.Equal(t, livekit.LeaveRequest_DISCONNECT, leave.GetAction())
				_ = ws.CloseNow()

				if reason != livekit.DisconnectReason_PARTICIPANT_REMOVED {
					continue
				}
				_, res, _ := websocket.Dial(t.Context(), url, nil)
				require.Equal(t, http.StatusForbidden, res.StatusCode, "%s: a full reconnect", room)
				text, err := io.ReadAll(res.Body)
				require.NoError(t, err)
				require.Contains(t, string(text), "the token that your backend made")
			}
			joinForData(t, nodes[0], room, "alice")
		}
	})
}
