package raft

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/meridian-sfu/meridian/internal/disk"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

const (
	logCacheSize = 512         // log entries kept in memory for followers that are slightly behind
	lockTimeout  = time.Second // how long to wait for another process to release the folder, as in a quick restart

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
	bolt      *boltLog      // may be closed twice
	guarded   *guardedStore // bolt, as Raft writes to it
	logs      raft.LogStore
	snapshots *snapshotStore
	snapshot  raft.SnapshotMeta // the latest when the store was opened; zero if there was none
	hasState  bool              // Raft has run in this folder before
	cluster   string            // ID of the group the state belongs to; empty without state

	recovering atomic.Bool // see recovery.go
	starting   atomic.Bool // a Replica has yet to find out whether it may vote
}

// openStore opens or creates the data folder of node self. Its errors name the file or folder, the cause and the remedy.
func openStore(dir string, self mesh.NodeID, log *slog.Logger) (*store, error) {
	s := &store{dir: dir, self: self}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, s.explain(dir, err)
	}
	path := filepath.Join(dir, logFile)
	// An operator who has removed the log wants this node to join again.
	if old, _ := filepath.Glob(filepath.Join(dir, snapshotsDir, "*-*-*")); len(old) > 0 && isEmpty(path) {
		log.Warn("moving snapshots without a log aside; the node joins again", "file", path)
		if err := s.putAside(snapshotsDir); err != nil {
			return nil, err
		}
	}
	var err error
	if s.snapshots, err = openSnapshots(dir, log); err != nil {
		return nil, s.explain(filepath.Join(dir, snapshotsDir), err)
	}
	if s.bolt, err = s.openLog(log); err != nil {
		return nil, err
	}
	s.guarded = &guardedStore{LogStore: s.bolt, StableStore: s.bolt, truncated: make(chan struct{})}
	s.logs, err = raft.NewLogCache(logCacheSize, s.guarded)
	if err = errors.Join(err, s.loadRecovering()); err != nil {
		_ = s.bolt.Close() // the first error is more informative
		return nil, s.explain(path, err)
	}
	return s, nil
}

// isEmpty reports whether a file is missing or has no content.
func isEmpty(path string) bool {
	info, err := os.Stat(path)
	return errors.Is(err, fs.ErrNotExist) || err == nil && info.Size() == 0
}

// openLog checks the log and the snapshots, compacts the log if it is large, and only then lets bbolt use it.
func (s *store) openLog(log *slog.Logger) (*boltLog, error) {
	path := filepath.Join(s.dir, logFile)
	found, id := &logScan{}, ""
	if !isEmpty(path) {
		var err error
		id = fileID(path)
		if found, err = s.inspect(lockTimeout); err != nil {
			return nil, err
		}
		compacted, err := s.compactOffline(found, log)
		if compacted != nil || err != nil {
			return compacted, err
		}
	}
	db, err := openBoltDB(path)
	if err == nil && id != "" && id != fileID(path) { // another process has replaced the file that was locked
		err = errors.Join(bolterrors.ErrTimeout, db.Close())
	}
	if err != nil {
		return nil, s.explain(path, err)
	}
	s.removeLeftovers()
	return &boltLog{path: path, db: db, sizes: found.sizes}, nil
}

// removeLeftovers removes what a crash or a full disk has left beside a complete log. The folder must be locked.
func (s *store) removeLeftovers() {
	s.snapshots.tidy()
	files, _ := os.ReadDir(s.dir)
	for _, f := range files {
		if f.Name() == logFile+disk.DraftExt || strings.HasPrefix(f.Name(), movedPrefix) {
			_ = os.Remove(filepath.Join(s.dir, f.Name())) // The next start tries again.
		}
	}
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

// setCluster stores the group's ID in the folder, before any state of the group.
func (s *store) setCluster(id string) error {
	if err := s.setRecovering(true); err != nil {
		return err
	}
	for _, kv := range [][2][]byte{{clusterKey, []byte(id)}, {nodeKey, []byte(s.self)}} {
		if err := s.guarded.Set(kv[0], kv[1]); err != nil {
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
