package test

import (
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	lksdk "github.com/livekit/server-sdk-go/v2"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// A participant's subscriptions are changed through a node that neither it nor the publisher is connected to.
func TestSubscriptionsFromAnotherNode(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west", "ap-south")
		alice := join(t, nodes[0], "r", "alice", personOptions{})
		bob := join(t, nodes[1], "r", "bob", personOptions{silent: true, listen: true})
		bob.gets(t, alice)
		stranger := join(t, nodes[1], "other", "carol", personOptions{})
		service := lksdk.NewRoomServiceClient(nodes[2].http(), testKey, testSecret)
		var tracks []string
		for _, p := range alice.LocalParticipant.TrackPublications() {
			tracks = append(tracks, p.SID())
		}
		subscribe := func(who string, want bool, tracks ...string) error {
			_, err := service.UpdateSubscriptions(t.Context(), &livekit.UpdateSubscriptionsRequest{Room: "r", Identity: who, TrackSids: tracks, Subscribe: want})
			return err
		}
		require.NoError(t, subscribe("bob", false, tracks...))
		require.Eventually(t, func() bool {
			was := alice.sentTo(bob)
			time.Sleep(200 * time.Millisecond)
			return alice.sentTo(bob) == was
		}, patience(t), time.Millisecond)
		require.NoError(t, subscribe("bob", true, append(tracks, "TR_ended")...))
		bob.gets(t, alice)

		require.ErrorContains(t, subscribe("bob", true, stranger.LocalParticipant.TrackPublications()[0].SID()), "track is not found")
		require.ErrorContains(t, subscribe("carol", true, tracks...), "participant does not exist")
		_, err := service.UpdateSubscriptions(t.Context(), &livekit.UpdateSubscriptionsRequest{Room: "none", Identity: "bob", TrackSids: tracks})
		require.ErrorContains(t, err, "requested room does not exist")
	})
}

func (p *person) sentTo(to *person) int64 {
	return to.counter(p.LocalParticipant.Identity(), "audio").Load() + to.counter(p.LocalParticipant.Identity(), "video").Load()
}
