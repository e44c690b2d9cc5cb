package directory

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// While one node at a time is cut off or killed, writes arrive at any node. After each fault a deleted room is gone everywhere, and an open one has
// the last acknowledged metadata, or that of a write without an answer.
func TestAcknowledgedWritesLast(t *testing.T) {
	testneed.WithoutRace(t)
	for seed := range uint64(30) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			withCluster(t, abc, func(c *testMesh) {
				random := rand.New(rand.NewPCG(seed, 0))
				for round := range 3 {
					c.writeDuringFault(random, fmt.Sprint("round", round))
				}
			})
		})
	}
}

func (c *testMesh) writeDuringFault(random *rand.Rand, name string) {
	t, ctx := c.t, c.t.Context()
	pick := func() *node { return c.nodes[abc[random.IntN(len(abc))]] }
	_, err := pick().Create(ctx, mesh.Room{Name: call, Metadata: name})
	require.NoError(t, err)
	for i := range random.IntN(3) {
		pick().join(fmt.Sprint(name, i))
	}
	c.pass(time.Second)
	victim, killed := pick(), random.IntN(3) == 0
	if killed {
		c.kill(victim.id)
	} else {
		c.partition([]mesh.NodeID{victim.id}, slices.DeleteFunc(slices.Clone(abc), func(id mesh.NodeID) bool { return id == victim.id }))
	}
	t.Log(name, "victim", victim.id, "killed", killed)
	last, unanswered := name, []string(nil) // last is empty after a deletion
	for i := range 4 {
		n, text, op := pick(), fmt.Sprint(name, "-", i), random.IntN(4)
		switch {
		case n.dead:
			continue
		case op == 0 && n != victim:
			text, err = "", n.EndRoom(ctx, call)
		case op == 1:
			_, err = n.Create(ctx, mesh.Room{Name: call, Metadata: text})
		default:
			_, err = n.UpdateRoom(ctx, call, text)
		}
		switch t.Log(n.id, op, text, err); {
		case n == victim:
			require.ErrorIs(t, err, ErrUnavailable)
			unanswered = append(unanswered, text)
		case err == nil:
			last, unanswered = text, nil
		default:
			require.ErrorIs(t, err, ErrNoRoom)
			require.Empty(t, last)
		}
	}
	if c.heal(); killed {
		c.start(victim.id)
	}
	c.pass(12 * time.Second)
	for _, n := range c.nodes {
		rooms := n.Figures(ctx, []mesh.RoomName{call})
		if last == "" {
			require.Empty(t, rooms, n.id)
			continue
		}
		require.Len(t, rooms, 1, n.id)
		require.Contains(t, append(unanswered, last), rooms[0].Room.Metadata, n.id)
		require.Equal(t, rooms[0].Room.Metadata, n.joinsWith(), n.id)
	}
}

func TestJoinRightAfterADeletionGetsANewRoom(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		a, late := c.nodes["a"], c.nodes["c"]
		old, err := a.Create(c.t.Context(), mesh.Room{Name: call, Metadata: "old"})
		require.NoError(t, err)
		late.lag()
		require.NoError(t, a.EndRoom(c.t.Context(), call))
		h := late.join("carol")
		c.pass(200 * time.Millisecond)
		c.mu.Lock()
		late.lags = false
		c.mu.Unlock()
		c.publish()
		c.pass(time.Second)
		room, _ := h.Snapshot()
		require.False(t, h.Ended())
		require.NotContains(t, []mesh.RoomID{"", old.ID}, room.ID)
		require.Empty(t, room.Metadata)
	})
}

func TestModerationNeedsNeitherOwnerNorQuorum(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		edge, outsider := c.nodes["b"], c.nodes["c"]
		c.nodes["a"].join("alice")
		c.pass(time.Second)
		h := edge.join("bob")
		c.pass(time.Second)
		c.quorum(false, abc...)
		c.kill("a")
		require.NoError(t, outsider.Moderate(c.t.Context(), call, "bob", Evict{Reason: ReasonRemoved}))
		require.ErrorIs(t, outsider.EndRoom(c.t.Context(), call), ErrUnavailable)
		c.pass(0)
		require.Equal(t, []Command{Evict{Reason: ReasonRemoved}}, edge.commands)
		require.True(t, h.Ended())
	})
}

func TestRemovalIsAcknowledgedByTheParticipantsNode(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		c.nodes["a"].join("alice")
		c.pass(time.Second)
		c.nodes["b"].join("bob")
		c.pass(time.Second)
		c.block("a", "b")
		require.Error(t, c.nodes["a"].Moderate(c.t.Context(), call, "bob", Evict{Reason: ReasonRemoved}))
	})
}

func TestMetadataThatAFullTableDropsIsNotAcknowledged(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		c.nodes["a"].join("alice")
		c.pass(time.Second)
		c.fullTable.Store(true)
		_, err := c.nodes["b"].UpdateRoom(c.t.Context(), call, strings.Repeat("x", 4096))
		require.ErrorIs(t, err, ErrUnavailable)
		require.ErrorContains(t, err, "used up")
	})
}

// The owner has only the answer to its claim. When its table catches up, the entry has come and gone, so no change is reported.
func TestOwnerNoticesADeletionThatItsTableSkipped(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		owner := c.nodes["a"]
		owner.lag()
		room, err := owner.Create(c.t.Context(), mesh.Room{Name: call, EmptyTimeout: time.Hour})
		require.NoError(c.t, err)
		c.pass(time.Second)
		require.Len(c.t, owner.Rooms(), 1)
		require.NoError(c.t, c.nodes["b"].commitEnd(c.t.Context(), room, true))
		c.pass(3 * recheckInterval)
		require.Empty(c.t, owner.Rooms())
	})
}
