package directory

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// joinsWith returns the metadata with which a join begins at a node that has no part in the room.
func (n *node) joinsWith() string {
	entry, _ := n.Lookup(call)
	return withEntry(mesh.Room{}, entry).Metadata
}

func TestMetadataIsSavedWhenTheQuorumIsBack(t *testing.T) {
	// The node may or may not know that the table takes no changes.
	for _, noticed := range []bool{true, false} {
		withCluster(t, abc, func(c *testMesh) {
			a, b := c.nodes["a"], c.nodes["b"]
			a.join("alice")
			c.pass(time.Second)
			c.quorum(false, abc...)
			a.process.NoQuorum.Store(noticed)
			_, err := b.UpdateRoom(c.t.Context(), call, "without quorum")
			require.NoError(t, err)
			c.pass(a.cfg.CallTimeout + time.Second)
			c.heal()
			c.pass(a.cfg.CallTimeout + time.Second)
			require.Equal(t, "without quorum", c.nodes["c"].joinsWith())

			_, err = b.UpdateRoom(c.t.Context(), call, "with quorum")
			require.NoError(t, err)
			require.Equal(t, "with quorum", c.nodes["c"].joinsWith())
		})
	}
}

func TestBusyMetadataDoesNotFloodTheTable(t *testing.T) {
	for size, perSecond := range map[int]int64{10: 20, mesh.MaxMetadataBytes - 10: 1} {
		withCluster(t, []mesh.NodeID{"a", "b"}, func(c *testMesh) {
			a, b := c.nodes["a"], c.nodes["b"]
			a.join("alice")
			c.pass(time.Second)
			var writes atomic.Int64
			b.Watch(func(mesh.RoomName, Ownership, bool) { writes.Add(1) })
			var callers sync.WaitGroup
			metadata := ""
			for i := range 100 {
				text := fmt.Sprint(i) + strings.Repeat("x", size)
				metadata = text
				callers.Go(func() {
					if _, err := a.UpdateRoom(c.t.Context(), call, text); err != nil {
						t.Error(err)
					}
					if got := b.joinsWith(); len(got) < len(text) || len(got) == len(text) && got < text {
						t.Errorf("a join after change %d gets earlier metadata", i)
					}
				})
				c.pass(20 * time.Millisecond)
			}
			callers.Wait()
			require.True(t, metadata == b.joinsWith(), "the last change is saved")
			require.LessOrEqual(t, writes.Load(), 2*perSecond+1)
		})
	}
}
