package directory

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

var wanted = mesh.Room{
	Name: call, Metadata: "for three", MaxParticipants: 3, EmptyTimeout: 10 * time.Minute, DepartureTimeout: time.Minute,
	MinPlayoutDelay: time.Second, MaxPlayoutDelay: 2 * time.Second, SyncStreams: true,
}

func (n *node) figures(t *testing.T) RoomFigures {
	t.Helper()
	f := n.Figures(context.Background(), []mesh.RoomName{call})
	require.Len(t, f, 1)
	return f[0]
}

func sameSettings(t *testing.T, want, got mesh.Room) {
	t.Helper()
	want.AskedMetadata, want.LimitedAt = got.AskedMetadata, got.LimitedAt
	require.Equal(t, settingsOf(want), settingsOf(got))
}

// The settings of an empty room, which only its owner knows, are saved for the next owner.
func TestSettingsOutliveTheOwner(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		m, err := c.nodes["a"].Create(context.Background(), wanted)
		require.NoError(t, err)
		sameSettings(t, wanted, m)
		c.kill("a")
		for _, id := range []mesh.NodeID{"b", "c"} {
			sameSettings(t, wanted, c.nodes[id].figures(t).Room)
			require.True(t, c.nodes[id].figures(t).Unanswered)
		}
		a := c.start("a")
		c.pass(time.Second)
		sameSettings(t, wanted, a.figures(t).Room)
		require.Equal(t, m.ID, a.figures(t).Room.ID)
		require.False(t, a.figures(t).Unanswered)
		require.False(t, c.nodes["b"].figures(t).Unanswered)

		// Later changes are saved, too.
		_, err = c.nodes["b"].UpdateRoom(context.Background(), call, "for two")
		require.NoError(t, err)
		_, err = c.nodes["b"].Create(context.Background(), mesh.Room{Name: call, MaxParticipants: 2})
		require.NoError(t, err)
		later := wanted
		later.Metadata, later.MaxParticipants = "for two", 2
		c.pass(10 * time.Second)
		c.kill("a")

		// The next participant finds them before there is a new owner, and the new owner has them.
		b := c.nodes["b"]
		h, opened := b.Open(context.Background(), call, mesh.Room{Metadata: "mine"})
		sameSettings(t, later, opened)
		h.Put(b.participant("bob", 1))
		c.pass(10 * time.Second)
		require.Equal(t, []mesh.NodeID{"b"}, c.owners())
		sameSettings(t, later, b.meta)
	})
}

// The settings of the participant who opened the room apply on all nodes.
func TestCreateForOpenRoom(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		a := c.nodes["a"]
		a.join("alice") // provisional yet
		m, err := c.nodes["b"].Create(context.Background(), wanted)
		require.NoError(t, err)
		sameSettings(t, wanted, m)
		c.pass(time.Second)
		sameSettings(t, wanted, a.meta)
		require.Len(t, c.owners(), 1)
		settled := a.meta.Version // the owner may have taken over settings from a since it answered

		// A repeated request changes nothing, not even metadata that was updated since. Different settings are applied.
		_, err = a.UpdateRoom(context.Background(), call, "recording")
		require.NoError(t, err)
		again, err := c.nodes["c"].Create(context.Background(), wanted)
		require.NoError(t, err)
		require.Equal(t, "recording", again.Metadata)
		require.Equal(t, settled+1, again.Version)
		other, err := a.Create(context.Background(), mesh.Room{Name: call, Metadata: "other", EmptyTimeout: time.Hour})
		require.NoError(t, err)
		require.Equal(t, "other", other.Metadata)
		require.Equal(t, time.Hour, other.EmptyTimeout)
		require.EqualValues(t, 3, other.MaxParticipants)
	})
}

// A room that was deleted through any node is gone for all, even if the ownership table cannot forget it yet. A new limit holds everywhere at once.
func TestOwnerDecidesForAllNodes(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		ctx := context.Background()
		a, b := c.nodes["a"], c.nodes["b"]
		_, err := a.Create(ctx, mesh.Room{Name: call})
		require.NoError(t, err)
		a.join("alice")
		_, err = b.UpdateRoom(ctx, call, "a change that is saved")
		require.NoError(t, err)
		c.pass(200 * time.Millisecond)
		_, err = b.Create(ctx, mesh.Room{Name: call, MaxParticipants: 1})
		require.NoError(t, err)
		c.pass(200 * time.Millisecond)
		for _, id := range abc {
			require.EqualValues(t, 1, c.nodes[id].figures(t).Room.MaxParticipants)
			require.ErrorIs(t, c.nodes[id].MayJoin(ctx, call, Newcomer{Identity: "bob"}), ErrFull, id)
		}
		c.quorum(false, abc...)
		require.ErrorIs(t, b.EndRoom(ctx, call), ErrUnavailable)
		for _, id := range abc {
			require.Empty(t, c.nodes[id].Figures(ctx, []mesh.RoomName{call}), id)
		}
	})
}

// Every node returns the same figures for all rooms, in the requested order.
func TestFiguresAreTheSameEverywhere(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		ctx := context.Background()
		var names []mesh.RoomName
		for i, id := range []mesh.NodeID{"a", "b", "c", "a"} {
			m := wanted
			m.Name = mesh.RoomName(fmt.Sprint("room ", i))
			_, err := c.nodes[id].Create(ctx, m)
			require.NoError(t, err)
			names = append(names, m.Name)
		}
		b := c.nodes["b"]
		h, _ := b.Open(ctx, "room 0", mesh.Room{})
		for i, p := range []mesh.Participant{b.participant("bob", 1), b.recorder("recorder"), b.participant("spy", 1)} {
			p.Publisher = i == 0
			p.Permission.Hidden = i > 0
			h.Put(p)
		}
		c.pass(time.Second)
		want := c.nodes["a"].Figures(ctx, names)
		require.Len(t, want, 4)
		require.EqualValues(t, 1, want[0].Participants)
		require.EqualValues(t, 1, want[0].Publishers)
		for _, n := range c.nodes {
			got := n.Figures(ctx, append(names, "nowhere", "room 1"))
			require.Len(t, got, 4)
			for i := range got {
				require.Equal(t, names[i], got[i].Room.Name)
				got[i].Room.CreatedAt, want[i].Room.CreatedAt = time.Time{}, time.Time{} // with and without a monotonic reading
			}
			require.Equal(t, want, got, "node %s", n.id)
		}
	})
}

// An empty room does not use processor time for ticks until it may end.
func TestAnEmptyRoomSleeps(t *testing.T) {
	withCluster(t, []mesh.NodeID{"a"}, func(c *testMesh) {
		a := c.nodes["a"]
		_, err := a.Create(context.Background(), mesh.Room{Name: call, EmptyTimeout: time.Hour})
		require.NoError(t, err)
		c.pass(time.Second)
		r := a.find(call)
		pause := func() time.Duration {
			got := make(chan time.Duration)
			r.post(context.Background(), func() { got <- r.pause(time.Now()) })
			return <-got
		}
		require.Equal(t, idleCheckInterval, pause())
		h := a.join("alice")
		c.pass(time.Second)
		require.Equal(t, a.cfg.Tick, pause())
		h.Close()
		c.pass(10 * time.Second)
		require.Less(t, pause(), a.cfg.DepartureTimeout)
		c.pass(a.cfg.DepartureTimeout)
		require.Empty(t, c.table)
	})
}

// An empty room survives the loss of its owner: requests reach it immediately, and it ends after its timeout.
func TestEmptyRoomsOutliveTheirOwner(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		ctx, b := context.Background(), c.nodes["b"]
		for i := range 50 {
			m := wanted
			m.Name = mesh.RoomName(fmt.Sprint("room ", i))
			_, err := c.nodes["a"].Create(ctx, m)
			require.NoError(t, err)
		}
		c.kill("a")
		c.pass(5 * time.Second)
		m, err := b.UpdateRoom(ctx, "room 0", "new")
		require.NoError(t, err)
		require.Equal(t, "new", m.Metadata)
		require.EqualValues(t, 3, m.MaxParticipants)
		_, err = b.Create(ctx, mesh.Room{Name: "room 1"})
		require.NoError(t, err)
		require.NoError(t, b.EndRoom(ctx, "room 2"))
		c.pass(time.Second)
		require.Equal(t, 49, len(c.table))

		c.pass(orphanTimeout + 3*orphanCheckInterval)
		owned := map[mesh.NodeID]int{}
		for _, o := range c.table {
			owned[o.Node]++
		}
		require.Zero(t, owned["a"])
		require.Greater(t, owned["b"], 10)
		require.Greater(t, owned["c"], 10)
		c.pass(wanted.EmptyTimeout + time.Minute)
		require.Empty(t, c.table)
	})
}

// A join in progress may be that of an agent, for which the room waits as long as an empty one.
func TestOnlyPeopleMakeARoomVisited(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		a := c.nodes["a"]
		h, _ := a.Open(c.t.Context(), call, mesh.Room{})
		c.pass(time.Millisecond)
		for _, kind := range []string{"agent", ""} {
			p := a.participant("p"+kind, 1)
			p.Kind = kind
			h.Put(p)
			c.pass(2 * time.Second)
			entry, _ := a.Lookup(call)
			require.Equal(t, kind == "", wasVisited(entry))
		}
	})
}

// An owner restarts, and gets its first table from a voter that lags. Whatever happens before it has caught up, committed settings stay.
func TestRestartedOwnerKeepsSettingsThatItsFirstTableLacks(t *testing.T) {
	for name, meanwhile := range map[string]func(*node){
		"nothing": func(*node) {},
		"a join":  func(n *node) { n.join("alice") },
		"a write": func(n *node) {
			go func() { _, _ = n.Create(n.c.t.Context(), mesh.Room{Name: call, SyncStreams: true}) }()
		},
		"the former timeout": func(n *node) { n.c.pass(2 * time.Minute) },
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, abc, func(c *testMesh) {
				a := c.nodes["a"]
				_, err := a.Create(c.t.Context(), mesh.Room{Name: call, Metadata: "old", EmptyTimeout: time.Minute})
				require.NoError(c.t, err)
				old, _ := a.Lookup(call)
				_, err = a.Create(c.t.Context(), mesh.Room{Name: call, Metadata: "new", EmptyTimeout: time.Hour})
				require.NoError(c.t, err)
				c.kill("a")

				a = c.add("a")
				a.view[call], a.lags, a.behind = old, true, true
				a.start().adopt(call)
				meanwhile(a)
				c.pass(time.Second)
				c.mu.Lock()
				a.lags = false
				c.mu.Unlock()
				c.publish()
				c.pass(time.Second)

				entry, _ := a.Lookup(call)
				require.Equal(c.t, "new", withEntry(mesh.Room{}, entry).Metadata)
				require.Equal(c.t, "new", a.figures(t).Room.Metadata)
				require.Equal(c.t, name == "a write", a.figures(t).Room.SyncStreams)
			})
		})
	}
}
