package directory

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// takeOver has n take over a participant, as localroom does.
func (n *node) takeOver(id string) *Handle {
	n.c.t.Helper()
	h, _ := n.Open(context.Background(), call, mesh.Room{})
	ctx, cancel := context.WithTimeout(context.Background(), 4*time.Second)
	defer cancel()
	p, ok := h.Find(ctx, mesh.ParticipantID(id))
	require.True(n.c.t, ok, "%s has no record of %s", n.id, id)
	p.Node, p.Version = n.id, p.Version+MoveVersions
	h.Put(p)
	return h
}

// A participant moves away from a node that lives on: nobody sees it leave, and what its former node still reports is refused.
func TestParticipantMoves(t *testing.T) {
	for _, to := range []mesh.NodeID{"b", "c"} { // c has no part in the room before
		withCluster(t, abc, func(c *testMesh) {
			a, b := c.nodes["a"], c.nodes["b"]
			old := a.join("alice")
			b.join("bob")
			c.pass(time.Second)
			b.sees("alice")
			gone := b.gone
			c.nodes[to].takeOver("alice")
			c.pass(time.Second)
			a.sees("alice", "bob")
			require.Equal(t, to, a.roster["alice"].Node)
			require.Equal(t, []Command{Moved{}}, a.commands)
			late := a.participant("alice", 7)
			old.Put(late)
			c.pass(100 * time.Millisecond)
			require.EqualValues(t, 1, a.counter("reports_of_moved_refused_total"))
			old.Remove("alice", 1)
			old.Close()
			c.pass(20 * time.Second)
			if to == "c" {
				require.Equal(t, to, b.roster["alice"].Node)
				b.sees("alice")
			}
			require.Equal(t, gone, b.gone, "nobody saw alice leave")
			require.Len(t, c.owners(), 1)
		})
	}
}

// The node of a participant dies, with or without being the room's owner. Who resumes elsewhere within the grace time never left.
func TestParticipantMovesAfterFailure(t *testing.T) {
	for _, first := range []mesh.NodeID{"a", "b"} {
		withCluster(t, abc, func(c *testMesh) {
			a, b := c.nodes["a"], c.nodes["b"]
			c.nodes[first].join("first") // its node owns the room
			c.pass(time.Second)
			a.join("alice")
			b.join("bob")
			c.pass(time.Second)
			c.kill("a")
			c.pass(300 * time.Millisecond)
			c.nodes["c"].takeOver("alice")
			c.pass(20 * time.Second)
			require.Equal(t, mesh.NodeID("c"), b.roster["alice"].Node)
			b.goneOnly(first == "a")
		})
	}
}

// goneOnly checks that at most the participant who did not resume has left.
func (n *node) goneOnly(first bool) {
	n.c.t.Helper()
	want := 0
	if first {
		want = 1
	}
	require.Equal(n.c.t, want, n.gone)
}

// The owner dies with its participant, who resumes at a node that has never had the room. That needs no new owner, whichever node becomes it.
func TestParticipantMovesFromDeadOwner(t *testing.T) {
	for _, heir := range []mesh.NodeID{"b", "c"} {
		withCluster(t, abc, func(c *testMesh) {
			b, next := c.nodes["b"], c.nodes["c"]
			c.nodes["a"].join("alice")
			c.pass(time.Second)
			b.join("bob")
			c.pass(time.Second)
			c.quorum(false, "b", "c")
			c.kill("a")
			killed := time.Now()
			next.takeOver("alice")
			require.Less(t, time.Since(killed), 500*time.Millisecond)
			c.pass(100 * time.Millisecond)
			require.Contains(t, next.roster, mesh.ParticipantID("bob"))
			require.Equal(t, mesh.NodeID("c"), b.roster["alice"].Node)
			c.pass(2 * time.Second)
			c.quorum(true, heir)
			c.pass(20 * time.Second)
			require.Equal(t, []mesh.NodeID{heir}, c.owners())
			c.quorum(true, "b", "c")
			c.pass(20 * time.Second)
			b.sees("alice")
			require.Contains(t, next.roster, mesh.ParticipantID("bob"))
			require.Zero(t, b.gone+next.gone)
		})
	}
}
