package test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// No erasure reaches a node's log, so it names sessions and not people.
func TestLogsNameNobody(t *testing.T) {
	const mark = "zqmarked"
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		app, nodes := defaultApplication, startVotingRTMPMesh(t, withPasskeys)
		us, eu := nodes[0], nodes[1]
		ada, bob := us.inviteMember(t, "default", `{"name":"Ada `+mark+`"}`, "phone"),
			eu.inviteMember(t, "default", `{"name":"Bob `+mark+`"}`, "phone")
		bob.inbox(t, eu)
		us.answers(t, http.StatusCreated, ada.Token, "POST /v1/calls", `{"to":["`+bob.User+`"]}`)

		info, err := app.ingressClient(us).CreateIngress(t.Context(), &livekit.CreateIngressRequest{
			RoomName: "stage", ParticipantIdentity: "encoder-" + mark, ParticipantName: mark, EnableTranscoding: new(false),
		})
		require.NoError(t, err)
		pushRTMP(t, eu, info.StreamKey)
		app.join(t, us, "stage", "removed-"+mark, personOptions{silent: true})
		app.join(t, nodes[2], "stage", "moved-"+mark, personOptions{silent: true})
		who, err := app.roomService(us).GetParticipant(t.Context(),
			&livekit.RoomParticipantIdentity{Room: "stage", Identity: "removed-" + mark})
		require.NoError(t, err)
		_, err = app.roomService(eu).RemoveParticipant(t.Context(),
			&livekit.RoomParticipantIdentity{Room: "stage", Identity: who.Identity})
		require.NoError(t, err)
		time.Sleep(time.Minute)
		eu.answers(t, http.StatusOK, bob.Token, "DELETE /v1/users/me", "")
		kill(t, nodes[2])
		time.Sleep(time.Minute)

		for _, n := range nodes {
			for line := range strings.Lines(n.log.String()) {
				require.NotContains(t, strings.ToLower(line), mark)
			}
		}
		require.Contains(t, us.log.String(), "participant="+who.Sid)
	})
}
