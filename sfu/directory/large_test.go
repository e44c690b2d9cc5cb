package directory

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// withLargeMesh runs a test on some nodes, and names three that are no homes of the room, the farthest last.
func withLargeMesh(t *testing.T, nodes int, f func(c *testMesh, a, b, last *node)) {
	t.Helper()
	var ids []mesh.NodeID
	for i := range nodes {
		ids = append(ids, mesh.NodeID(fmt.Sprintf("n%02d", i)))
	}
	withCluster(t, ids, func(c *testMesh) {
		c.Delay(40 * time.Millisecond)
		homes := c.nodes[ids[0]].cluster.Homes(string(call), 2)
		ids = slices.DeleteFunc(slices.Clone(ids), func(id mesh.NodeID) bool { return slices.Contains(homes, id) })
		f(c, c.nodes[ids[0]], c.nodes[ids[1]], c.nodes[ids[len(ids)-1]])
	})
}

// reached returns the number of nodes to which a node has sent a packet.
func (n *node) reached() (nodes int) {
	for _, other := range n.c.nodes {
		if n.c.Switch.LinkStats(n.process.Addr, other.process.Addr).Sent() > 0 {
			nodes++
		}
	}
	return nodes
}

func TestRequestsInALargeMeshReachFewNodes(t *testing.T) {
	withLargeMesh(t, 12, func(c *testMesh, a, b, _ *node) {
		_, err := b.Directory.Participants(c.t.Context(), call)
		require.ErrorIs(t, err, ErrNoRoom)

		c.slowTable.Store(true)
		a.join("alice")
		people, err := b.Directory.Participants(c.t.Context(), call)
		require.NoError(t, err)
		require.Len(t, people, 1)
		require.Empty(t, c.owners(), "the room was found before it had an owner")

		c.slowTable.Store(false)
		c.pass(10 * time.Second)
		_, err = b.UpdateRoom(c.t.Context(), call, "new")
		require.NoError(t, err)
		for _, n := range c.nodes {
			entry, _ := n.Lookup(call)
			require.Equal(t, "new", withEntry(mesh.Room{}, entry).Metadata)
		}
		require.Equal(t, 3, a.reached(), "the homes and the node that has asked")
		require.Equal(t, 3, b.reached(), "the homes and the owner")

		c.pass(2 * stayListed)
		listed, err := b.ownerless.Find(c.t.Context(), string(call))
		require.NoError(t, err)
		require.Empty(t, listed)
	})
}

func TestChangeOfMetadataWaitsForNoOtherNode(t *testing.T) {
	// Only a mesh of a few nodes asks those outside the room, and not when they are known to have failed.
	for nodes, seemsAlive := range map[int]bool{3: false, 6: true} {
		withCluster(t, []mesh.NodeID{"a", "b", "c", "d", "e", "f"}[:nodes], func(c *testMesh) {
			c.nodes["a"].join("alice")
			c.pass(time.Second)
			c.allSeemAlive.Store(seemsAlive)
			c.kill("c")
			for i := range 5 {
				began := time.Now()
				_, err := c.nodes["b"].UpdateRoom(c.t.Context(), call, fmt.Sprint(i))
				require.NoError(t, err)
				require.Less(t, time.Since(began), 100*time.Millisecond)
				entry, _ := c.nodes["b"].Lookup(call)
				require.Equal(t, fmt.Sprint(i), withEntry(mesh.Room{}, entry).Metadata)
			}
		})
	}
}

func TestRoomWithoutQuorumInALargeMesh(t *testing.T) {
	for _, homesFail := range []bool{false, true} {
		withLargeMesh(t, 12, func(c *testMesh, a, b, _ *node) {
			for id := range c.nodes {
				c.quorum(false, id)
			}
			if homesFail {
				for _, id := range a.cluster.Homes(string(call), 2) {
					c.kill(id)
				}
			}
			a.join("alice")
			b.join("bob")
			if c.pass(2 * time.Second); homesFail {
				c.pass(6 * time.Second)
			}
			a.sees("bob")
			b.sees("alice")
			require.LessOrEqual(t, a.reached(), 5)
		})
	}
}

// The only edge is not among the nodes that are asked at once.
func TestParticipantMovesFromDeadOwnerInALargeMesh(t *testing.T) {
	withLargeMesh(t, maxNearMirrors+4, func(c *testMesh, a, next, edge *node) {
		require.NotContains(t, next.nearest(), edge.id)
		a.join("alice")
		c.pass(time.Second)
		edge.join("bob")
		c.pass(time.Second)
		c.quorum(false, next.id, edge.id)
		c.kill(a.id)
		killed := time.Now()
		next.takeOver("alice")
		require.Less(t, time.Since(killed), 1200*time.Millisecond)
		c.pass(500 * time.Millisecond)
		require.Equal(t, next.id, edge.roster["alice"].Node)
		require.Zero(t, edge.gone)
	})
}

// The index answers although the dead owner is one of the room's two homes.
func TestParticipantMovesFromDeadOwnerThatIsAHome(t *testing.T) {
	withLargeMesh(t, maxNearMirrors+4, func(c *testMesh, _, next, edge *node) {
		require.NotContains(t, next.nearest(), edge.id)
		home := c.nodes[next.cluster.Home(string(call))]
		home.join("alice")
		c.pass(time.Second)
		edge.join("bob")
		c.pass(time.Second)
		c.quorum(false, next.id, edge.id)
		c.kill(home.id)
		killed := time.Now()
		next.takeOver("alice")
		require.Less(t, time.Since(killed), 1500*time.Millisecond)
	})
}

// The only edge learns of the new owner before it misses the former one, so it never lists the room in the index.
func TestParticipantMovesToTheNewOwnerInALargeMesh(t *testing.T) {
	withLargeMesh(t, maxNearMirrors+4, func(c *testMesh, a, next, edge *node) {
		require.NotContains(t, next.nearest(), edge.id)
		a.join("alice")
		c.pass(time.Second)
		edge.join("bob")
		c.pass(2 * stayListed)
		c.allSeemAlive.Store(true)
		c.kill(a.id)
		entry, _ := next.Lookup(call)
		_, err := next.Reassign(c.t.Context(), call, entry.Epoch, next.id)
		require.NoError(t, err)
		next.takeOver("alice")
		c.pass(500 * time.Millisecond)
		require.Equal(t, next.id, edge.roster["alice"].Node)
		require.Zero(t, edge.gone)
	})
}
