package directory

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// called returns a participant whose name differs from the one in its token; the hash of the token's profile is 7.
func (n *node) called(id, name string) mesh.Participant {
	p := n.participant(id, 1)
	p.Name, p.Metadata, p.Attributes, p.Profile = name, strings.Repeat("m", 6000), map[string]string{"seat": "3"}, 7
	return p
}

func (c *testMesh) recalls(at mesh.NodeID, who mesh.Identity, profile uint64) string {
	c.t.Helper()
	h, _ := c.nodes[at].Open(c.t.Context(), call, mesh.Room{})
	defer h.Close()
	c.pass(time.Second)
	p, ok := h.Recall(c.t.Context(), who, profile)
	if !ok {
		return ""
	}
	require.Len(c.t, p.Metadata, 6000)
	require.Equal(c.t, map[string]string{"seat": "3"}, p.Attributes)
	require.Empty(c.t, p.Sources)
	return p.Name
}

// A participant who reconnects keeps the latest name, on any node.
func TestProfileIsRemembered(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		a, b := c.nodes["a"], c.nodes["b"]
		a.join("zoe")
		c.pass(time.Second)
		h := b.join("bob")
		h.Put(b.called("alice", "Alice II"))
		require.Empty(t, c.recalls("c", "bob", 7), "his profile has not changed")
		require.Equal(t, "Alice II", c.recalls("c", "alice", 7), "her record remains, because her node may have failed")
		h.Remove("alice", reasonClientInitiated)
		for _, id := range abc {
			require.Equal(t, "Alice II", c.recalls(id, "alice", 7))
		}
		c.pass(leaverProfileLifetime)
		require.Empty(t, c.recalls("c", "alice", 7), "she left on purpose")

		h.Put(b.called("alice.2", "Alice III"))
		c.pass(time.Second)
		h.Remove("alice.2", 14)
		c.pass(time.Hour)
		require.Equal(t, "Alice III", c.recalls("c", "alice", 7), "she lost her connection")
		require.Empty(t, c.recalls("c", "alice", 8), "a new token is up to date")
		require.Empty(t, c.recalls("c", "alice", 7))

		h.Put(b.called("alice.3", "Mallory"))
		c.pass(time.Second)
		h.Remove("alice.3", ReasonRemoved)
		c.pass(time.Second)
		require.Empty(t, c.recalls("c", "alice", 7), "she was removed")
	})
}

// A new owner that joined after a participant left learns the profile from the edges.
func TestProfileOutlivesOwner(t *testing.T) {
	withCluster(t, []mesh.NodeID{"a", "b", "c", "d"}, func(c *testMesh) {
		a := c.nodes["a"]
		h := a.join("zoe")
		c.pass(time.Second)
		c.nodes["c"].join("carol")
		h.Put(a.called("alice", "Alice II"))
		c.pass(time.Second)
		h.Remove("alice", 14)
		c.pass(time.Second)
		c.nodes["b"].join("bob")
		c.pass(time.Second)
		c.quorum(false, "c", "d")
		c.kill("a")
		c.pass(10 * time.Second)
		require.Equal(t, []mesh.NodeID{"b"}, c.owners())
		c.heal()
		c.pass(10 * time.Second)
		for _, id := range []mesh.NodeID{"b", "c", "d"} {
			require.Equal(t, "Alice II", c.recalls(id, "alice", 7))
		}
	})
}

// The number of kept profiles is limited.
func TestProfilesAreBounded(t *testing.T) {
	withCluster(t, abc[:1], func(c *testMesh) {
		a := c.nodes["a"]
		h := a.join("zoe")
		metadata := strings.Repeat("m", 100_000)
		for i := range 1000 {
			p := a.called(fmt.Sprintf("guest%d", i), "Guest")
			p.Metadata = metadata
			h.Put(p)
			synctest.Wait()
			h.Remove(p.ID, 14)
			synctest.Wait()
		}
		size := 0
		for _, m := range h.room.pastProfiles {
			size += m.bytes()
		}
		require.Less(t, size, maxProfileBytes)
		require.Greater(t, size, maxProfileBytes/2)
		require.LessOrEqual(t, len(h.room.pastProfiles), maxProfiles)
		require.Contains(t, h.room.pastProfiles, mesh.Identity("guest999"))
		require.Len(t, h.room.pastProfiles.toWire(time.Now()), maxReportedProfiles/len(metadata))
	})
}
