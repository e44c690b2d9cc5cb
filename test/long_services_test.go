//go:build long

package test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	lksdk "github.com/livekit/server-sdk-go/v2"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// Two nodes of the last release and one of this source use each other's small services, in both directions.
func TestSmallServicesAcrossReleases(t *testing.T) {
	m := startProcesses(t, testneed.Release(t), newHookLog(t).url, "us-east", "eu-west", "ap-south")
	m.nodes[1].stop(t)
	m.nodes[1].start(t, testneed.Meridian(t))
	m.awaitWhole(t)
	for i, p := range m.nodes[:2] {
		here, there := &testNode{url: "ws" + strings.TrimPrefix(p.url, "http")}, &testNode{url: "ws" + strings.TrimPrefix(m.nodes[1-i].url, "http")}
		room := fmt.Sprint("room-", i)

		var view api.Mesh
		_, err := request(t.Context(), "GET", p.url+"/v1/mesh", "", "", &view)
		require.NoError(t, err)
		require.Len(t, view.Views, 3)
		for _, v := range view.Views {
			require.Empty(t, v.Problem, "the view of %s at %s", v.Node, p.id)
		}

		var examined api.Examination
		_, err = request(t.Context(), "GET", p.url+"/v1/examine", testAdminToken, "", &examined)
		require.NoError(t, err)
		require.True(t, slices.ContainsFunc(examined.Findings, func(f api.Finding) bool {
			return strings.HasPrefix(f.Text, "media over UDP arrives")
		}), "%s: %v", p.id, examined.Findings)

		jwt := mintFor(t, room, token.Claims{Identity: "alice", Grant: token.Grant{RoomJoin: true, Room: room}})
		bob := join(t, there, room, "bob", personOptions{})
		require.Eventually(t, func() bool { // The tokens that are revoked are those from before this second.
			_, err := lksdk.NewRoomServiceClient(p.url, testKey, testSecret).RemoveParticipant(t.Context(), &livekit.RoomParticipantIdentity{
				Room: room, Identity: "alice", RevokeTokenTs: time.Now().Unix(),
			})
			return err == nil && there.mayJoin(t, jwt) == "invalid token: token is revoked"
		}, patience(t), time.Second)

		agents := lksdk.NewAgentDispatchServiceClient(p.url, testKey, testSecret)
		_, err = agents.CreateDispatch(t.Context(), &livekit.CreateAgentDispatchRequest{Room: room, AgentName: "helper"})
		require.NoError(t, err, "the room is owned by the other node")

		here.askDrain(t, http.MethodPost, "/v1/drain") // It forwards to the node that has the room.
		carol := join(t, here, room, "carol", personOptions{silent: true})
		carol.gets(t, bob)
		require.Equal(t, 1, here.drainStatus(t).PassedOn, "her signalling is forwarded")
		carol.Disconnect()
		bob.Disconnect()
		here.askDrain(t, http.MethodDelete, "/v1/drain")
		m.awaitWhole(t)
	}
}
