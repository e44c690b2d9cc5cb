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
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// readToEnd returns the last request to leave that a client gets, and the error with which its socket ends. It keeps the latest token.
func (s *signalling) readToEnd(t *testing.T) (leave *livekit.LeaveRequest, end error) {
	t.Helper()
	for {
		_, raw, err := s.ws.Read(t.Context())
		if err != nil {
			return leave, err
		}
		m := new(livekit.SignalResponse)
		require.NoError(t, proto.Unmarshal(raw, m))
		if m.GetLeave() != nil {
			leave = m.GetLeave()
		} else if m.GetRefreshToken() != "" {
			s.next = m.GetRefreshToken()
		}
	}
}

// A drain moves each SDK with two peer connections in the way that lets it keep them.
func TestDrainLetsNativeSDKsResume(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west")
		join(t, nodes[1], "r", "bob", personOptions{silent: true})
		for _, c := range []struct {
			sdk            string
			asked, resumes bool
		}{{"android", false, true}, {"flutter", false, true}, {"node", false, true}, {"swift", true, true}, {"js", true, false}} {
			client := nodes[0].signalAs(t, mintFor(t, "r", token.Claims{Identity: mesh.Identity(c.sdk)})+"&sdk="+c.sdk)
			time.Sleep(time.Second) // Its record reaches the other node.
			nodes[0].askDrain(t, http.MethodPost, "/v1/drain?within=40s")
			leave, end := client.readToEnd(t)
			nodes[0].askDrain(t, http.MethodDelete, "/v1/drain")
			if c.asked {
				require.NotNil(t, leave, c.sdk)
				require.Equal(t, c.resumes, leave.GetAction() == livekit.LeaveRequest_RESUME, c.sdk)
				require.Equal(t, websocket.StatusNormalClosure, websocket.CloseStatus(end), c.sdk)
			} else {
				require.Nil(t, leave, c.sdk)
				require.ErrorIs(t, end, io.EOF, "%s gets no Close frame", c.sdk)
			}
			require.Equal(t, c.resumes, claimsOf(t, client.next).Moves, c.sdk)

			url := nodes[1].url + "/rtc?protocol=16&reconnect=1&sdk=" + c.sdk + "&sid=" + client.joined.Participant.Sid + "&access_token=" + client.next
			ws, _, err := websocket.Dial(t.Context(), url, nil)
			require.NoError(t, err)
			answer := (&signalling{ws: ws}).await(t, func(*livekit.SignalResponse) bool { return true })
			_ = ws.CloseNow()
			require.Equal(t, c.resumes, answer.GetReconnect() != nil, "%s: %v", c.sdk, answer)
		}
	})
}
