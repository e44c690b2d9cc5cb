package revocation

import (
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/revocationpb"
	"github.com/meridian-sfu/meridian/test/support/clustertest"
	"github.com/meridian-sfu/meridian/test/support/kvtest"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// stores are the nodes of a test.
type stores struct {
	*clustertest.Mesh
	t    *testing.T
	dir  string
	raft *kvtest.Group
}

type node struct {
	*Store
	process *clustertest.Node
	table   *kvtest.Node
	changes atomic.Int32
	stop    func()
}

func (c *stores) start(id mesh.NodeID) *node { return c.startWithTable(id, true) }

// startFromFile starts a node after the loss of the table.
func (c *stores) startFromFile(id mesh.NodeID) *node {
	c.raft = kvtest.NewGroup()
	return c.start(id)
}

func (c *stores) startWithTable(id mesh.NodeID, quorum bool) *node {
	p := c.Add(id)
	n := &node{process: p, table: kvtest.Start(c.t, filepath.Join(c.dir, string(id)))}
	defer time.Sleep(2 * time.Second)
	deps := Deps{Cluster: p.Cluster, Store: n.table.Store, Changed: func() { n.changes.Add(1) }}
	if n.Store = New(DefaultConfig(), deps, slog.New(slog.DiscardHandler)); quorum {
		n.table.Join(c.raft)
	}
	p.Start()
	ctx, cancel := context.WithCancel(c.t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = n.Run(ctx) })
	n.stop = sync.OnceFunc(func() {
		cancel()
		running.Wait()
		n.table.Stop()
		p.Stop()
	})
	c.t.Cleanup(n.stop)
	return n
}

func withCluster(t *testing.T, f func(*stores)) {
	dir := t.TempDir()
	testbubble.Run(t, func(t *testing.T) {
		f(&stores{Mesh: clustertest.New(t), t: t, dir: dir, raft: kvtest.NewGroup()})
	})
}

// When Revoke returns, every node refuses the token. A node that was away is named, and learns it when it returns, like one that starts later.
func TestRevocationsReachEveryNode(t *testing.T) {
	withCluster(t, func(c *stores) {
		a, b, away := c.start("a"), c.start("b"), c.start("away")
		time.Sleep(2 * time.Second)
		issued := time.Now()
		require.NoError(t, a.Revoke(c.t.Context(), "r", "alice", issued.Add(time.Second)))
		for _, n := range []*node{a, b, away} {
			require.True(t, n.Revoked("r", "alice", issued))
			require.True(t, n.Revoked("r", "alice", time.Time{}), "a token that hides its age is old")
			require.False(t, n.Revoked("r", "alice", issued.Add(time.Second)), "a new token")
			require.False(t, n.Revoked("ra", "lice", issued))
			require.EqualValues(t, 1, n.changes.Load())
		}

		away.process.Cut(a.process, b.process)
		away.table.Cut()
		began := time.Now()
		err := b.Revoke(c.t.Context(), "r", "bob", issued.Add(time.Second))
		var missing *UnconfirmedError
		require.ErrorAs(t, err, &missing)
		require.Equal(t, []mesh.NodeID{"away"}, missing.Nodes)
		require.Less(t, time.Since(began), 3*time.Second)
		began = time.Now()
		require.ErrorAs(t, b.Revoke(c.t.Context(), "r", "bob", issued.Add(time.Second)), &missing)
		require.Less(t, time.Since(began), 100*time.Millisecond, "a node that is gone is named, but not waited for")
		require.True(t, a.Revoked("r", "bob", issued))
		require.False(t, away.Revoked("r", "bob", issued))
		c.Switch.Heal()
		away.table.Join(c.raft)
		time.Sleep(15 * time.Second)
		require.True(t, away.Revoked("r", "bob", issued))
		require.EqualValues(t, 2, away.changes.Load())

		late := c.start("late")
		time.Sleep(2 * time.Second)
		require.True(t, late.Revoked("r", "alice", issued) && late.Revoked("r", "bob", issued))
	})
}

// The node's copy has all revocations, as a backup needs it.
func TestRevocationsAreKept(t *testing.T) {
	withCluster(t, func(c *stores) {
		issued := time.Now()
		a := c.start("a")
		for i := range 150 {
			require.NoError(t, a.Revoke(c.t.Context(), "r", "alice", issued.Add(time.Duration(i)*time.Second)))
		}
		a.stop()

		a = c.startFromFile("a")
		require.True(t, a.Revoked("r", "alice", issued.Add(148*time.Second)))
		require.False(t, a.Revoked("r", "alice", issued.Add(149*time.Second)))
		require.NoError(t, a.Revoke(c.t.Context(), "r", "bob", issued.Add(time.Second)))
		a.stop()
		a = c.startFromFile("a")
		require.True(t, a.Revoked("r", "bob", issued))
		longAgo := issued.AddDate(-3, 0, 0)
		require.NoError(t, a.Revoke(c.t.Context(), "r", "carol", longAgo))
		a.stop()
		require.True(t, c.startFromFile("a").Revoked("r", "carol", longAgo.Add(-time.Second)), "a token that lasts for years")
	})
}

// A node that starts gets what its partner has not committed yet, in several messages.
func TestLongLists(t *testing.T) {
	withCluster(t, func(c *stores) {
		a := c.startWithTable("a", false)
		var list []record
		for i := range batchRecords + 5 {
			list = append(list, record{keyOf("r", mesh.Identity(fmt.Sprint(i))), time.Now().Unix() + 1})
		}
		require.NoError(t, a.add(list))
		b := c.startWithTable("b", false)
		b.table.Join(c.raft)
		<-b.CaughtUp()
		require.Equal(t, len(list), len(slices.Collect(b.table.All(keyPrefix))))
	})
}

// A revocation without a quorum acts at once. Any node that has it commits it later, and then it outlives all of them.
func TestRevocationIsCommittedLater(t *testing.T) {
	withCluster(t, func(c *stores) {
		a, b, issued := c.startWithTable("a", false), c.startWithTable("b", false), time.Now()
		require.ErrorIs(t, a.Revoke(c.t.Context(), "r", "alice", issued.Add(time.Second)), ErrNotCommitted)
		require.True(t, b.Revoked("r", "alice", issued))
		a.stop()
		select {
		case <-b.CaughtUp():
			t.Fatal("caught up without a quorum")
		default:
		}
		b.table.Join(c.raft)
		time.Sleep(5 * time.Second)
		b.stop()
		late := c.startWithTable("late", true)
		<-late.CaughtUp()
		require.True(t, late.Revoked("r", "alice", issued))
	})
}

// What only a file has gets into the table by its own node, or by another that starts.
func TestUncommittedRevocationsReachTheTable(t *testing.T) {
	for _, by := range []mesh.NodeID{"old", "new"} {
		withCluster(t, func(c *stores) {
			old, issued := c.startWithTable("old", false), time.Now()
			require.ErrorIs(t, old.Revoke(c.t.Context(), "r", "alice", issued.Add(time.Minute)), ErrNotCommitted)
			if by == "old" {
				old.stop()
			}
			n := c.startWithTable(by, false)
			n.table.Join(c.raft)
			time.Sleep(5 * time.Second) // What a partner has sent is committed at the store's next attempt.
			require.NoError(t, n.Revoke(c.t.Context(), "r", "alice", issued.Add(time.Second)), "an earlier time changes nothing")
			n.stop()
			old.stop()
			require.True(t, c.startWithTable("late", true).Revoked("r", "alice", issued.Add(59*time.Second)))
		})
	}
}

func FuzzQuestion(f *testing.F) {
	f.Add(appendRecords(nil, []record{{keyOf("r", "alice"), 1 << 40}}))
	f.Add([]byte("short"))
	f.Fuzz(func(t *testing.T, records []byte) {
		table := kvtest.Start(t, "")
		s := &Store{deps: Deps{Store: table.Store}, watcher: table.Watch(keyPrefix), tagged: map[tag]int{}}
		q := &pb.Question{Records: records}
		err := s.answer(q, func(*pb.Answer) error { return nil })
		require.Equal(t, len(records)%recordBytes != 0, err != nil)
		require.LessOrEqual(t, s.total, len(records)/recordBytes)
	})
}

func TestOneProjectCannotTakeAllPlaces(t *testing.T) {
	withCluster(t, func(c *stores) {
		a, shop, now := c.start("a"), mesh.Project("shop").Room("r"), time.Now()
		list := make([]record, Max/2-1)
		first := keyOf(shop, "first")
		for i := range list {
			list[i] = record{first, now.Unix()}
			binary.BigEndian.PutUint32(list[i].key[:], uint32(i))
		}
		require.NoError(c.t, a.commit(c.t.Context(), list))
		require.NoError(c.t, a.Revoke(c.t.Context(), shop, "last", now))
		require.ErrorIs(c.t, a.Revoke(c.t.Context(), shop, "further", now), ErrFull)
		require.NoError(c.t, a.Revoke(c.t.Context(), shop, "last", now.Add(time.Second)), "this takes no place")
		for _, room := range []mesh.RoomName{"r", mesh.Project("radio").Room("r")} {
			require.False(c.t, a.Revoked(room, "last", time.Time{}))
			require.NoError(c.t, a.Revoke(c.t.Context(), room, "further", now))
			require.True(c.t, a.Revoked(room, "further", time.Time{}))
		}
	})
}

func TestMeshKeepsMaxRevocations(t *testing.T) {
	testneed.WithoutRace(t)
	withCluster(t, func(c *stores) {
		a, now := c.start("a"), time.Now()
		list := make([]record, Max-1)
		for i := range list {
			list[i].before = now.Unix()
			binary.BigEndian.PutUint32(list[i].key[:], uint32(i))
		}
		require.NoError(c.t, a.commit(c.t.Context(), list))
		require.NoError(c.t, a.Revoke(c.t.Context(), "r", "last", now))
		require.ErrorIs(c.t, a.Revoke(c.t.Context(), "r", "further", now), ErrFull)
		require.True(c.t, a.Revoked("r", "last", time.Time{}))
		require.Equal(c.t, Max, a.table.Count("revoked"))
	})
}
