package directory

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

func TestReturnAfterAPartitionIsANewEvent(t *testing.T) {
	withCall(t, func(c *testMesh, _ *node, _ func(uint64)) {
		a := c.nodes["a"]
		a.announced()
		for absences := range uint32(2) {
			c.partition([]mesh.NodeID{"c"}, []mesh.NodeID{"a", "b"})
			c.pass(10 * time.Second)
			c.heal()
			c.pass(10 * time.Second)
			events := a.events
			require.Equal(t, []string{"unpublished TR_carol", "left carol", "joined carol", "published TR_carol"}, a.announced())
			for i, e := range events {
				require.Equal(t, absences+uint32(i/2), e.Absences)
			}
		}
	})
}

// The others have a new owner, who would never announce their return.
func TestOwnerThatIsCutOffAnnouncesNoDepartures(t *testing.T) {
	withCall(t, func(c *testMesh, _ *node, _ func(uint64)) {
		a := c.nodes["a"]
		a.announced()
		c.partition([]mesh.NodeID{"a"}, []mesh.NodeID{"b", "c"})
		c.pass(30 * time.Second)
		a.sees()
		c.heal()
		c.pass(2 * maxDoubt)
		a.sees("bob", "carol")
		require.Empty(t, a.announced())
	})
}

func TestOwnerWithoutAQuorumAnnouncesDeparturesLater(t *testing.T) {
	for returns, after := range map[bool]time.Duration{true: confirmTime, false: maxDoubt} {
		withCall(t, func(c *testMesh, _ *node, _ func(uint64)) {
			a := c.nodes["a"]
			a.announced()
			c.quorum(false, abc...)
			c.kill("c")
			c.pass(10 * time.Second)
			require.Empty(t, a.announced())
			c.quorum(returns, abc...)
			c.pass(after + time.Second)
			require.Equal(t, []string{"unpublished TR_carol", "left carol"}, a.announced())
		})
	}
}

// A node that has missed the end of a room opens a new one. Of the others it knows, it announces only who is still there.
func TestNewRoomAnnouncesNoGhosts(t *testing.T) {
	withCall(t, func(c *testMesh, b *node, _ func(uint64)) {
		entry, _ := b.Lookup(call)
		c.allSeemAlive.Store(true)
		c.kill("a")
		c.quorum(false, "c")
		require.NoError(t, b.Release(c.t.Context(), call, entry.Epoch))
		c.pass(2 * time.Second)
		c.quorum(true, "c")
		c.publish()
		c.pass(time.Minute)
		require.Equal(t, []mesh.NodeID{"b"}, c.owners())
		require.Equal(t, []string{"started", "joined bob", "published TR_bob", "joined carol", "published TR_carol"}, b.announced())
	})
}

// Its client has resumed elsewhere meanwhile, and another node owns the room.
func TestOwnerThatStoodStillAnnouncesNoTimeouts(t *testing.T) {
	for _, replaced := range []bool{true, false} {
		withCall(t, func(c *testMesh, b *node, _ func(uint64)) {
			a := c.nodes["a"]
			amy := a.join("amy")
			c.pass(time.Second)
			a.announced()
			a.find(call).post(c.t.Context(), func() {
				time.Sleep(2 * time.Second)
				amy.Remove("amy", ReasonConnectionTimeout)
			})
			c.pass(2*time.Second + 100*time.Millisecond)
			if !replaced {
				c.pass(confirmTime + time.Second)
				require.Equal(t, []string{"unpublished TR_amy", "left amy"}, a.announced())
				return
			}
			entry, _ := b.Lookup(call)
			_, err := b.Reassign(c.t.Context(), call, entry.Epoch, "b")
			require.NoError(t, err)
			c.pass(10 * time.Second)
			require.Empty(t, a.announced())
		})
	}
}
