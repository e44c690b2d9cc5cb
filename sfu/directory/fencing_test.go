package directory

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/directorypb"
)

// withCall has alice on the owner a, bob on b, and carol on c. evict sends b an eviction of bob from c, so many epochs ahead.
func withCall(t *testing.T, f func(c *testMesh, b *node, evict func(ahead uint64))) {
	t.Helper()
	withCluster(t, abc, func(c *testMesh) {
		c.nodes["a"].join("alice")
		c.pass(time.Second)
		b := c.nodes["b"]
		b.join("bob")
		c.nodes["c"].join("carol")
		c.pass(time.Second)
		entry, _ := b.Lookup(call)
		f(c, b, func(ahead uint64) {
			order := &pb.Command{Participant: "bob", Order: commandToWire(Evict{Reason: ReasonDuplicateIdentity})}
			c.nodes["c"].send("b", &pb.Frame{Room: string(call), Epoch: entry.Epoch + ahead, Body: &pb.Frame_Command{Command: order}})
		})
	})
}

func TestForgedEpochIsRefused(t *testing.T) {
	for name, ahead := range map[string]uint64{"the owner's": 0, "the next": 1, "a far one": 1 << 62} {
		t.Run(name, func(t *testing.T) {
			withCall(t, func(c *testMesh, b *node, evict func(uint64)) {
				for range 3 {
					evict(ahead)
				}
				c.pass(10 * time.Second)
				require.Empty(t, b.commands)
				require.Equal(t, 3.0, b.counter("forged_epoch_refused_total"))
				require.Equal(t, 1, b.logged.Count("decision refused", "node=c", "owner=a"))
				c.nodes["a"].join("amy")
				c.pass(time.Second)
				b.sees("alice", "amy", "carol")
			})
		})
	}
}

func TestEarlyDecisionWaitsForTheTable(t *testing.T) {
	for owner, commands := range map[mesh.NodeID]int{"c": 1, "a": 0} {
		withCall(t, func(c *testMesh, b *node, evict func(uint64)) {
			evict(1)
			c.pass(time.Second)
			require.Empty(t, b.commands)
			entry, _ := b.Lookup(call)
			_, err := b.Reassign(c.t.Context(), call, entry.Epoch, owner)
			require.NoError(t, err)
			c.pass(time.Second)
			require.Len(t, b.commands, commands)
			require.EqualValues(t, 1-commands, b.counter("forged_epoch_refused_total"))
		})
	}
}

func TestEarlyDecisionsAreBounded(t *testing.T) {
	withCall(t, func(c *testMesh, b *node, evict func(uint64)) {
		for range 10 * maxEarly {
			evict(1)
		}
		c.pass(10 * time.Second)
		require.EqualValues(t, maxEarly, b.counter("forged_epoch_refused_total"))
	})
}

func TestCensus(t *testing.T) {
	withCall(t, func(c *testMesh, b *node, _ func(uint64)) {
		c.nodes["a"].join("amy")
		c.pass(time.Second)
		require.Equal(t, map[mesh.NodeID]int{"a": 2, "b": 1, "c": 1}, b.Census())
	})
}
