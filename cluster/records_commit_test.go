package cluster_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

func TestCommitWaitsForNewHomesWhenTheHoldersFail(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newNoteMesh(t, 5)
		n := m.nodes["n0"]
		n.write("k", "first")
		time.Sleep(time.Second)
		for id, holder := range m.nodes {
			if holder != n && holder.read("k") != nil {
				holder.Kill()
				delete(m.nodes, id)
			}
		}
		n.write("k", "second")
		require.NoError(t, n.notes.Commit(t.Context(), "k"))
		require.Equal(t, "second", m.requireSettled(t, "k").Text)
	})
}

func TestStoredRecordsOutlastAllEphemeralNodes(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newNoteMesh(t, 0)
		m.store = func(string) error { return nil }
		m.Ephemeral = []mesh.NodeID{"e1", "e2", "e3", "e4"}
		for _, id := range append([]mesh.NodeID{"f1", "f2", "f3"}, m.Ephemeral...) {
			m.start(id)
		}
		time.Sleep(time.Second)
		for i := range 30 {
			m.nodes["e1"].write(fmt.Sprint(i), "kept")
		}
		time.Sleep(time.Second)
		for _, id := range append([]mesh.NodeID{"f1"}, m.Ephemeral...) {
			m.nodes[id].Kill()
			m.Unlist(id)
			delete(m.nodes, id)
		}
		time.Sleep(10 * time.Second)
		for i := range 30 {
			for id, n := range m.nodes {
				require.NotNil(t, n.read(fmt.Sprint(i)), "record %d at %s", i, id)
			}
		}
	})
}

func TestNodeThatIsCutOffCommitsNothing(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newNoteMesh(t, 3)
		n := m.nodes["n0"]
		n.Cut(m.nodes["n1"].Node, m.nodes["n2"].Node)
		n.write("k", "first")
		require.ErrorIs(t, n.notes.Commit(t.Context(), "k"), cluster.ErrNoQuorum, "before it has lost its leader")
		n.NoQuorum.Store(true)
		m.Unlist("n1")
		m.Unlist("n2")
		require.ErrorIs(t, n.notes.Commit(t.Context(), "k"), cluster.ErrNoQuorum, "as the only member that it knows")
	})
}

func TestVersionThatTheHoldersRefuseIsNotCommitted(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newNoteMesh(t, 3)
		n, successor := m.nodes["n0"], m.nodes["n1"]
		successor.mu.Lock()
		successor.notes.Put(&note{Head: cluster.Head{Key: "k", Place: "k", Writer: "n1", Epoch: 1}})
		successor.mu.Unlock()
		n.write("k", "of the former epoch")
		require.ErrorIs(t, n.notes.Commit(t.Context(), "k"), cluster.ErrNotWriter)

		for i := range 101 {
			n.write(fmt.Sprint(i), "more than PerPeer")
		}
		require.ErrorIs(t, n.notes.Commit(t.Context(), "100"), cluster.ErrNoQuorum)
	})
}
