package raft

import (
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

func testDeps(m *memMesh) Deps {
	return Deps{
		Net: m.join("a", "us"), Members: func() []mesh.NodeInfo { return nil },
		Alive: func(mesh.NodeID) bool { return false }, AnnounceCluster: func(string) {},
	}
}

func TestDataFolder(t *testing.T) {
	cfg := DefaultConfig()
	cfg.DataDir = filepath.Join(t.TempDir(), "raft")
	o, err := New(cfg, testDeps(newMemMesh()), testLog(), prometheus.NewRegistry())
	require.NoError(t, err)
	info, err := os.Stat(cfg.DataDir)
	require.NoError(t, err)
	require.Equal(t, os.FileMode(0o700), info.Mode().Perm())

	_, err = New(cfg, testDeps(newMemMesh()), testLog(), prometheus.NewRegistry())
	require.ErrorContains(t, err, "in use by another process")
	require.ErrorContains(t, err, cfg.DataDir)
	require.NoError(t, o.Close())
	require.NoError(t, o.Close())
}

// usedFolder returns the data folder of node a, the only member of its group, with a log and a snapshot.
func usedFolder(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		a := start(t, newMemMesh(), "a", "us", dir, bootstrap, func(c *Config) { c.SnapshotThreshold = 64 })
		for i := range 200 {
			_, _, err := a.Claim(ctx10(t), mesh.RoomName(fmt.Sprintf("room-%d", i%50)), "RM_x", "a", time.Now(), "")
			require.NoError(t, err)
		}
		time.Sleep(2 * smallLogAfter)
		_, _, err := a.Claim(ctx10(t), "more", "RM_x", "a", time.Now(), "")
		require.NoError(t, err)
		a.stop(t)
	})
	return filepath.Join(dir, "a")
}

// startFrom opens the data folder dir for node id as at a start, runs Raft, and stops again.
func startFrom(t *testing.T, dir string, id mesh.NodeID) error {
	t.Helper()
	cfg, deps := DefaultConfig(), testDeps(newMemMesh())
	cfg.DataDir = dir
	deps.Net = newMemMesh().join(id, "us")
	o, err := New(cfg, deps, testLog(), prometheus.NewRegistry())
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	return o.Run(ctx)
}

// A truncated or modified file must not cause a panic. bbolt and Raft panic on unexpected data, bbolt even in goroutines of its
// own.
func TestDamagedLogIsNamed(t *testing.T) {
	testneed.WithoutRace(t)
	dir := usedFolder(t)
	path := filepath.Join(dir, "raft.db")
	whole, err := os.ReadFile(path)
	require.NoError(t, err)
	// bbolt grows its file ahead of the pages that it uses.
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{ReadOnly: true})
	require.NoError(t, err)
	require.NoError(t, db.View(func(tx *bbolt.Tx) error { whole = whole[:tx.Size()]; return nil }))
	require.NoError(t, db.Close())
	require.NoError(t, os.WriteFile(path, whole, 0o600))
	require.NoError(t, startFrom(t, dir, "a"), "an intact file opens")

	refused := 0
	try := func(data []byte, what string) error {
		t.Helper()
		require.NoError(t, os.WriteFile(path, data, 0o600))
		err := startFrom(t, dir, "a")
		if err != nil {
			refused++
			require.ErrorContains(t, err, path, what)
			require.ErrorContains(t, err, "the node then joins the mesh anew", what)
		}
		return err
	}
	for _, size := range []int{1, 100, 4096, 8192, 10_000, len(whole) / 2, len(whole) - 4096, len(whole) - 1} {
		require.Error(t, try(whole[:size], fmt.Sprintf("cut to %d bytes", size)))
	}
	require.Error(t, try([]byte(strings.Repeat("garbage", 10_000)), "garbage"))
	refused = 0
	for at := 0; at < len(whole); at += len(whole)/400 + 1 { // covers every kind of page and position
		damaged := bytes.Clone(whole)
		damaged[at] ^= 0x55
		_ = try(damaged, fmt.Sprintf("byte %d changed", at)) // some bytes are unused
	}
	page := os.Getpagesize()
	for at := 2 * page; at < len(whole); at += page { // headers and first elements
		for i := range 40 {
			damaged := bytes.Clone(whole)
			damaged[at+i] ^= 0x55
			_ = try(damaged, fmt.Sprintf("byte %d changed", at+i))
		}
	}
	require.Greater(t, refused, 20)

	// After the file was moved away as the error advises, the node starts without state, although there are snapshots.
	require.NoError(t, os.Remove(path))
	require.NoError(t, startFrom(t, dir, "a"))
	s, err := openStore(dir, "a", testLog())
	require.NoError(t, err)
	require.False(t, s.hasState)
	require.NoError(t, s.close())
}

func TestDataFolderThatCannotBeUsed(t *testing.T) {
	used := usedFolder(t)
	snapshots, err := filepath.Glob(filepath.Join(used, "snapshots", "*"))
	require.NoError(t, err)
	require.Len(t, snapshots, 1)
	fresh := func(t *testing.T) string {
		t.Helper()
		dir := t.TempDir()
		require.NoError(t, os.CopyFS(dir, os.DirFS(used)))
		return dir
	}
	damage := func(t *testing.T, dir, file string, change func([]byte) []byte) {
		t.Helper()
		for _, s := range snapshots {
			path := filepath.Join(dir, "snapshots", filepath.Base(s), file)
			b, err := os.ReadFile(path)
			require.NoError(t, err)
			require.NoError(t, os.WriteFile(path, change(b), 0o600))
		}
	}

	t.Run("snapshots are damaged", func(t *testing.T) {
		dir := fresh(t)
		damage(t, dir, "state.bin", func(b []byte) []byte { b[len(b)/2] ^= 1; return b })
		err := startFrom(t, dir, "a")
		require.ErrorContains(t, err, filepath.Join(dir, "snapshots"))
		require.ErrorContains(t, err, "joins the mesh anew")
	})
	t.Run("descriptions of snapshots are damaged", func(t *testing.T) {
		dir := fresh(t)
		damage(t, dir, "meta.json", func(b []byte) []byte { return b[:len(b)/2] })
		err := startFrom(t, dir, "a")
		require.ErrorContains(t, err, filepath.Join(dir, "snapshots"))
		require.ErrorContains(t, err, "joins the mesh anew")
	})
	t.Run("a newer release wrote it", func(t *testing.T) {
		dir := fresh(t)
		b, err := os.ReadFile(filepath.Join(dir, "raft.db"))
		require.NoError(t, err)
		for _, meta := range []int{0, os.Getpagesize()} {
			b[meta+boltHeader+4] = boltVersion + 1
		}
		require.NoError(t, os.WriteFile(filepath.Join(dir, "raft.db"), b, 0o600))
		require.ErrorContains(t, startFrom(t, dir, "a"), "newer release")
	})
	t.Run("another node's", func(t *testing.T) {
		err := startFrom(t, fresh(t), "b")
		require.ErrorContains(t, err, "belongs to node a, this is b")
	})
	t.Run("an empty log", func(t *testing.T) {
		dir := fresh(t)
		require.NoError(t, os.Truncate(filepath.Join(dir, "raft.db"), 0))
		require.NoError(t, CheckData(dir, "a"))
		require.NoError(t, startFrom(t, dir, "a"))
	})
	t.Run("a file instead of a folder", func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "file")
		require.NoError(t, os.WriteFile(file, nil, 0o600))
		err := startFrom(t, file, "a")
		require.ErrorContains(t, err, file)
		require.NotContains(t, err.Error(), "damaged")
	})
}

// Disk errors do not mean that the data is damaged: moving the folder away would lose it for nothing.
func TestDiskErrorsAreExplained(t *testing.T) {
	s := &store{dir: "/data"}
	for cause, want := range map[error]string{
		syscall.ENOSPC:        "is full: free some space",
		syscall.EDQUOT:        "is full: free some space",
		syscall.EACCES:        "to the user that runs the node",
		syscall.EROFS:         "read-only file system",
		syscall.EIO:           "input/output error",
		bolterrors.ErrTimeout: "in use by another process",
	} {
		err := s.explain("/data/raft.db", fmt.Errorf("wrapped: %w", &os.PathError{Op: "open", Path: "/data/raft.db", Err: cause}))
		require.ErrorContains(t, err, want)
		require.ErrorContains(t, err, "/data")
		require.NotContains(t, err.Error(), "anew", "%v", cause)
	}
	require.ErrorContains(t, s.explain("/data/raft.db", bolterrors.ErrChecksum), "damaged: move /data/raft.db away")
}

// Files written by bbolt are accepted, whatever their shape.
func TestIntactBoltFilesPass(t *testing.T) {
	path := filepath.Join(t.TempDir(), "b.db")
	s, err := raftboltdb.New(raftboltdb.Options{Path: path, BoltOptions: &bbolt.Options{NoFreelistSync: true}})
	require.NoError(t, err)
	rng := rand.New(rand.NewPCG(1, 2))
	first, next := uint64(1), uint64(1)
	for range 60 {
		var logs []*raft.Log
		for range 1 + rng.IntN(100) {
			logs = append(logs, &raft.Log{Index: next, Data: make([]byte, rng.IntN(1+rng.IntN(9000)))})
			next++
		}
		require.NoError(t, s.StoreLogs(logs))
		if rng.IntN(3) == 0 { // as after a snapshot, or when another leader has written different entries
			cut := first + rng.Uint64N(next-first)
			if rng.IntN(2) == 0 {
				require.NoError(t, s.DeleteRange(first, cut))
				first = cut + 1
			} else {
				require.NoError(t, s.DeleteRange(cut, next))
				next = max(cut, first)
			}
			if first >= next { // as after receiving a snapshot from the leader
				first = 1 + rng.Uint64N(1000)
				next = first
			}
		}
		require.NoError(t, s.Set([]byte("k"), make([]byte, rng.IntN(20))))
		file, err := os.Open(path)
		require.NoError(t, err)
		pages, err := openBolt(file)
		require.NoError(t, err)
		require.NoError(t, pages.walk(func(boltLeafPage) error { return nil }))
		require.NoError(t, file.Close())
	}
	require.NoError(t, s.Close())
}

func TestConfigNamesAllProblems(t *testing.T) {
	require.Error(t, DefaultConfig().Validate(), "DataDir is required")
	c := DefaultConfig()
	c.DataDir = "x"
	require.NoError(t, c.Validate())
	c.HeartbeatTimeout, c.ElectionTimeout, c.SnapshotThreshold = 100e6, 50e6, 0
	err := c.Validate()
	for _, s := range []string{"ElectionTimeout", "LeaderLeaseTimeout", "SnapshotThreshold"} {
		require.ErrorContains(t, err, s)
	}
	_, err = New(Config{}, Deps{}, testLog(), prometheus.NewRegistry())
	require.ErrorContains(t, err, "DataDir")
	require.ErrorContains(t, err, "Deps")
}

func TestCallsBeforeRun(t *testing.T) {
	cfg := DefaultConfig()
	cfg.DataDir = t.TempDir()
	o, err := New(cfg, testDeps(newMemMesh()), testLog(), prometheus.NewRegistry())
	require.NoError(t, err)
	defer func() { require.NoError(t, o.Close()) }()
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	_, _, err = o.Claim(ctx, "r", "RM_1", "a", t0, "")
	require.ErrorIs(t, err, ErrNoLeader)
	require.ErrorIs(t, err, context.Canceled)
	_, _, err = o.Claim(context.Background(), mesh.RoomName(strings.Repeat("x", 10_000)), "RM_1", "a", t0, "")
	require.ErrorIs(t, err, ErrInvalid)
	require.Equal(t, RoleWatcher, o.Status().Role)
	require.Empty(t, o.Entries())
}

func TestRaftLogsUnderOneMessage(t *testing.T) {
	var b strings.Builder
	l := newHCLog(slog.New(slog.NewTextHandler(&b, &slog.HandlerOptions{Level: slog.LevelInfo})))
	l.With("x", 1).Named("raft").Error("broken", "error", "e")
	l.Warn("odd")
	l.Info("quiet")
	l.Error("failed to make requestVote RPC")
	require.Equal(t, 2, strings.Count(b.String(), "msg=raft "))
	require.Contains(t, b.String(), "level=WARN msg=raft x=1 event=broken error=e")
}

// A folder written with raft v1.8 and raft-boltdb v2.3.0 opens, and its group continues.
func TestFolderOfAnEarlierReleaseOpens(t *testing.T) {
	dir := t.TempDir()
	packed, err := os.Open("testdata/raft-1.8.db.gz")
	require.NoError(t, err)
	defer func() { _ = packed.Close() }()
	z, err := gzip.NewReader(packed)
	require.NoError(t, err)
	data, err := io.ReadAll(z)
	require.NoError(t, err)
	require.NoError(t, os.Mkdir(filepath.Join(dir, "us-east-1"), 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "us-east-1", "raft.db"), data, 0o600))
	synctest.Test(t, func(t *testing.T) {
		n := start(t, newMemMesh(), "us-east-1", "us-east", dir)
		eventually(t, "its rooms", func() bool { return n.Status().Ready && len(n.Entries()) == 2 })
		old := n.Entries()[0]
		require.Equal(t, mesh.RoomName("retro"), old.Room)
		require.Equal(t, mesh.NodeID("us-east-1"), old.Owner)
		require.Zero(t, foundedAt(n.Status().ClusterID))
		e, _, err := n.Claim(ctx10(t), "new", "RM_1", "us-east-1", time.Now(), "")
		require.NoError(t, err)
		require.Greater(t, e.Epoch, old.Epoch)
		n.stop(t)
	})
}
