package test

import (
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/require"
)

// A participant is forwarded to a second room through a node that takes part in neither, and then moved there. Its media crosses the ocean once.
func TestForwardAndMove(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west", "ap-south")
		alice := join(t, nodes[0], "first", "alice", personOptions{})
		bob := join(t, nodes[1], "first", "bob", personOptions{silent: true})
		carol := join(t, nodes[1], "second", "carol", personOptions{})
		bob.gets(t, alice)
		service := nodes[2].admin(t, "first", "second")
		forward := func(who string) error {
			_, err := service.ForwardParticipant(t.Context(), &livekit.ForwardParticipantRequest{Room: "first", Identity: who, DestinationRoom: "second"})
			return err
		}
		require.NoError(t, forward("alice"))
		require.NoError(t, forward("alice"), "repeated")
		require.ErrorContains(t, forward("dave"), "participant does not exist")
		carol.gets(t, alice)
		bob.gets(t, alice)
		require.Equal(t, 2, nodes[1].upstreams.Sources(), "microphone and camera, once for both rooms")

		second := nodes[2].admin(t, "second", "first")
		_, err := second.ForwardParticipant(t.Context(), &livekit.ForwardParticipantRequest{Room: "second", Identity: "alice", DestinationRoom: "first"})
		require.ErrorContains(t, err, "forwarded from another room", "no loops")
		_, err = nodes[2].admin(t, "second", "third").MoveParticipant(t.Context(), &livekit.MoveParticipantRequest{Room: "second", Identity: "alice", DestinationRoom: "third"})
		require.ErrorContains(t, err, "forwarded from another room")
		_, err = second.UpdateParticipant(t.Context(), &livekit.UpdateParticipantRequest{Room: "second", Identity: "alice", Name: "A"})
		require.ErrorContains(t, err, "forwarded from another room")
		_, err = second.RemoveParticipant(t.Context(), &livekit.RoomParticipantIdentity{Room: "second", Identity: "alice"})
		require.NoError(t, err)
		require.Eventually(t, func() bool { return carol.GetParticipantByIdentity("alice") == nil }, patience(t), 10*time.Millisecond)
		bob.gets(t, alice)

		_, err = service.MoveParticipant(t.Context(), &livekit.MoveParticipantRequest{Room: "first", Identity: "alice", DestinationRoom: "second"})
		require.NoError(t, err)
		carol.gets(t, alice)
		alice.gets(t, carol)
		require.Equal(t, "second", alice.Name())
		require.Nil(t, bob.GetParticipantByIdentity("alice"))
	})
}
