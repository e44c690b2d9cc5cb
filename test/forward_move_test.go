package test

import (
	"net/http"
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testneed"
)

func TestForwardingOutlastsADrain(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west", "ap-south")
		alice := join(t, nodes[0], "stage", "alice", personOptions{})
		audience := map[string]*person{}
		for _, room := range []string{"hall", "foyer"} {
			audience[room] = join(t, nodes[1], room, "listener", personOptions{silent: true})
			_, err := nodes[2].admin(t, "stage", room).ForwardParticipant(t.Context(),
				&livekit.ForwardParticipantRequest{Room: "stage", Identity: "alice", DestinationRoom: room})
			require.NoError(t, err)
			audience[room].gets(t, alice)
		}
		require.NoError(t, nodes[2].removeAlice(t, "foyer"))
		time.Sleep(20 * time.Second)

		nodes[0].askDrain(t, http.MethodPost, "/v1/drain?within=40s")
		require.Eventually(t, func() bool { return nodes[0].rooms.Attached() == 0 }, patience(t), 20*time.Millisecond)
		time.Sleep(10 * time.Second)
		audience["hall"].gets(t, alice)
		require.Nil(t, audience["foyer"].GetParticipantByIdentity("alice"), "she was removed there")
	})
}
