package test

import (
	"net/http"
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	lksdk "github.com/livekit/server-sdk-go/v2"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// When RemoveParticipant with a time returns, no node accepts the participant's old tokens any more: neither the first one, nor those that the node
// created from it. A node that was away removes whoever used one there.
func TestRemovedForGood(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west", "ap-south")
		grant := token.Grant{RoomJoin: true, Room: "r"}
		old := mintFor(t, "r", token.Claims{Identity: "alice", Grant: grant})
		require.NoError(t, nodes[0].connect(t, old))
		derived := derive(t, nodes[0], old)
		service := lksdk.NewRoomServiceClient(nodes[2].http(), testKey, testSecret)
		time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(time.Second))) // the validity of tokens begins at a whole second
		remove := func(who string) error {
			_, err := service.RemoveParticipant(t.Context(), &livekit.RoomParticipantIdentity{Room: "r", Identity: who, RevokeTokenTs: time.Now().Unix()})
			return err
		}
		require.NoError(t, remove("alice"))
		for _, n := range nodes {
			for _, jwt := range []string{old, derived} {
				require.Equal(t, "invalid token: token is revoked", n.mayJoin(t, jwt))
			}
			require.Equal(t, "success", n.mayJoin(t, mintFor(t, "r", token.Claims{Identity: "alice", Grant: grant})), "a new token")
			require.Equal(t, "success", n.mayJoin(t, mintFor(t, "other", token.Claims{Identity: "alice", Grant: token.Grant{RoomJoin: true, Room: "other"}})))
		}
		require.NoError(t, remove("carol"), "somebody who is not in the room")

		bob := join(t, nodes[1], "island", "bob", personOptions{silent: true})
		time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(time.Second)))
		nodes[1].cut(t, nodes[0], nodes[2])
		_, err := service.RemoveParticipant(t.Context(), &livekit.RoomParticipantIdentity{Room: "island", Identity: "bob", RevokeTokenTs: time.Now().Unix()})
		require.ErrorContains(t, err, "have not confirmed it")
		require.ErrorContains(t, err, string(nodes[1].cfg.ID))
		require.Equal(t, lksdk.ParticipantRemoved, func() lksdk.DisconnectionReason {
			nodes[1].mend(t, nodes[0], nodes[2])
			return <-bob.left
		}())
	})
}

// derive returns the token that a node gives to a client with another one.
func derive(t *testing.T, n *testNode, jwt string) string {
	t.Helper()
	var body struct {
		Token string `json:"participant_token"`
	}
	require.NoError(t, n.apiClient(jwt).Call(t.Context(), http.MethodPost, "/v1/edge", "{}", &body))
	require.NotEmpty(t, body.Token)
	return body.Token
}
