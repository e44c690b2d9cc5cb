package directory

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// The server API works at any node as soon as a participant has joined at another, before the room has an owner.
func TestCallBeforeRoomHasOwner(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		c.Delay(100 * time.Millisecond)
		a, b := c.nodes["a"], c.nodes["b"]
		_, err := b.Directory.Participants(context.Background(), call)
		require.ErrorIs(t, err, ErrNoRoom)
		a.join("alice")
		_, known := b.deps.Owners.Lookup(call)
		require.False(t, known)
		list := b.Figures(context.Background(), []mesh.RoomName{"other", call})
		require.Len(t, list, 1)
		require.EqualValues(t, 1, list[0].Participants)
		people, err := b.Directory.Participants(context.Background(), call)
		require.NoError(t, err)
		require.Len(t, people, 1)
	})
}

// A room that is deleted while its node is still claiming it does not come back with the entry.
func TestRoomDeletedBeforeItHasAnOwner(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		a := c.nodes["a"]
		h := a.join("alice")
		c.pass(5 * time.Millisecond)
		require.NoError(t, a.EndRoom(context.Background(), call))
		h.Close()
		for range 20 {
			require.Empty(t, a.Figures(context.Background(), []mesh.RoomName{call}))
			c.pass(10 * time.Millisecond)
		}
		_, known := a.deps.Owners.Lookup(call)
		require.False(t, known)
	})
}

// A claim whose answer was lost is repeated, and may reach the table after its room was deleted.
func TestRepeatedClaimReopensNoDeletedRoom(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		a := c.nodes["a"]
		m, err := a.Create(c.t.Context(), mesh.Room{Name: call, EmptyTimeout: time.Hour})
		require.NoError(t, err)
		first, _ := a.Lookup(call)
		require.NoError(t, a.EndRoom(c.t.Context(), call))
		_, err = a.ClaimWith(c.t.Context(), call, m.ID, m.CreatedAt, first.Settings)
		require.NoError(t, err)
		c.pass(5 * time.Second)
		_, open := a.Lookup(call)
		require.False(t, open)
	})
}

// A node that the ownership table has not reached yet finds a new room also across an ocean.
func TestRoomDeletedRightAfterItsCreation(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		c.Delay(300 * time.Millisecond)
		c.nodes["b"].lag()
		_, err := c.nodes["a"].Create(context.Background(), mesh.Room{Name: call})
		require.NoError(t, err)
		require.NoError(t, c.nodes["b"].EndRoom(context.Background(), call))
	})
}
