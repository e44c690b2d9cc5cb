package directory

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/testnet"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/testneed"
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
			require.ErrorIs(t, err, ErrUnavailable)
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
	testneed.SlowWithRace(t)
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

func TestChangeOfMetadataWaitsForATableThatLags(t *testing.T) {
	for _, how := range []string{"update", "create", "create a new room"} {
		t.Run(how, func(t *testing.T) {
			withCluster(t, abc, func(c *testMesh) {
				c.Delay(40 * time.Millisecond)
				if how != "create a new room" {
					c.nodes["a"].admit("alice")
					c.pass(time.Second)
				}
				late := c.nodes["c"]
				late.lag()
				time.AfterFunc(1500*time.Millisecond, func() {
					c.mu.Lock()
					late.lags = false
					c.mu.Unlock()
					c.publish()
				})
				var err error
				if how == "update" {
					_, err = c.nodes["b"].UpdateRoom(c.t.Context(), call, "new")
				} else {
					_, err = c.nodes["b"].Create(c.t.Context(), mesh.Room{Name: call, Metadata: "new"})
				}
				require.NoError(c.t, err)
				metadata, took := late.admit("carol")
				require.Equal(c.t, "new", metadata)
				require.Zero(c.t, took, "a join works from what its node knows")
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
		require.LessOrEqual(c.t, time.Since(began), 2*a.seatTimeoutFor("c")+findInterval) // The owner asks it, and so does the node of the request.
	})
}

func TestMetadataHasTimeToCrossALargeMesh(t *testing.T) {
	withCluster(t, []mesh.NodeID{"a", "b", "c", "d", "e", "f"}, func(c *testMesh) {
		c.Delay(100 * time.Millisecond)
		c.nodes["f"].lag()
		began := time.Now()
		_, err := c.nodes["a"].Create(c.t.Context(), mesh.Room{Name: call, Metadata: "first"})
		require.NoError(c.t, err)
		require.Greater(c.t, time.Since(began), 200*time.Millisecond)
		require.Less(c.t, time.Since(began), time.Second, "it waits for no node outside the room")
	})
}
