package directory

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

func (n *node) observe(e Event) {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	n.events = append(n.events, e)
}

// announced returns the events since the last call, in short: "joined alice", "published TR_alice".
func (n *node) announced() (out []string) {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	for _, e := range n.events {
		what := [...]string{"", "started", "finished", "joined", "left", "aborted", "published", "unpublished"}[e.Type]
		switch {
		case e.Source.ID != "":
			what += " " + string(e.Source.ID)
		case e.Participant.ID != "":
			what += " " + string(e.Participant.ID)
		}
		out = append(out, what)
	}
	n.events = nil
	return out
}

// The owner alone announces what happens on all nodes, in order.
func TestOwnerAnnouncesEvents(t *testing.T) {
	withCluster(t, []mesh.NodeID{"a", "b"}, func(c *testMesh) {
		a, b := c.nodes["a"], c.nodes["b"]
		alice := a.join("alice")
		c.pass(time.Second)
		require.Equal(t, []string{"started", "joined alice", "published TR_alice"}, a.announced())

		bob, _ := b.Open(context.Background(), call, mesh.Room{})
		p := b.participant("bob", 1)
		p.State = mesh.StateJoined
		bob.Put(p)
		c.pass(time.Second)
		require.Empty(t, a.announced(), "his media connection is not up")
		p.State, p.Version = mesh.StateActive, 2
		bob.Put(p)
		c.pass(time.Second)
		p.Sources, p.Version = []mesh.Source{{ID: "TR_screen", Kind: mesh.Video}}, 3
		bob.Put(p)
		carol := b.participant("carol", 1)
		carol.State = mesh.StateJoined
		bob.Put(carol)
		c.pass(time.Second)
		bob.Remove("carol", reasonClientInitiated)
		c.pass(time.Second)
		bob.Remove("bob", reasonClientInitiated)
		c.pass(time.Second)
		bob.Close()
		alice.Close()
		c.pass(time.Minute)
		require.Equal(t, []string{
			"joined bob", "published TR_bob", "unpublished TR_bob", "published TR_screen", "aborted carol", "unpublished TR_screen", "left bob",
			"unpublished TR_alice", "left alice", "finished",
		}, a.announced())
		require.Empty(t, b.announced())
	})
}

// Ending a room through the server API announces that everybody left, and then the end. The next room of the name starts anew.
func TestDeletedRoomAnnouncesDepartures(t *testing.T) {
	withCluster(t, []mesh.NodeID{"a", "b"}, func(c *testMesh) {
		a, b := c.nodes["a"], c.nodes["b"]
		a.join("alice")
		c.pass(time.Second)
		b.join("bob")
		c.pass(time.Second)
		a.announced()
		require.NoError(t, b.EndRoom(context.Background(), call))
		c.pass(time.Second)
		require.Equal(t, []string{"unpublished TR_alice", "left alice", "unpublished TR_bob", "left bob", "finished"}, a.announced())
		b.join("bob.2")
		c.pass(time.Second)
		require.Equal(t, []string{"started", "joined bob.2", "published TR_bob.2"}, b.announced())
		require.Empty(t, a.announced())
	})
}

// When the owner fails, a new one announces what happened since, and who was lost with the node.
func TestNewOwnerContinuesEvents(t *testing.T) {
	withCluster(t, []mesh.NodeID{"a", "b", "c"}, func(c *testMesh) {
		c.nodes["a"].join("alice")
		c.pass(time.Second)
		bob := c.nodes["b"].join("bob")
		c.nodes["c"].join("carol")
		c.pass(time.Second)
		require.Len(t, c.nodes["a"].announced(), 7)
		c.kill("a")
		bob.Remove("bob", reasonClientInitiated)
		bob.Put(c.nodes["b"].participant("dora", 1))
		c.pass(time.Minute)
		owners := c.owners()
		require.Len(t, owners, 1)
		got := c.nodes[owners[0]].announced()
		for _, want := range []string{"left alice", "left bob", "joined dora", "published TR_dora"} {
			require.Equal(t, 1, count(got, want), "%s in %v", want, got)
		}
		require.Len(t, got, 6, "%v: and the sources of those who left", got)
		for _, id := range []mesh.NodeID{"b", "c"} {
			if id != owners[0] {
				require.Empty(t, c.nodes[id].announced(), fmt.Sprint("node ", id))
			}
		}
	})
}

// An owner that restarts before another node takes over learns from the edges what it had announced, and who has left since.
func TestRestartedOwnerContinuesEvents(t *testing.T) {
	withCluster(t, []mesh.NodeID{"a", "b"}, func(c *testMesh) {
		c.nodes["a"].join("alice")
		c.pass(time.Second)
		bob := c.nodes["b"].join("bob")
		bob.Put(c.nodes["b"].participant("carol", 1))
		c.pass(30 * time.Second)
		require.Len(t, c.nodes["a"].announced(), 7)
		c.quorum(false, "b")
		c.kill("a")
		bob.Remove("carol", reasonClientInitiated)
		c.pass(time.Second)
		a := c.start("a")
		bob.Put(c.nodes["b"].participant("dora", 1))
		c.pass(30 * time.Second)
		require.ElementsMatch(t, []string{"unpublished TR_alice", "left alice", "unpublished TR_carol", "left carol", "joined dora", "published TR_dora"}, a.announced())
		require.Empty(t, c.nodes["b"].announced())
	})
}

// The owner's participant resumes elsewhere, and the report of that waits until the owner has restarted.
func TestRestartedOwnerDoesNotTakeAMoveForAJoin(t *testing.T) {
	withCall(t, func(c *testMesh, b *node, _ func(uint64)) {
		c.quorum(false, "b", "c")
		c.kill("a")
		b.takeOver("alice")
		c.pass(400 * time.Millisecond)
		a := c.start("a")
		c.pass(10 * time.Second)
		a.sees("alice", "bob", "carol")
		require.Empty(t, slices.DeleteFunc(a.announced(), func(e string) bool { return e == "started" }))
	})
}

func count(list []string, s string) (n int) {
	for ; slices.Contains(list, s); n++ {
		list = list[slices.Index(list, s)+1:]
	}
	return n
}
