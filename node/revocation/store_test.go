package revocation

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/revocationpb"
)

// cluster connects stores in memory.
type cluster struct {
	t     *testing.T
	dir   string
	mu    sync.Mutex
	nodes map[mesh.NodeID]*node
}

type node struct {
	*Store
	c       *cluster
	id      mesh.NodeID
	serve   func(mesh.NodeID, io.ReadWriteCloser)
	away    bool // guarded by c.mu: other nodes cannot reach it, and still count it as a member
	changes atomic.Int32
	stop    func()
}

func (c *cluster) start(id mesh.NodeID) *node {
	n := &node{c: c, id: id}
	cfg := DefaultConfig()
	cfg.File = filepath.Join(c.dir, string(id), "revocations")
	var err error
	n.Store, err = New(cfg, Deps{Net: n, Members: c.members, Changed: func() { n.changes.Add(1) }}, slog.New(slog.DiscardHandler))
	require.NoError(c.t, err)
	c.mu.Lock()
	c.nodes[id] = n
	c.mu.Unlock()
	ctx, cancel := context.WithCancel(c.t.Context())
	done := make(chan struct{})
	go func() { defer close(done); _ = n.Run(ctx) }()
	n.stop = func() {
		cancel()
		<-done
		c.mu.Lock()
		delete(c.nodes, id)
		c.mu.Unlock()
	}
	return n
}

func (c *cluster) members() (ids []mesh.NodeID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for id := range c.nodes {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	return ids
}

func (n *node) NodeID() mesh.NodeID { return n.id }

func (n *node) HandleService(_ string, h func(mesh.NodeID, io.ReadWriteCloser)) { n.serve = h }

func (n *node) OpenService(ctx context.Context, peer mesh.NodeID, _ string) (io.ReadWriteCloser, error) {
	n.c.mu.Lock()
	to := n.c.nodes[peer]
	cut := to == nil || to.away || n.away
	n.c.mu.Unlock()
	if cut {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	a, b := net.Pipe()
	go to.serve(n.id, b)
	return a, nil
}

func withCluster(t *testing.T, f func(*cluster)) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{t: t, dir: dir, nodes: map[mesh.NodeID]*node{}}
		f(c)
		for _, id := range c.members() {
			c.nodes[id].stop()
		}
	})
}

// When Revoke returns, every node refuses the token. A node that was away is named, and learns it when it returns, like one that starts later.
func TestRevocationsReachEveryNode(t *testing.T) {
	withCluster(t, func(c *cluster) {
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

		c.mu.Lock()
		away.away = true
		c.mu.Unlock()
		began := time.Now()
		err := b.Revoke(c.t.Context(), "r", "bob", issued.Add(time.Second))
		var missing *UnconfirmedError
		require.ErrorAs(t, err, &missing)
		require.Equal(t, []mesh.NodeID{"away"}, missing.Nodes)
		require.Equal(t, 3*time.Second, time.Since(began))
		require.True(t, a.Revoked("r", "bob", issued))
		require.False(t, away.Revoked("r", "bob", issued))
		c.mu.Lock()
		away.away = false
		c.mu.Unlock()
		time.Sleep(15 * time.Second)
		require.True(t, away.Revoked("r", "bob", issued))
		require.EqualValues(t, 2, away.changes.Load())

		late := c.start("late")
		time.Sleep(time.Second)
		require.True(t, late.Revoked("r", "alice", issued) && late.Revoked("r", "bob", issued))
	})
}

// Revocations survive a restart of all nodes, and are forgotten after a year.
func TestRevocationsAreKept(t *testing.T) {
	withCluster(t, func(c *cluster) {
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

		a = c.start("a")
		require.True(t, a.Revoked("r", "alice", issued.Add(148*time.Second)))
		require.False(t, a.Revoked("r", "alice", issued.Add(149*time.Second)))
		require.NoError(t, a.Revoke(c.t.Context(), "r", "bob", issued.Add(time.Second)))
		a.stop()
		a = c.start("a")
		require.True(t, a.Revoked("r", "bob", issued))
		a.expire(time.Now().Add(Kept))
		require.Len(t, a.before, 2)
		a.expire(time.Now().Add(Kept + time.Hour))
		require.Empty(t, a.before)
		require.Zero(t, a.digests)
	})
}

// A disk that refuses writes does not prevent a revocation. The file gets it later.
func TestFullDisk(t *testing.T) {
	withCluster(t, func(c *cluster) {
		a := c.start("a")
		good := a.file.name
		setFile := func(name string) {
			a.storing.Lock()
			defer a.storing.Unlock()
			a.file.name = name
		}
		setFile(filepath.Join("/dev/null", "revocations"))
		issued := time.Now()
		var missing *UnconfirmedError
		require.ErrorAs(t, a.Revoke(c.t.Context(), "r", "alice", issued.Add(time.Second)), &missing)
		require.Equal(t, []mesh.NodeID{"a"}, missing.Nodes)
		require.True(t, a.Revoked("r", "alice", issued))
		setFile(good)
		time.Sleep(2 * DefaultConfig().Interval)
		a.stop()
		require.True(t, c.start("a").Revoked("r", "alice", issued))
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
	withCluster(t, func(c *cluster) {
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

func FuzzQuestion(f *testing.F) {
	f.Add(appendRecords(nil, []record{{keyOf("r", "alice"), 1 << 40}}), uint64(3))
	f.Add([]byte("short"), uint64(0))
	f.Fuzz(func(t *testing.T, records []byte, digest uint64) {
		s := &Store{before: map[key]int64{}, file: file{name: filepath.Join(t.TempDir(), "r")}}
		q := &pb.Question{Records: records, Digests: []uint64{digest}}
		err := s.answer(q, func(proto.Message) error { return nil })
		require.Equal(t, len(records)%recordBytes != 0, err != nil)
		require.LessOrEqual(t, len(s.before), len(records)/recordBytes)
	})
}
