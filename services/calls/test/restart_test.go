package test

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/services/calls/call"
)

func TestOnlyNodeRestarts(t *testing.T) {
	// talking returns a mesh of node a, and the answers that Alice and Bob got for their call.
	talking := func(t *testing.T) (m *cluster, alice, bob response) {
		m = newCluster(t)
		for _, n := range m.all() {
			if n != m.a {
				n.stop()
			}
		}
		time.Sleep(2 * gossipTakes)
		m.a.as("bob").ok("PUT", "/v1/users/me", "")
		alice = m.a.as("alice").call("bob")
		bob = m.a.as("bob").act(alice.ID, "accept")
		time.Sleep(5 * time.Second) // the database has the call
		return m, alice, bob
	}

	t.Run("the call goes on", func(t *testing.T) {
		inBothMeshes(t, func(t *testing.T) {
			m, alice, bob := talking(t)
			over := m.a.as("carol").call("first")
			m.a.as("carol").act(over.ID, "cancel")
			m.a.stop()
			time.Sleep(10 * time.Second)

			a := m.start("a", m.a.dir)
			require.NoError(t, a.allows(alice.ParticipantToken))
			require.NoError(t, a.allows(bob.ParticipantToken))
			require.Equal(t, call.Active, a.as("alice").history()[0].State)
			require.ErrorIs(t, a.allows(over.ParticipantToken), call.ErrEnded)
			require.Equal(t, call.Completed, a.as("bob").act(alice.ID, "leave").Outcome)

			a.kill()
			require.ErrorIs(t, m.start("a", a.dir).allows(alice.ParticipantToken), call.ErrEnded, "the calls of the first stop are not taken twice")
		})
	})

	for name, stop := range map[string]func(*node){
		"too late":         func(n *node) { n.stop(); time.Sleep(3 * time.Minute) },
		"without a quorum": (*node).kill,
	} {
		t.Run(name, func(t *testing.T) {
			inBothMeshes(t, func(t *testing.T) {
				m, alice, _ := talking(t)
				stop(m.a)
				a := m.start("a", m.a.dir)
				require.ErrorIs(t, a.allows(alice.ParticipantToken), call.ErrEnded)
				require.Equal(t, call.NodesLost, a.as("alice").history()[0].Cause)
				require.NoFileExists(t, filepath.Join(a.dir, "restart.json"))
			})
		})
	}
}
