package directory

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// enter joins like a node does: open the room, ask for a seat, report the participant. It returns nil if there is no seat.
func (n *node) enter(t *testing.T, id string) *Handle {
	t.Helper()
	p := n.participant(id, 1)
	h, _ := n.Open(context.Background(), call, mesh.Room{})
	if err := h.Admit(context.Background(), Newcomer{Identity: p.Identity}); err != nil {
		require.ErrorIs(t, err, ErrFull)
		require.ErrorIs(t, n.MayJoin(context.Background(), call, Newcomer{Identity: p.Identity}), ErrFull)
		h.Close()
		return nil
	}
	h.Put(p)
	return h
}

func (n *node) recorder(id string) mesh.Participant {
	p := n.participant(id, 1)
	p.Kind, p.Permission.Hidden, p.Permission.Recorder = "egress", true, true
	return p
}

func TestOwnerAssignsSeats(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		a, b, cc := c.nodes["a"], c.nodes["b"], c.nodes["c"]
		_, err := a.Create(context.Background(), mesh.Room{Name: call, MaxParticipants: 2})
		require.NoError(t, err)
		// Three people join at the same time on three nodes, each without the records of the others.
		came := make(chan bool, 3)
		for _, n := range []*node{a, b, cc} {
			go func() { came <- n.enter(t, "guest-"+string(n.id)) != nil }()
		}
		in := 0
		for range 3 {
			if <-came {
				in++
			}
		}
		require.Equal(t, 2, in)
		c.pass(time.Second)
		require.Len(t, c.nodes["a"].commands, 0, "no participant is admitted and then evicted")
		all, err := b.Directory.Participants(context.Background(), call)
		require.NoError(t, err)
		require.Len(t, all, 2)

		// A participant may join again on any node without a second seat.
		back := string(all[0].Identity)
		for _, n := range []*node{a, b, cc} {
			require.NotNil(t, n.enter(t, back+"."+string(n.id)))
			c.pass(time.Second)
			require.Nil(t, n.enter(t, "stranger"))
		}
		// A reserved seat becomes free if its participant never joins.
		require.NoError(t, a.EndRoom(context.Background(), call))
		c.pass(time.Second)
		_, err = a.Create(context.Background(), mesh.Room{Name: call, MaxParticipants: 1})
		require.NoError(t, err)
		h, _ := b.Open(context.Background(), call, mesh.Room{})
		require.NoError(t, h.Admit(context.Background(), Newcomer{Identity: "ghost"}))
		require.Nil(t, cc.enter(t, "dora"))
		c.pass(2 * seatReservation)
		require.NotNil(t, cc.enter(t, "dora"))
	})
}

// Nodes that do not reach the owner admit people by the participants they know. If the room then exceeds its limit, the participant who joined last
// is evicted.
func TestLastJoinBeyondLimitIsEvicted(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		a, b, cc := c.nodes["a"], c.nodes["b"], c.nodes["c"]
		_, err := a.Create(context.Background(), mesh.Room{Name: call, MaxParticipants: 2})
		require.NoError(t, err)
		require.NotNil(t, a.enter(t, "alice"))
		c.pass(time.Second)
		c.partition([]mesh.NodeID{"b"}, []mesh.NodeID{"a", "c"})
		c.pass(time.Second)
		require.NotNil(t, b.enter(t, "bob"), "a join does not wait for an unreachable owner")
		c.pass(time.Second)
		require.NotNil(t, b.enter(t, "bert"))
		require.Nil(t, b.enter(t, "benny"), "this node has records of two participants")
		c.pass(time.Second)
		require.NotNil(t, cc.enter(t, "carol"))
		c.pass(5 * time.Second)
		c.heal()
		c.pass(10 * time.Second)
		require.Len(t, c.owners(), 1)
		all, err := a.Directory.Participants(context.Background(), call)
		require.NoError(t, err)
		require.Equal(t, []mesh.Identity{"alice", "bob"}, []mesh.Identity{all[0].Identity, all[1].Identity})
		require.Len(t, all, 2)
		for _, n := range []*node{b, cc} { // repeated until its node confirms
			require.NotEmpty(t, n.commands)
			for _, command := range n.commands {
				require.Equal(t, Evict{Reason: ReasonRoomFull}, command)
			}
		}
		require.Empty(t, a.commands)
	})
}

// Participants stay when the limit is lowered, also under a new owner.
func TestLowerLimitEvictsNobody(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		a, b := c.nodes["a"], c.nodes["b"]
		a.join("alice")
		c.pass(time.Second)
		b.join("bob")
		b.join("bert")
		c.pass(time.Second)
		m, err := c.nodes["c"].Create(context.Background(), mesh.Room{Name: call, MaxParticipants: 1})
		require.NoError(t, err)
		require.EqualValues(t, 1, m.MaxParticipants)
		c.pass(time.Second)
		require.Nil(t, b.enter(t, "carol"))
		c.kill("a")
		c.pass(10 * time.Second)
		require.Equal(t, []mesh.NodeID{"b"}, c.owners())
		require.Empty(t, b.commands)
		require.Nil(t, c.nodes["c"].enter(t, "carol"))
	})
}

// As with LiveKit, recorders and agents count neither for the limit nor for whether the room is empty.
func TestHelpersTakeNoSeatAndKeepNoRoomOpen(t *testing.T) {
	for _, at := range []mesh.NodeID{"a", "b"} {
		withCluster(t, abc, func(c *testMesh) {
			a, b := c.nodes["a"], c.nodes["b"]
			_, err := a.Create(context.Background(), mesh.Room{Name: call, MaxParticipants: 1, DepartureTimeout: 10 * time.Second})
			require.NoError(t, err)
			h, _ := c.nodes[at].Open(context.Background(), call, mesh.Room{})
			require.NoError(t, h.Admit(context.Background(), Newcomer{Identity: "recorder", Helper: true}))
			h.Put(c.nodes[at].recorder("recorder"))
			c.pass(time.Second)
			guest := b.enter(t, "guest")
			require.NotNil(t, guest)
			c.pass(time.Second)
			require.Nil(t, a.enter(t, "another"))
			require.NoError(t, a.MayJoin(context.Background(), call, Newcomer{Identity: "agent", Helper: true}))
			f := a.Figures(context.Background(), []mesh.RoomName{call})
			require.EqualValues(t, 1, f[0].Participants)

			guest.Remove("guest", 1)
			if at != "b" {
				guest.Close()
			}
			c.pass(8 * time.Second)
			require.NotEmpty(t, c.table)
			c.pass(15 * time.Second)
			require.Empty(t, c.table, "the recorder at %s keeps the room open", at)
			require.Equal(t, []int32{ReasonRoomClosed}, c.nodes[at].ended)
			require.Empty(t, a.Rooms())
			require.ErrorIs(t, h.Admit(context.Background(), Newcomer{Identity: "late"}), ErrEnded)
		})
	}
}

// Two people open a room for one at the same time, on two nodes without a known owner. The first one stays.
func TestRoomWithOneSeatOpenedTwice(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		ctx := context.Background()
		for i, id := range []mesh.NodeID{"b", "c"} {
			n := c.nodes[id]
			p := n.participant("guest-"+string(id), 1)
			p.JoinedAt = p.JoinedAt.Add(time.Duration(i) * time.Millisecond)
			h, _ := n.Open(ctx, call, mesh.Room{MaxParticipants: 1})
			require.NoError(t, h.Admit(ctx, Newcomer{Identity: p.Identity}))
			require.ErrorIs(t, h.Admit(ctx, Newcomer{Identity: "a second here"}), ErrFull)
			h.Put(p)
		}
		c.pass(time.Second)
		require.Empty(t, c.nodes["b"].commands)
		require.Contains(t, c.nodes["c"].commands, Evict{Reason: ReasonRoomFull})
	})
}

// After even a short visit the room ends by its departure timeout, not by the timeout for rooms that nobody joined.
func TestAShortVisitCounts(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		_, err := c.nodes["a"].Create(context.Background(), mesh.Room{Name: call, DepartureTimeout: 5 * time.Second})
		require.NoError(t, err)
		c.pass(time.Second)
		for _, id := range []mesh.NodeID{"a", "b"} {
			h := c.nodes[id].enter(t, "alice")
			c.pass(time.Millisecond)
			h.Remove("alice", 1)
			h.Close()
			c.pass(3 * time.Second)
		}
		c.pass(10 * time.Second)
		require.Empty(t, c.table)
	})
}
