package test

import (
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	lksdk "github.com/livekit/server-sdk-go/v2"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// allow changes a participant's permissions by the server API of another node.
func allow(t *testing.T, n *testNode, room, who string, p *livekit.ParticipantPermission) {
	t.Helper()
	_, err := lksdk.NewRoomServiceClient(n.http(), testKey, testSecret).UpdateParticipant(t.Context(), &livekit.UpdateParticipantRequest{
		Room: room, Identity: who, Permission: p,
	})
	require.NoError(t, err)
}

// A listener who gets the permission to publish is heard and seen until it is withdrawn. The permission to subscribe works in the same way.
func TestPermissionsChangeDuringACall(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west")
		for name, single := range map[string]bool{"dual": false, "single": true} {
			step(t, name, func(t *testing.T) {
				alice := join(t, nodes[0], name, "alice", personOptions{silent: true, listen: true, single: single})
				bob := join(t, nodes[1], name, "bob", personOptions{})
				alice.gets(t, bob)
				change := func(p *livekit.ParticipantPermission) {
					t.Helper()
					allow(t, nodes[1], name, "alice", p)
					require.Eventually(t, func() bool {
						now := alice.LocalParticipant.Permissions()
						return now.GetCanPublish() == p.CanPublish && now.GetCanSubscribe() == p.CanSubscribe
					}, patience(t), 10*time.Millisecond)
				}
				for range 2 {
					change(&livekit.ParticipantPermission{CanPublish: true, CanSubscribe: true})
					alice.publish(t)
					bob.gets(t, alice)
					change(&livekit.ParticipantPermission{CanSubscribe: true})
					require.Eventually(t, func() bool {
						return len(bob.GetParticipantByIdentity("alice").TrackPublications()) == 0
					}, patience(t), 10*time.Millisecond)
				}
				change(&livekit.ParticipantPermission{})
				require.Eventually(t, func() bool {
					was := alice.counter("bob", "audio").Load()
					time.Sleep(200 * time.Millisecond)
					return alice.counter("bob", "audio").Load() == was
				}, patience(t), time.Millisecond)
				change(&livekit.ParticipantPermission{CanSubscribe: true})
				alice.gets(t, bob)
			})
		}
	})
}

// The token for reconnecting contains the client's current permissions, not its first ones.
func TestTokensFollowPermissions(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east")
		alice := joinForData(t, nodes[0], "tokens", "alice")
		allow(t, nodes[0], "tokens", "alice", &livekit.ParticipantPermission{
			CanPublish: true, CanPublishSources: []livekit.TrackSource{livekit.TrackSource_MICROPHONE}, CanSubscribe: true,
		})
		alice.eventually("a token for a microphone and no data", func() bool {
			for _, m := range alice.answers {
				if claims, err := token.Verify(token.Keys{testKey: testSecret}, m.GetRefreshToken(), time.Now()); err == nil {
					if p := claims.Permission(); p.MayPublish(mesh.SourceMicrophone) && !p.MayPublish(mesh.SourceCamera) && !p.CanPublishData {
						return true
					}
				}
			}
			return false
		})
	})
}
