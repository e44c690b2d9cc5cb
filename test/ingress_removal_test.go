package test

import (
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

func TestRemovedEncoderStaysOutUntilItsIngressIsEnabled(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		app, nodes := defaultApplication, startRTMPMesh(t, nil, "us-east", "eu-west")
		us, eu := nodes[0], nodes[1]
		info, elsewhere := app.newStreamKey(t, us, "stage"), app.newStreamKey(t, us, "lobby")
		ofAnother := us.newApplication(t, "shop").newStreamKey(t, us, "stage")
		goLive := func() *rtmpSender {
			obs := pushRTMP(t, eu, info.StreamKey)
			app.awaitIngress(t, us, info.IngressId, ingressPublishing, "")
			time.Sleep(time.Second)
			return obs
		}
		remove := func(revokeBefore int64) error {
			_, err := app.roomService(us).RemoveParticipant(t.Context(),
				&livekit.RoomParticipantIdentity{Room: "stage", Identity: "encoder", RevokeTokenTs: revokeBefore})
			return err
		}
		staysOutUntilEnabled := func() {
			for _, n := range nodes {
				requireRefusedKey(t, n, info.StreamKey, "disabled")
			}
			_, err := app.ingressClient(eu).UpdateIngress(t.Context(),
				&livekit.UpdateIngressRequest{IngressId: info.IngressId, Enabled: new(true)})
			require.NoError(t, err)
		}

		obs := goLive()
		require.NoError(t, remove(0))
		obs.awaitEnd(t, time.Second)
		staysOutUntilEnabled()

		t.Log("a removal that revokes nothing only disconnects")
		obs = goLive()
		require.NoError(t, remove(api.RevokeNothing))
		obs.awaitEnd(t, time.Second)
		goLive().close()

		t.Log("the encoder is between two connections")
		time.Sleep(2 * time.Second)
		require.ErrorContains(t, remove(0), "not_found")
		staysOutUntilEnabled()
		goLive()
		pushRTMP(t, eu, elsewhere.StreamKey)
		pushRTMP(t, eu, ofAnother.StreamKey)
	})
}
