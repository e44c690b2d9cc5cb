package test

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// To end a room that was never opened, a node would have to ask all others.
func TestOnlyARoomThatIsKnownIsEnded(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		m.c.as("bob").connect("phone")
		alice := m.c.as("alice")
		unused := alice.call("bob")
		alice.act(unused.ID, "cancel")
		used := alice.call("bob")
		m.join(used.ParticipantToken)
		alice.act(used.ID, "cancel")
		eventually(t, "the room is ended", func() bool { return len(m.rooms.in(used.Room)) == 0 })
		m.rooms.mu.Lock()
		defer m.rooms.mu.Unlock()
		require.Contains(t, m.rooms.ended, used.Room)
		require.NotContains(t, m.rooms.ended, unused.Room)
	})
}
