package directory

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/directorypb"
	"github.com/meridian-sfu/meridian/sfu/directory/wire"
)

var abc = []mesh.NodeID{"a", "b", "c"}

func TestJoinOnTwoNodes(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		a, b := c.nodes["a"], c.nodes["b"]
		h, meta := a.Open(context.Background(), call, mesh.Room{Metadata: "hello"})
		require.Zero(t, meta.Epoch, "the join does not wait for the ownership table")
		require.Empty(t, meta.ID)
		h.Put(a.participant("alice", 1))
		c.pass(time.Second)
		require.NotEmpty(t, a.meta.ID)
		require.Equal(t, mesh.NodeID("a"), a.meta.Owner)

		hb, meta := b.Open(context.Background(), call, mesh.Room{Metadata: "too late"})
		require.Equal(t, a.meta.ID, meta.ID, "the record of an open room is available immediately")
		hb.Put(b.participant("bob", 1))
		c.pass(100 * time.Millisecond)
		a.sees("bob")
		b.sees("alice")
		require.Equal(t, "hello", b.meta.Metadata)

		// an edge that joins late gets all participants; changes reach all edges
		hc := c.nodes["c"].join("carol")
		c.pass(100 * time.Millisecond)
		c.nodes["c"].sees("alice", "bob")
		a.sees("bob", "carol")
		b.sees("alice", "carol")
		muted := b.participant("bob", 2)
		muted.Sources[0].Muted = true
		hb.Put(muted)
		synctest.Wait()
		require.True(t, a.roster["bob"].Sources[0].Muted)
		require.True(t, c.nodes["c"].roster["bob"].Sources[0].Muted)

		hc.Remove("carol", 1)
		synctest.Wait()
		a.sees("bob")
		b.sees("alice")
		_, others := hb.Snapshot()
		require.Len(t, others, 1)
	})
}

func TestProvisionalRoomsMerge(t *testing.T) {
	withCluster(t, []mesh.NodeID{"a", "b"}, func(c *testMesh) {
		a, b := c.nodes["a"], c.nodes["b"]
		c.partition([]mesh.NodeID{"a"}, []mesh.NodeID{"b"})
		c.quorum(false, "a", "b")
		a.join("alice")
		b.join("bob")
		c.pass(10 * time.Second)
		a.sees()
		b.sees()
		require.Empty(t, c.owners())
		c.heal()
		c.pass(10 * time.Second)
		require.Len(t, c.owners(), 1)
		a.sees("bob")
		b.sees("alice")
		require.Equal(t, a.meta.ID, b.meta.ID)
	})
}

// The last join of an identity stays, as with LiveKit.
func TestDuplicateIdentityEvictsTheEarlierJoin(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		a, b := c.nodes["a"], c.nodes["b"]
		a.join("alice")
		c.pass(time.Second)
		hb := b.join("bob.1")
		c.pass(time.Second)
		c.nodes["c"].join("bob.2")
		c.pass(time.Second)
		require.Equal(t, []Command{Evict{Reason: ReasonDuplicateIdentity}}, b.commands)
		require.Empty(t, c.nodes["c"].commands)
		a.sees("bob.2")
		c.nodes["c"].sees("alice")
		hb.Remove("bob.1", ReasonDuplicateIdentity)
		c.pass(time.Second)
		a.sees("bob.2")

		// the owner's own participant is evicted like any other
		b.join("alice.9")
		c.pass(time.Second)
		require.Equal(t, []Command{Evict{Reason: ReasonDuplicateIdentity}}, a.commands)
		c.nodes["c"].sees("alice.9")
	})
}

func TestRoomEndsAfterDeparture(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		a, b := c.nodes["a"], c.nodes["b"]
		ha := a.join("alice")
		c.pass(time.Second)
		hb := b.join("bob")
		c.pass(time.Second)
		ha.Close()
		hb.Remove("bob", 1)
		c.pass(time.Minute)
		require.NotEmpty(t, c.table, "b has a handle, so a join is in progress")
		require.Empty(t, a.ended)
		hb.Put(b.participant("bob.2", 1))
		c.pass(time.Second)
		hb.Close()
		c.pass(15 * time.Second)
		require.NotEmpty(t, c.table, "the departure timeout has not expired")
		c.pass(10 * time.Second)
		require.Empty(t, c.table)
		require.Equal(t, []int32{ReasonRoomClosed}, a.ended)
		require.Empty(t, a.Rooms())
		require.Empty(t, b.Rooms())
		// the new room has a new ID
		old := b.meta.ID
		b.join("bob.3")
		c.pass(time.Second)
		require.NotEqual(t, old, b.meta.ID)
		require.Equal(t, []mesh.NodeID{"b"}, c.owners())
	})
}

func TestRoomDoesNotEndWithoutConfirmation(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		a, b := c.nodes["a"], c.nodes["b"]
		ha := a.join("alice")
		c.pass(time.Second)
		b.join("bob")
		c.pass(time.Second)
		ha.Close()
		c.pass(time.Minute)
		require.NotEmpty(t, c.table)
		require.Equal(t, []mesh.NodeID{"a"}, c.owners(), "the owner stays without participants")
		b.sees()
		a.sees("bob")
	})
}

// A created room stays open although it has no participants when its goroutine starts.
func TestCreateMany(t *testing.T) {
	withCluster(t, []mesh.NodeID{"a"}, func(c *testMesh) {
		for i := range 500 {
			_, err := c.nodes["a"].Create(context.Background(), mesh.Room{Name: mesh.RoomName(fmt.Sprint("call ", i))})
			require.NoError(t, err)
		}
	})
}

func TestCreatedRoomEndsAfterEmptyTimeout(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		a, b := c.nodes["a"], c.nodes["b"]
		m, err := a.Create(context.Background(), mesh.Room{Name: call, Metadata: "m", EmptyTimeout: 30 * time.Second})
		require.NoError(t, err)
		require.NotEmpty(t, m.ID)
		again, err := b.Create(context.Background(), mesh.Room{Name: call})
		require.NoError(t, err)
		require.Equal(t, m.ID, again.ID)
		require.Equal(t, "m", again.Metadata)
		c.pass(25 * time.Second)
		require.NotEmpty(t, c.table)
		c.pass(10 * time.Second)
		require.Empty(t, c.table)
		require.Equal(t, []int32{ReasonRoomClosed}, a.ended)
		c.quorum(false, "a")
		_, err = a.Create(context.Background(), mesh.Room{Name: call})
		require.ErrorIs(t, err, ErrUnavailable)
		_, err = a.Create(context.Background(), mesh.Room{})
		require.ErrorIs(t, err, ErrInvalid)
	})
}

func TestEmptyRoomEndsWhileItIsPolled(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		a := c.nodes["a"]
		_, err := a.Create(context.Background(), mesh.Room{Name: call, EmptyTimeout: 5 * time.Second})
		require.NoError(t, err)
		c.pass(2 * time.Second)
		for range 100 {
			_, _ = a.Directory.Participants(context.Background(), call) // fails once the room has ended
			c.pass(100 * time.Millisecond)
		}
		require.Empty(t, c.table)
	})
}

func TestModeration(t *testing.T) {
	ctx := context.Background()
	withCluster(t, abc, func(c *testMesh) {
		a, b, cc := c.nodes["a"], c.nodes["b"], c.nodes["c"]
		require.ErrorIs(t, cc.Moderate(ctx, call, "bob", Evict{}), ErrNoRoom)
		a.join("alice")
		c.pass(time.Second)
		b.join("bob")
		c.pass(time.Second)
		// c is not in the room: it asks the owner, which forwards the command to the edge
		name := "Bob"
		orders := []Command{
			Evict{Reason: ReasonRemoved},
			Mute{Source: "TR_bob", Muted: true},
			Subscribe{Sources: []mesh.SourceID{"x"}, Want: true},
			Change{Name: &name, Attributes: map[string]string{"k": "v"}, Permission: &mesh.Permission{CanPublish: true}},
		}
		for _, o := range orders {
			require.NoError(t, cc.Moderate(ctx, call, "bob", o))
		}
		synctest.Wait()
		require.Equal(t, orders, b.commands)
		require.ErrorIs(t, cc.Moderate(ctx, call, "nobody", Evict{}), ErrNoParticipant)
		require.NoError(t, b.Moderate(ctx, call, "alice", Evict{Reason: 4}))
		synctest.Wait()
		require.Equal(t, []Command{Evict{Reason: 4}}, a.commands)

		m, err := cc.UpdateRoom(ctx, call, "new")
		require.NoError(t, err)
		require.Equal(t, "new", m.Metadata)
		synctest.Wait()
		require.Equal(t, "new", a.meta.Metadata)
		require.Equal(t, "new", b.meta.Metadata)
		all, err := cc.Directory.Participants(ctx, call)
		require.NoError(t, err)
		require.Len(t, all, 2)
		require.NoError(t, cc.SendData(ctx, call, mesh.DataMessage{Payload: []byte("hi"), Reliable: true}))
		synctest.Wait()
		require.Len(t, a.data, 1)
		require.Len(t, b.data, 1)

		require.NoError(t, cc.EndRoom(ctx, call))
		c.pass(time.Second)
		require.Equal(t, []int32{ReasonRoomDeleted}, a.ended)
		require.Equal(t, []int32{ReasonRoomDeleted}, b.ended)
		require.Empty(t, c.table)
		require.Empty(t, a.Rooms())
		require.Empty(t, b.Rooms())
	})
}

func TestDataReachesItsDestinationsInOrder(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		a, b, cc := c.nodes["a"], c.nodes["b"], c.nodes["c"]
		a.join("alice")
		c.pass(time.Second)
		hb := b.join("bob")
		cc.join("carol")
		c.pass(time.Second)
		for i := range 500 {
			hb.Data(mesh.DataMessage{Sender: "bob", Reliable: true, Payload: fmt.Append(nil, i)})
		}
		hb.Data(mesh.DataMessage{Sender: "bob", Destinations: []mesh.Identity{"carol"}, Payload: []byte("lossy")})
		c.pass(time.Second)
		for _, n := range []*node{a, cc} {
			next, lossy := 0, 0
			for _, m := range n.data {
				if !m.Reliable {
					lossy++
					continue
				}
				require.Equal(t, fmt.Sprint(next), string(m.Payload))
				next++
			}
			require.Equal(t, 500, next)
			require.Equal(t, n == cc, lossy == 1)
		}
		require.Empty(t, b.data)
	})
}

// Lossy data goes directly to the nodes that need it.
func TestVoicesAndDataTracks(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		a, b, cc := c.nodes["a"], c.nodes["b"], c.nodes["c"]
		a.join("alice")
		c.pass(time.Second)
		hb := b.join("bob")
		cc.join("carol")
		c.pass(time.Second)
		hb.Voices([]mesh.Voice{{Source: "TR_1", Loudness: 90}, {Source: "TR_2", Loudness: 7}})
		hb.TrackData("DTR_1", []byte("point"), map[mesh.NodeID]bool{"c": true, "x": true})
		synctest.Wait()
		require.Equal(t, []string{"b TR_1 90", "b TR_2 7"}, a.passed)
		require.Equal(t, []string{"b TR_1 90", "b TR_2 7", "b DTR_1 point"}, cc.passed)
		require.Empty(t, b.passed)
	})
}

func TestQuickRejoinIsCheap(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		a, b := c.nodes["a"], c.nodes["b"]
		a.join("alice")
		c.pass(time.Second)
		hb := b.join("bob")
		c.pass(time.Second)
		hb.Close()
		hb.Close()
		c.pass(time.Second)
		a.sees()
		h, _ := b.Open(context.Background(), call, mesh.Room{})
		_, others := h.Snapshot()
		require.Len(t, others, 1, "still attached")
		h.Close()
		c.pass(10 * time.Second)
		require.Empty(t, b.Rooms())
		c.pass(time.Second)
		edges := make(chan int, 1)
		r := a.find(call)
		r.post(c.t.Context(), func() { edges <- len(r.edges) })
		require.Zero(t, <-edges)
	})
}

// A snapshot larger than a frame arrives in parts. Participants that it does not contain are removed only after the last part.
func TestLargeSnapshotIsSplit(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		a, b := c.nodes["a"], c.nodes["b"]
		ha, _ := a.Open(context.Background(), call, mesh.Room{})
		var ids []mesh.ParticipantID
		for i := range 40 {
			p := a.participant(fmt.Sprintf("big%d", i), 1)
			p.Metadata = strings.Repeat("x", 200<<10)
			ha.Put(p)
			ids = append(ids, p.ID)
		}
		c.pass(time.Second)
		b.join("bob")
		c.pass(time.Second)
		b.sees(ids...)
		c.sever("a", "b")
		ha.Remove(ids[7], 1)
		c.heal()
		c.pass(2 * time.Second)
		b.sees(slices.Delete(slices.Clone(ids), 7, 8)...)
		require.Equal(t, 1, b.gone)
		a.sees("bob")
	})
}

// The queue to a peer that does not read is limited. When the peer reads again, it gets the current state.
func TestQueueToSlowPeerIsBounded(t *testing.T) {
	withCluster(t, []mesh.NodeID{"a", "b"}, func(c *testMesh) {
		c.Delay(fastPath)
		a, b := c.nodes["a"], c.nodes["b"]
		ha := a.join("alice")
		c.pass(time.Second)
		b.join("bob")
		c.pass(time.Second)
		c.sever("a", "b")
		for range 100 {
			ha.Data(mesh.DataMessage{Sender: "alice", Reliable: true, Payload: make([]byte, 1<<20)})
		}
		require.LessOrEqual(t, ha.DataBehind("b"), DefaultConfig().QueueBytes)
		ha.Put(a.participant("ann", 1))
		c.heal()
		c.pass(5 * time.Second)
		b.sees("alice", "ann")
		require.Zero(t, b.gone)
	})
}

// The wire format keeps every field of a command. A new field fails the test until it is set here.
func TestCommandsKeepEveryField(t *testing.T) {
	name, metadata := "Alice", "m"
	for _, c := range []Command{
		Evict{Reason: 4},
		Mute{Source: "s", Muted: true},
		Subscribe{Sources: []mesh.SourceID{"s", "t"}, Want: true},
		Change{Name: &name, Metadata: &metadata, Attributes: map[string]string{"seat": "3"}, Permission: &mesh.Permission{CanPublish: true}},
	} {
		for i := range reflect.TypeOf(c).NumField() {
			require.False(t, reflect.ValueOf(c).Field(i).IsZero(), "%T: %s", c, reflect.TypeOf(c).Field(i).Name)
		}
		require.Equal(t, c, throughWire(t, c))
	}
	require.Equal(t, Change{}, throughWire(t, Change{}))
}

func throughWire(t *testing.T, c Command) Command {
	t.Helper()
	b, err := proto.Marshal(commandToWire(c))
	require.NoError(t, err)
	var w pb.Order
	require.NoError(t, proto.Unmarshal(b, &w))
	return commandFromWire(&w)
}

// FuzzCommand: any command that passes the check is decoded or ignored.
func FuzzCommand(f *testing.F) {
	for _, c := range []Command{Evict{Reason: 4}, Mute{Source: "s"}, Change{}, Subscribe{Want: true}} {
		b, err := proto.Marshal(commandToWire(c))
		require.NoError(f, err)
		f.Add(b)
	}
	f.Fuzz(func(_ *testing.T, b []byte) {
		var order pb.Order
		if proto.Unmarshal(b, &order) != nil {
			return
		}
		frame := &pb.Frame{Version: wire.Version, Room: "r", Body: &pb.Frame_Command{Command: &pb.Command{Participant: "p", Order: &order}}}
		if wire.Check(frame, "a") == nil {
			_ = commandFromWire(&order)
		}
	})
}
