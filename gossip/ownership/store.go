package ownership

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

const (
	snapshotsKept = 2
	logCacheSize  = 512         // log entries kept in memory for followers that are slightly behind
	lockTimeout   = time.Second // how long to wait for another process to release the folder, as in a quick restart

	logFile      = "raft.db"
	snapshotsDir = "snapshots" // name used by raft.FileSnapshotStore
	asideDir     = "aside"     // state of groups this node has left, kept for inspection
)

var (
	clusterKey = []byte("meridian-cluster-id")
	nodeKey    = []byte("meridian-node-id")
)

// remedy is part of every error about unusable state. Nothing is lost, because the other nodes have the state too.
const remedy = "move %s away, the node then joins the mesh anew"

// store is the data folder: the Raft log, snapshots, and the ID of the group they belong to.
type store struct {
	dir       string
	self      mesh.NodeID
	bolt      *raftboltdb.BoltStore // may be closed twice
	guarded   *guardedStore         // bolt, as Raft writes to it
	logs      raft.LogStore
	snapshots raft.SnapshotStore
	hasState  bool   // Raft has run in this folder before
	cluster   string // ID of the group the state belongs to; empty without state

	recovering atomic.Bool // see recovery.go
}

// openStore opens or creates the data folder of node self. Its errors name the file or folder, the cause and the remedy.
func openStore(dir string, self mesh.NodeID, log *slog.Logger) (*store, error) {
	s := &store{dir: dir, self: self}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, s.explain(dir, err)
	}
	if err := s.checkLog(log); err != nil {
		return nil, err
	}
	path := filepath.Join(dir, logFile)
	bolt, err := raftboltdb.New(raftboltdb.Options{
		Path:        path,
		BoltOptions: &bbolt.Options{Timeout: lockTimeout, FreelistType: bbolt.FreelistMapType, NoFreelistSync: true},
	})
	if err != nil {
		return nil, s.explain(path, err)
	}
	s.bolt, s.guarded = bolt, &guardedStore{LogStore: bolt, StableStore: bolt, truncated: make(chan struct{})}
	if err := s.load(log); err != nil {
		_ = bolt.Close() // the first error is more informative
		return nil, err
	}
	return s, nil
}

// checkLog checks the log's file before bbolt uses it. Snapshots without a log are moved aside: an operator who removed the log
// wants this node to join again.
func (s *store) checkLog(log *slog.Logger) error {
	path := filepath.Join(s.dir, logFile)
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) || err == nil && info.Size() == 0 {
		if old, _ := filepath.Glob(filepath.Join(s.dir, snapshotsDir, "*-*-*")); len(old) == 0 {
			return nil
		}
		log.Warn("moving snapshots without a log aside; the node joins again", "file", path)
		return s.putAside(snapshotsDir)
	}
	if err != nil {
		return s.explain(path, err)
	}
	// Opened read-only, bbolt locks the file and checks only its first two pages.
	lock, err := bbolt.Open(path, 0o600, &bbolt.Options{Timeout: lockTimeout, ReadOnly: true})
	if err == nil {
		defer func() { _ = lock.Close() }() // was only read
	} else if !damaged(err) {
		return s.explain(path, err)
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return s.explain(path, err)
	}
	if err := checkBolt(data); err != nil {
		return s.unusable(path, err)
	}
	return nil
}

// damaged reports whether bbolt rejected a file because of its contents.
func damaged(err error) bool {
	return !errors.Is(err, bolterrors.ErrTimeout) && !errors.As(err, new(syscall.Errno))
}

// explain turns a disk error into one that tells the operator what to do.
func (s *store) explain(path string, err error) error {
	switch {
	case errors.Is(err, bolterrors.ErrTimeout):
		return fmt.Errorf("ownership: data folder %s is in use by another process: stop it or give this node a folder of its own", s.dir)
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		return fmt.Errorf("ownership: the disk of %s is full: free some space, then start the node again (%w)", path, err)
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("ownership: no permission for %s: change the owner of folder %s and its contents to the user that runs the node (%w)", path, s.dir, err)
	case errors.As(err, new(syscall.Errno)):
		return fmt.Errorf("ownership: %s: %w", path, err) // a read-only or failing disk, or a path that is not a folder
	}
	return s.unusable(path, err)
}

// unusable returns an error about unusable state at path, with the remedy.
func (s *store) unusable(path string, err error) error {
	if errors.Is(err, errVersion) {
		return fmt.Errorf("ownership: %s was written by a newer release (%w): start that release, or "+remedy, path, err, s.dir)
	}
	return fmt.Errorf("ownership: %s is damaged: "+remedy+" (%w)", path, path, err)
}

// load reads which node and group the folder belongs to, and checks everything that Raft will read.
func (s *store) load(log *slog.Logger) error {
	path := filepath.Join(s.dir, logFile)
	var err error
	if s.logs, err = raft.NewLogCache(logCacheSize, s.guarded); err != nil {
		return s.explain(path, err)
	}
	if s.snapshots, err = raft.NewFileSnapshotStoreWithLogger(s.dir, snapshotsKept, newHCLog(log)); err != nil {
		return s.explain(filepath.Join(s.dir, snapshotsDir), err)
	}
	if s.hasState, err = raft.HasExistingState(s.logs, s.bolt, s.snapshots); err != nil {
		return s.explain(path, err)
	}
	if !s.hasState {
		s.recovering.Store(true)
		return nil
	}
	id, err := s.get(clusterKey)
	if err != nil {
		return s.explain(path, err)
	}
	if id == "" {
		return s.unusable(path, errors.New("the group of its log is missing"))
	}
	owner, err := s.get(nodeKey) // missing in folders of earlier releases
	if err != nil {
		return s.explain(path, err)
	}
	if owner != "" && owner != string(s.self) {
		return fmt.Errorf("ownership: data folder %s belongs to node %s, this is %s: correct node.id, give each node a folder of its own, or "+remedy,
			s.dir, owner, s.self, s.dir)
	}
	s.cluster = id
	index, err := s.checkSnapshots()
	if err != nil {
		return err
	}
	if err := s.checkEntries(index); err != nil {
		return s.unusable(path, err)
	}
	if err := s.loadRecovering(); err != nil {
		return s.explain(path, err)
	}
	return nil
}

// get returns a value that Meridian stores beside the log, or "" if it is missing.
func (s *store) get(key []byte) (string, error) {
	v, err := s.bolt.Get(key)
	if errors.Is(err, raftboltdb.ErrKeyNotFound) {
		return "", nil
	}
	return string(v), err
}

// checkSnapshots returns the last log entry covered by a valid snapshot, or 0 if there are no snapshots.
func (s *store) checkSnapshots() (index uint64, err error) {
	list, err := s.snapshots.List() // newest first, the order in which Raft tries them
	if err != nil {
		return 0, s.explain(filepath.Join(s.dir, snapshotsDir), err)
	}
	for _, m := range list {
		if err = s.checkSnapshot(m.ID); err == nil {
			return m.Index, nil
		}
	}
	if err != nil {
		return 0, s.unusable(filepath.Join(s.dir, snapshotsDir, list[0].ID), err)
	}
	return 0, nil
}

func (s *store) checkSnapshot(id string) error {
	_, r, err := s.snapshots.Open(id) // also verifies the checksum
	if err != nil {
		return err
	}
	defer func() { _ = r.Close() }() // was only read
	_, err = readSnapshot(r)
	return err
}

// checkEntries reads the log entries after index, where a snapshot ends, as Raft will do. Raft panics if one is missing.
func (s *store) checkEntries(index uint64) (err error) {
	defer func() {
		if p := recover(); p != nil { // go-msgpack and raft.DecodeConfiguration panic on unexpected bytes
			err = fmt.Errorf("an entry cannot be read: %v", p)
		}
	}()
	first, err := s.bolt.FirstIndex()
	if err != nil {
		return err
	}
	last, err := s.bolt.LastIndex()
	if err != nil {
		return err
	}
	if last > 0 && first > index+1 {
		return fmt.Errorf("its log starts at entry %d, and no valid snapshot in %s covers the entries before", first, filepath.Join(s.dir, snapshotsDir))
	}
	for i := max(first, index+1); i <= last; i++ { // earlier entries are kept for followers and may have gaps
		var l raft.Log
		if err := s.bolt.GetLog(i, &l); err != nil {
			return fmt.Errorf("entry %d: %w", i, err)
		}
		if l.Index != i || l.Type > raft.LogConfiguration {
			return fmt.Errorf("entry %d is invalid", i)
		}
		if l.Type == raft.LogConfiguration {
			raft.DecodeConfiguration(l.Data)
		}
	}
	return nil
}

// setCluster stores the group's ID in the folder, before any state of the group.
func (s *store) setCluster(id string) error {
	if err := s.setRecovering(true); err != nil {
		return err
	}
	for _, kv := range [][2][]byte{{clusterKey, []byte(id)}, {nodeKey, []byte(s.self)}} {
		if err := s.bolt.Set(kv[0], kv[1]); err != nil {
			return s.explain(filepath.Join(s.dir, logFile), err)
		}
	}
	return nil
}

// putAside moves a file or folder of the store to the aside folder, replacing an earlier one with the same name.
func (s *store) putAside(name string) error {
	aside := filepath.Join(s.dir, asideDir)
	err := errors.Join(os.MkdirAll(aside, 0o700), os.RemoveAll(filepath.Join(aside, name)))
	if err == nil {
		err = os.Rename(filepath.Join(s.dir, name), filepath.Join(aside, name))
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return s.explain(filepath.Join(s.dir, name), err)
	}
	return nil
}

// remove deletes a file or folder of the store.
func (s *store) remove(name string) error {
	if err := os.RemoveAll(filepath.Join(s.dir, name)); err != nil {
		return s.explain(filepath.Join(s.dir, name), err)
	}
	return nil
}

func (s *store) close() error {
	if err := s.bolt.Close(); err != nil {
		return fmt.Errorf("ownership: data folder %s: %w", s.dir, err)
	}
	return nil
}
