package directory

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/directorypb"
	"github.com/meridian-sfu/meridian/sfu/directory/wire"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// After the loss of the owner there is a new one within 3 s, which knows all remaining participants and no others.
func TestOwnerKilled(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		a, b, cc := c.nodes["a"], c.nodes["b"], c.nodes["c"]
		a.join("alice")
		c.pass(time.Second)
		hb := b.join("bob")
		cc.join("carol")
		c.pass(time.Second)
		id := b.meta.ID
		_, err := b.UpdateRoom(context.Background(), call, "set before")
		require.NoError(t, err)
		c.pass(100 * time.Millisecond) // the owner answers before the edges have the change
		c.kill("a")
		c.pass(3 * time.Second)
		owners := c.owners()
		require.Len(t, owners, 1)
		require.Equal(t, owners[0], b.meta.Owner)
		require.Equal(t, owners[0], cc.meta.Owner)
		require.Equal(t, id, b.meta.ID, "the room keeps its ID")
		require.Equal(t, "set before", b.meta.Metadata)
		c.pass(5 * time.Second)
		b.sees("carol")
		cc.sees("bob")
		require.Equal(t, 1, b.gone, "only the participant of the failed node left")
		require.Equal(t, 1, cc.gone)
		hb.Put(b.participant("bob2", 1))
		c.pass(100 * time.Millisecond)
		cc.sees("bob", "bob2")
		require.NoError(t, cc.Moderate(context.Background(), call, "bob2", Mute{Source: "TR_bob2", Muted: true}))
		synctest.Wait()
		require.Equal(t, []Command{Mute{Source: "TR_bob2", Muted: true}}, b.commands)
	})
}

// Edges that know each other continue without an owner and without the ownership table.
func TestOwnerKilledWithoutQuorum(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		a, b, cc := c.nodes["a"], c.nodes["b"], c.nodes["c"]
		a.join("alice")
		c.pass(time.Second)
		hb := b.join("bob")
		cc.join("carol")
		c.pass(time.Second)
		c.quorum(false, "b", "c")
		c.kill("a")
		c.pass(20 * time.Second)
		hb.Put(b.participant("bob2", 1))
		hb.Remove("bob", 1)
		c.pass(time.Second)
		require.Contains(t, cc.roster, mesh.ParticipantID("bob2"))
		require.NotContains(t, cc.roster, mesh.ParticipantID("bob"))
		require.Contains(t, b.roster, mesh.ParticipantID("carol"))
		c.heal()
		c.pass(20 * time.Second)
		require.Len(t, c.owners(), 1)
		b.sees("carol")
		cc.sees("bob2")
	})
}

// People who open a room while the ownership table does not answer find each other.
func TestNewRoomWithoutQuorum(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		a, b, cc := c.nodes["a"], c.nodes["b"], c.nodes["c"]
		c.quorum(false, "a", "b", "c")
		ha := a.join("alice")
		c.pass(20 * time.Second)
		b.join("bob")
		c.pass(2 * time.Second)
		a.sees("bob")
		b.sees("alice")
		cc.sees()
		ha.Put(a.participant("alice", 2))
		ha.Put(a.participant("ann", 1))
		c.pass(100 * time.Millisecond)
		require.Equal(t, uint32(2), b.roster["alice"].Version)
		b.sees("alice", "ann")
		ha.Remove("ann", 1)
		cc.join("carol")
		c.pass(2 * time.Second)
		a.sees("bob", "carol")
		b.sees("alice", "carol")
		cc.sees("alice", "bob")
		require.Empty(t, c.owners())

		c.kill("b")
		c.pass(DefaultConfig().EdgeGrace + time.Second)
		a.sees("carol")
		cc.sees("alice")
		gone := a.gone + cc.gone
		c.heal()
		c.pass(20 * time.Second)
		require.Len(t, c.owners(), 1)
		a.sees("carol")
		cc.sees("alice")
		require.Equal(t, gone, a.gone+cc.gone, "no participant leaves when there is an owner again")
	})
}

// People who join after the owner has failed find the others while the ownership table does not answer.
func TestNewcomerWithoutOwnerAndQuorum(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		a, b, cc := c.nodes["a"], c.nodes["b"], c.nodes["c"]
		a.join("alice")
		c.pass(time.Second)
		b.join("bob")
		c.pass(time.Second)
		c.quorum(false, "b", "c")
		c.kill("a")
		c.pass(10 * time.Second)
		cc.join("carol")
		c.pass(3 * time.Second)
		b.sees("carol")
		cc.sees("bob")
		c.heal()
		c.pass(10 * time.Second)
		require.Len(t, c.owners(), 1)
		b.sees("carol")
		cc.sees("bob")
	})
}

func TestEdgeDeathDropsAfterGrace(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		a, b := c.nodes["a"], c.nodes["b"]
		a.join("alice")
		c.pass(time.Second)
		b.join("bob")
		c.nodes["c"].join("carol")
		c.pass(time.Second)
		c.kill("b")
		c.pass(DefaultConfig().EdgeGrace - 500*time.Millisecond)
		a.sees("bob", "carol")
		c.pass(time.Second)
		a.sees("carol")
		c.nodes["c"].sees("alice")
	})
}

func TestEdgeRestartRemovesItsParticipants(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		a := c.nodes["a"]
		a.join("alice")
		c.pass(time.Second)
		c.nodes["b"].join("bob")
		c.pass(time.Second)
		c.kill("b")
		b := c.start("b")
		c.pass(time.Second)
		a.sees()
		b.join("ben")
		c.pass(time.Second)
		a.sees("ben")
		b.sees("alice")
	})
}

func TestRestartedOwnerRecoversFromReports(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		h, _ := c.nodes["a"].Open(context.Background(), call, mesh.Room{Metadata: "kept", DepartureTimeout: time.Minute})
		h.Put(c.nodes["a"].participant("alice", 1))
		c.pass(time.Second)
		b, cc := c.nodes["b"], c.nodes["c"]
		b.join("bob")
		cc.join("carol")
		c.pass(time.Second)
		c.kill("a")
		c.start("a")
		c.pass(5 * time.Second)
		require.Len(t, c.owners(), 1)
		b.sees("carol")
		cc.sees("bob")
		require.Equal(t, "kept", b.meta.Metadata)
		require.Equal(t, time.Minute, b.meta.DepartureTimeout)
	})
}

// A node may return at the moment when the owner gives it up. Whenever it returns, the room is whole as soon as the streams are connected again.
func TestReturnWhileTheOwnerDropsTheEdge(t *testing.T) {
	testneed.SlowWithRace(t)
	for _, away := range []mesh.NodeID{"a", "b"} { // the owner, an edge
		for absence := 2 * time.Second; absence < 5*time.Second; absence += 100 * time.Millisecond {
			t.Run(fmt.Sprint(away, "/", absence), func(t *testing.T) {
				withCluster(t, abc, func(c *testMesh) {
					c.nodes["a"].join("alice")
					c.pass(time.Second)
					c.nodes["b"].join("bob")
					c.nodes["c"].join("carol")
					c.pass(time.Second)
					c.seemsDead.Store(away, true)
					c.partition([]mesh.NodeID{away}, slices.DeleteFunc(slices.Clone(abc), func(id mesh.NodeID) bool { return id == away }))
					c.pass(absence)
					c.heal()
					c.pass(700 * time.Millisecond)
					c.seemsDead.Clear()
					c.pass(DefaultConfig().Retry)
					for range 8 { // nobody is dropped later either
						c.nodes["a"].sees("bob", "carol")
						c.nodes["b"].sees("alice", "carol")
						c.nodes["c"].sees("alice", "bob")
						c.pass(time.Second)
					}
				})
			})
		}
	}
}

// Both sides of a partition continue. Afterwards there is one room with one owner, and no duplicate participants.
func TestPartitionAndHeal(t *testing.T) {
	withCluster(t, []mesh.NodeID{"a", "b", "c", "d"}, func(c *testMesh) {
		a, b, cc, d := c.nodes["a"], c.nodes["b"], c.nodes["c"], c.nodes["d"]
		a.join("alice")
		c.pass(time.Second)
		hb := b.join("bob")
		hc := cc.join("carol")
		d.join("dave")
		c.pass(time.Second)
		c.partition([]mesh.NodeID{"a", "b"}, []mesh.NodeID{"c", "d"})
		c.pass(10 * time.Second)
		a.sees("bob")
		b.sees("alice")
		cc.sees("dave")
		d.sees("carol")
		require.Len(t, c.owners(), 2, "the old owner has not noticed its replacement")
		hb.Put(b.participant("bea", 1))
		hc.Put(cc.participant("bob.2", 1)) // bob joined again on the other side
		c.pass(time.Second)
		a.sees("bob", "bea")
		d.sees("carol", "bob.2")
		c.heal()
		c.pass(10 * time.Second)
		require.Len(t, c.owners(), 1)
		require.NotContains(t, c.owners(), mesh.NodeID("a"), "the old owner stepped down")
		require.NotEmpty(t, b.commands)
		for _, o := range b.commands { // repeated for each snapshot that still names bob
			require.Equal(t, Evict{Reason: ReasonDuplicateIdentity}, o)
		}
		hb.Remove("bob", ReasonDuplicateIdentity)
		c.pass(time.Second)
		a.sees("bea", "carol", "bob.2", "dave")
		b.sees("alice", "carol", "bob.2", "dave")
		cc.sees("alice", "bea", "dave")
		d.sees("alice", "bea", "carol", "bob.2")
	})
}

func TestStaleEpochIsRefused(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		a, b := c.nodes["a"], c.nodes["b"]
		a.join("alice")
		c.pass(time.Second)
		b.join("bob")
		c.nodes["c"].join("carol")
		c.pass(time.Second)
		r := a.find(call)
		frame := func(epoch uint64) *pb.Frame {
			p := c.nodes["c"].participant("mallory", 1)
			return &pb.Frame{Version: 1, Room: string(call), Epoch: epoch, Body: &pb.Frame_Report{Report: &pb.Report{
				Participants: []*pb.Participant{wire.EncodeParticipant(p)},
			}}}
		}
		for range 3 {
			r.post(c.t.Context(), func() { r.receive("c", frame(r.claim.owner.Epoch-1)) })
		}
		a.sees("bob", "carol")
		require.Equal(t, 3.0, a.counter("stale_epoch_refused_total"))
		require.Equal(t, 1, a.logged.Count("earlier epoch", "node=c"))
		r.post(c.t.Context(), func() { r.receive("c", frame(r.claim.owner.Epoch)) })
		a.sees("bob", "carol", "mallory")
	})
}

func TestGapLeadsToResync(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		a, b := c.nodes["a"], c.nodes["b"]
		ha := a.join("alice")
		c.pass(time.Second)
		b.join("bob")
		c.pass(time.Second)
		r := a.find(call)
		r.post(c.t.Context(), func() { r.edges["b"].sequence += 3 })
		synctest.Wait()
		ha.Put(a.participant("alice2", 1))
		c.pass(100 * time.Millisecond)
		require.Equal(t, 1.0, b.counter("resyncs_total"))
		b.sees("alice", "alice2")
	})
}

func TestReportOfForeignRecordsIsRefused(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		a, b := c.nodes["a"], c.nodes["b"]
		a.join("alice")
		c.pass(time.Second)
		b.join("bob")
		c.pass(time.Second)
		forged := wire.EncodeParticipant(c.nodes["c"].participant("mallory", 1))
		b.send("a", &pb.Frame{Room: string(call), Epoch: 1, Body: &pb.Frame_Report{Report: &pb.Report{Participants: []*pb.Participant{forged}}}})
		c.pass(5 * time.Second)
		a.sees("bob")
		require.Equal(t, 1.0, a.counter("streams_refused_total"))
		b.sees("alice")
	})
}

func TestStreamLossIsRepaired(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		a, b := c.nodes["a"], c.nodes["b"]
		ha := a.join("alice")
		c.pass(time.Second)
		hb := b.join("bob")
		c.pass(time.Second)
		for i := range 20 {
			c.sever("a", "b")
			ha.Put(a.participant(fmt.Sprintf("alice%d", i), 1))
			hb.Put(b.participant("bob", uint32(i+2)))
			c.heal()
			c.pass(300 * time.Millisecond)
		}
		c.pass(5 * time.Second)
		require.Len(t, b.roster, 21)
		require.Equal(t, uint32(21), a.roster["bob"].Version)
		require.Zero(t, a.gone+b.gone)
	})
}

// Edges keep each other's participants while they wait for an owner that only seems to be back.
func TestDeadOwnerThatSeemsAlive(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		a, b, cc := c.nodes["a"], c.nodes["b"], c.nodes["c"]
		a.join("alice")
		c.pass(time.Second)
		b.join("bob")
		cc.join("carol")
		c.pass(time.Second)
		c.quorum(false, "b", "c")
		c.kill("a")
		c.pass(2 * time.Second)
		c.allSeemAlive.Store(true)
		c.pass(20 * time.Second)
		require.Contains(t, b.roster, mesh.ParticipantID("carol"))
		require.Contains(t, cc.roster, mesh.ParticipantID("bob"))
		c.allSeemAlive.Store(false)
		c.heal()
		c.pass(10 * time.Second)
		b.sees("carol")
		require.Equal(t, 1, b.gone)
	})
}

// The edge learns of the new epoch only after its last participant has left. Its report of that is refused, and it has no reason to attach again.
func TestEdgeThatLeftUnheardLeavesNoGhost(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		a, b := c.nodes["a"], c.nodes["b"]
		a.join("alice")
		c.pass(time.Second)
		h := b.join("bob")
		c.pass(time.Second)
		b.lag()
		entry, _ := a.Lookup(call)
		_, err := a.Reassign(c.t.Context(), call, entry.Epoch, "a")
		require.NoError(t, err)
		c.pass(time.Second)
		h.Close()
		c.pass(20 * time.Second)
		_, people, _ := a.Owned(call)
		require.Len(t, people, 1)
	})
}
