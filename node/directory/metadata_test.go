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
	"github.com/meridian-sfu/meridian/internal/testnet"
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

func (n *node) lag() {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	n.lags = true
}

// admit does what a join does before its JoinResponse. It returns the metadata in that, and how long it took.
func (n *node) admit(who mesh.Identity) (string, time.Duration) {
	began := time.Now()
	h, opened := n.Open(n.c.t.Context(), call, mesh.Room{})
	require.NoError(n.c.t, h.Admit(n.c.t.Context(), Newcomer{Identity: who}))
	h.Put(n.participant(string(who), 1))
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	if n.meta.Version > opened.Version {
		opened = n.meta
	}
	return opened.Metadata, time.Since(began)
}

func TestJoinHasTheMetadataThatItsTableLacks(t *testing.T) {
	for _, how := range []string{"update", "create", "update without quorum"} {
		t.Run(how, func(t *testing.T) {
			withCluster(t, abc, func(c *testMesh) {
				c.Delay(40 * time.Millisecond)
				_, took := c.nodes["a"].admit("alice")
				require.Zero(c.t, took, "the room is new")
				c.pass(time.Second)
				c.nodes["c"].lag()
				c.quorum(how != "update without quorum", abc...)
				var err error
				if how == "create" {
					_, err = c.nodes["b"].Create(c.t.Context(), mesh.Room{Name: call, Metadata: "new"})
				} else {
					_, err = c.nodes["b"].UpdateRoom(c.t.Context(), call, "new")
				}
				require.NoError(c.t, err)
				metadata, _ := c.nodes["c"].admit("carol")
				require.Equal(c.t, "new", metadata)
				_, took = c.nodes["c"].admit("dave")
				require.Zero(c.t, took, "the room is open at the node")
			})
		})
	}
}

// The path from the owner to the edge is slower than any that the node of the request knows.
func TestEdgesConfirmNewMetadata(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		a, edge := c.nodes["a"], c.nodes["c"]
		a.join("alice")
		c.pass(time.Second)
		edge.join("carol")
		c.pass(time.Second)
		require.NoError(c.t, c.Switch.SetPair(a.process.Addr, edge.process.Addr, testnet.Link{Delay: 150 * time.Millisecond}))
		edge.lag()
		for i, n := range []*node{c.nodes["b"], a, edge} {
			_, err := n.UpdateRoom(c.t.Context(), call, string(n.id))
			require.NoError(c.t, err)
			metadata, took := edge.admit(mesh.Identity(fmt.Sprint("guest", i)))
			require.EqualValues(c.t, n.id, metadata)
			require.Zero(c.t, took)
		}
	})
}

func TestSilentOwnerDelaysOnlyTheFirstJoins(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		_, err := c.nodes["a"].Create(c.t.Context(), mesh.Room{Name: call, Metadata: "saved"})
		require.NoError(c.t, err)
		c.allSeemAlive.Store(true)
		c.kill("a")
		b := c.nodes["b"]
		metadata, took := b.admit("bob")
		require.Equal(c.t, "saved", metadata)
		require.InDelta(c.t, b.seatTimeoutFor("a"), took, float64(b.cfg.Tick))
		_, took = b.admit("bert")
		require.Zero(c.t, took)

		c.allSeemAlive.Store(false)
		_, took = c.nodes["c"].admit("carol")
		require.Zero(c.t, took, "the owner is known to have failed")
	})
}

func TestSilentEdgeDelaysAChangeOfMetadataBriefly(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		a := c.nodes["a"]
		a.join("alice")
		c.pass(time.Second)
		c.nodes["c"].join("carol")
		c.pass(time.Second)
		c.allSeemAlive.Store(true)
		c.kill("c")
		began := time.Now()
		_, err := c.nodes["b"].UpdateRoom(c.t.Context(), call, "new")
		require.NoError(c.t, err)
		require.InDelta(c.t, a.seatTimeoutFor("c"), time.Since(began), float64(findInterval))
	})
}

// A node without the entry takes the room for a new one, and asks nobody.
func TestEntryOfANewRoomHasTimeToSpread(t *testing.T) {
	withCluster(t, []mesh.NodeID{"a", "b", "c", "d", "e", "f"}, func(c *testMesh) {
		c.Delay(100 * time.Millisecond)
		began := time.Now()
		_, err := c.nodes["a"].Create(c.t.Context(), mesh.Room{Name: call, Metadata: "first"})
		require.NoError(c.t, err)
		require.Greater(c.t, time.Since(began), 200*time.Millisecond)

		began = time.Now()
		_, err = c.nodes["a"].UpdateRoom(c.t.Context(), call, "second")
		require.NoError(c.t, err)
		require.Less(c.t, time.Since(began), 100*time.Millisecond, "a later change waits only for the table")
	})
}

func TestNodesOfASmallMeshConfirmANewRoom(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		late := c.nodes["c"]
		late.lag()
		time.AfterFunc(1500*time.Millisecond, func() {
			c.mu.Lock()
			late.lags = false
			c.mu.Unlock()
			c.publish()
		})
		_, err := c.nodes["a"].Create(c.t.Context(), mesh.Room{Name: call, Metadata: "first"})
		require.NoError(c.t, err)
		metadata, _ := late.admit("carol")
		require.Equal(c.t, "first", metadata)
	})
}
