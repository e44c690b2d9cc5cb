package revocation

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/revocationpb"
	"github.com/meridian-sfu/meridian/test/support/clustertest"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

// stores are the nodes of a test.
type stores struct {
	*clustertest.Mesh
	t   *testing.T
	dir string

	mu      sync.Mutex
	values  map[string]string // of the table
	changed chan struct{}
}

// table is the view that a node has of the table. Without a quorum it sees and changes nothing.
type table struct {
	*stores
	of *clustertest.Node
}

func (t table) Update(_ context.Context, key string, change func(string) (string, error)) (err error) {
	if t.of.NoQuorum.Load() {
		return errors.New("no leader")
	}
	defer t.announce()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.values[key], err = change(t.values[key])
	return err
}

func (t table) Read(each func(key, value string)) (bool, <-chan struct{}) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.of.NoQuorum.Load() {
		return false, t.changed
	}
	for key, value := range t.values {
		each(key, value)
	}
	return true, t.changed
}

func (c *stores) announce() {
	c.mu.Lock()
	defer c.mu.Unlock()
	close(c.changed)
	c.changed = make(chan struct{})
}

func (c *stores) startWithTable(id mesh.NodeID, quorum bool) *node {
	p := c.Add(id)
	p.NoQuorum.Store(!quorum)
	defer time.Sleep(2 * time.Second)
	return c.run(id, p, Deps{Cluster: p.Cluster, Table: table{c, p}})
}

type node struct {
	*Store
	process *clustertest.Node
	changes atomic.Int32
	stop    func()
}

func (c *stores) start(id mesh.NodeID) *node { return c.startWithTable(id, true) }

// startFromFile starts a node after the loss of the table.
func (c *stores) startFromFile(id mesh.NodeID) *node {
	clear(c.values)
	return c.start(id)
}

func (c *stores) run(id mesh.NodeID, p *clustertest.Node, deps Deps) *node {
	n := &node{process: p}
	cfg := DefaultConfig()
	cfg.File = filepath.Join(c.dir, string(id), "revocations")
	deps.Changed = func() { n.changes.Add(1) }
	var err error
	n.Store, err = New(cfg, deps, slog.New(slog.DiscardHandler))
	require.NoError(c.t, err)
	p.Start()
	ctx, cancel := context.WithCancel(c.t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = n.Run(ctx) })
	n.stop = sync.OnceFunc(func() {
		cancel()
		running.Wait()
		p.Stop()
	})
	c.t.Cleanup(n.stop)
	return n
}

func withCluster(t *testing.T, f func(*stores)) {
	dir := t.TempDir()
	testbubble.Run(t, func(t *testing.T) {
		f(&stores{Mesh: clustertest.New(t), t: t, dir: dir, values: map[string]string{}, changed: make(chan struct{})})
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
		away.process.NoQuorum.Store(true)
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
		away.process.NoQuorum.Store(false)
		c.announce()
		time.Sleep(15 * time.Second)
		require.True(t, away.Revoked("r", "bob", issued))
		require.EqualValues(t, 2, away.changes.Load())

		late := c.start("late")
		time.Sleep(2 * time.Second)
		require.True(t, late.Revoked("r", "alice", issued) && late.Revoked("r", "bob", issued))
	})
}

// The file has all revocations, as a backup needs it.
func TestRevocationsAreKept(t *testing.T) {
	withCluster(t, func(c *stores) {
		issued := time.Now()
		a := c.start("a")
		for i := range 150 { // the same participant: the file has to be rewritten
			require.NoError(t, a.Revoke(c.t.Context(), "r", "alice", issued.Add(time.Duration(i)*time.Second)))
		}
		info, err := os.Stat(a.cfg.File)
		require.NoError(t, err)
		require.Less(t, info.Size(), int64(110*recordBytes))
		a.stop()
		f, err := os.OpenFile(a.cfg.File, os.O_APPEND|os.O_WRONLY, 0)
		require.NoError(t, err)
		_, err = f.WriteString("written in part")
		require.NoError(t, errors.Join(err, f.Close()))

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

// A disk that refuses writes does not prevent a revocation. The file gets it later.
func TestFullDisk(t *testing.T) {
	withCluster(t, func(c *stores) {
		a := c.start("a")
		good := a.file.name
		setFile := func(name string) {
			a.storing.Lock()
			defer a.storing.Unlock()
			a.file.name = name
		}
		setFile(filepath.Join("/dev/null", "revocations"))
		issued := time.Now()
		require.NoError(t, a.Revoke(c.t.Context(), "r", "alice", issued.Add(time.Second)))
		require.True(t, a.Revoked("r", "alice", issued))
		setFile(good)
		time.Sleep(2 * DefaultConfig().Interval)
		a.stop()
		require.True(t, c.startFromFile("a").Revoked("r", "alice", issued))
	})
}

func TestForeignFile(t *testing.T) {
	name := filepath.Join(t.TempDir(), "revocations")
	require.NoError(t, os.WriteFile(name, []byte("meridian revocations 2\n"), 0o600))
	_, err := New(Config{File: name}, Deps{}, slog.New(slog.DiscardHandler))
	require.ErrorContains(t, err, name)
}

// Two nodes with many revocations exchange only the groups that differ, in several messages.
func TestLongLists(t *testing.T) {
	withCluster(t, func(c *stores) {
		a, b := c.start("a"), c.start("b")
		var list []record
		for i := range batchRecords + 5 {
			list = append(list, record{keyOf("r", mesh.Identity(fmt.Sprint(i))), time.Now().Unix() + 1})
		}
		require.NoError(t, a.add(list))
		require.True(t, b.fetch(c.t.Context(), "a"))
		require.Equal(t, a.before, b.before)
		require.Equal(t, a.digests, b.digests)
		require.NoError(t, a.add([]record{{keyOf("r", "new"), time.Now().Unix()}}))
		differing := a.list(func(group int, digest uint64) bool { return b.digests[group] != digest })
		require.Less(t, len(differing), 1000)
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
		b.process.NoQuorum.Store(false)
		c.announce()
		time.Sleep(b.cfg.Interval)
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
			n.process.NoQuorum.Store(false)
			c.announce()
			time.Sleep(time.Second)
			require.NoError(t, n.Revoke(c.t.Context(), "r", "alice", issued.Add(time.Second)), "an earlier time changes nothing")
			n.stop()
			old.stop()
			require.True(t, c.startWithTable("late", true).Revoked("r", "alice", issued.Add(59*time.Second)))
		})
	}
}

func FuzzQuestion(f *testing.F) {
	f.Add(appendRecords(nil, []record{{keyOf("r", "alice"), 1 << 40}}), uint64(3))
	f.Add([]byte("short"), uint64(0))
	f.Fuzz(func(t *testing.T, records []byte, digest uint64) {
		s := &Store{before: map[key]int64{}, uncommitted: map[key]int64{}}
		s.file.name = filepath.Join(t.TempDir(), "r")
		q := &pb.Question{Records: records, Digests: []uint64{digest}}
		err := s.answer(q, func(*pb.Answer) error { return nil })
		require.Equal(t, len(records)%recordBytes != 0, err != nil)
		require.LessOrEqual(t, len(s.before), len(records)/recordBytes)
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
		_, err := a.take(list)
		require.NoError(c.t, err)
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
