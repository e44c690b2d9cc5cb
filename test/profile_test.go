package test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	lksdk "github.com/livekit/server-sdk-go/v2"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/testnet"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// A changed profile outlives the connection, although the token contains the old one: on the same node, on another node of the room, and on a node
// outside the room.
func TestProfileOutlivesConnection(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west", "ap-south")
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		api := lksdk.NewRoomServiceClient(nodes[1].http(), testKey, testSecret)
		watcher := join(t, nodes[1], "names", "watcher", personOptions{silent: true})
		long := strings.Repeat("m", 6000)
		alice := join(t, nodes[0], "names", "alice", personOptions{silent: true})
		alice.LocalParticipant.SetName("Alice II")
		alice.LocalParticipant.SetAttributes(map[string]string{"seat": "3"})
		called := func(name string) func() bool {
			return func() bool {
				p := watcher.GetParticipantByIdentity("alice")
				return p != nil && p.Name() == name && p.Metadata() == long && p.Attributes()["seat"] == "3"
			}
		}
		require.Eventually(t, func() bool {
			_, err := api.UpdateParticipant(ctx, &livekit.UpdateParticipantRequest{Room: "names", Identity: "alice", Metadata: long})
			return err == nil
		}, patience(t), 10*time.Millisecond)
		require.Eventually(t, called("Alice II"), patience(t), 10*time.Millisecond)
		for _, n := range []*testNode{nodes[0], nodes[1], nodes[2], nodes[0]} {
			alice.Disconnect()
			require.Eventually(t, func() bool { return watcher.GetParticipantByIdentity("alice") == nil }, patience(t), 10*time.Millisecond)
			alice = join(t, n, "names", "alice", personOptions{silent: true})
			require.Eventually(t, called("Alice II"), patience(t), 10*time.Millisecond, "at %s", n.cfg.ID)
			require.Eventually(t, func() bool { return alice.LocalParticipant.Metadata() == long }, patience(t), 10*time.Millisecond)
			require.Equal(t, string(n.cfg.Region), watcher.GetParticipantByIdentity("alice").Attributes()["meridian.region"])
		}
	})
}

// A client connects to another node while its first connection still exists, as after the loss of a node. Its profile is the latest one, also if
// the client is faster than the news of the change.
func TestProfileChangedJustBeforeMoving(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west")
		bob := joinForData(t, nodes[0], "names", "bob")
		watcher := join(t, nodes[1], "names", "watcher", personOptions{silent: true})
		require.Eventually(t, func() bool { return watcher.GetParticipantByIdentity("bob") != nil }, patience(t), 10*time.Millisecond)
		require.NoError(t, testbubble.Switch(t).Set(nodes[0].cfg.Host.Addr(), nodes[1].cfg.Host.Addr(), testnet.Link{Delay: 100 * time.Millisecond}))
		long := strings.Repeat("m", 6000)
		api := lksdk.NewRoomServiceClient(nodes[0].http(), testKey, testSecret)
		_, err := api.UpdateParticipant(t.Context(), &livekit.UpdateParticipantRequest{Room: "names", Identity: "bob", Name: "Bob II", Metadata: long})
		require.NoError(t, err)
		jwt := ""
		bob.eventually("a token for the way back", func() bool {
			for _, m := range bob.answers {
				if r := m.GetRefreshToken(); r != "" {
					jwt = r
				}
			}
			claims, err := token.Verify(token.Keys{testKey: testSecret}, jwt, time.Now())
			return err == nil && claims.Name == "Bob II"
		})
		require.Less(t, len(jwt), 2000, "tokens for reconnecting stay short")
		again, err := connectSDK(t, nodes[1].url, jwt, lksdk.NewRoomCallback())
		require.NoError(t, err)
		defer again.Disconnect()
		require.Eventually(t, func() bool { return again.LocalParticipant.Metadata() == long }, patience(t), 10*time.Millisecond)
		require.Equal(t, "Bob II", again.LocalParticipant.Name())
	})
}
