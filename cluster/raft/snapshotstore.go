package raft

import (
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/hashicorp/raft"
)

// snapshotStore keeps only the latest snapshot on disk. The log does not reach back to an earlier one.
type snapshotStore struct {
	*raft.FileSnapshotStore
	dir string

	mu      sync.Mutex
	readers map[*snapshotReader]struct{} // guarded by mu; those that are open
}

// snapshotReader is an open snapshot. It may be closed twice, and during a Read.
type snapshotReader struct {
	io.ReadCloser
	id    string
	store *snapshotStore
}

func openSnapshots(dataDir string, log *slog.Logger) (*snapshotStore, error) {
	files, err := raft.NewFileSnapshotStoreWithLogger(dataDir, 1, newHCLog(log))
	if err != nil {
		return nil, err
	}
	return &snapshotStore{
		FileSnapshotStore: files, dir: filepath.Join(dataDir, snapshotsDir), readers: map[*snapshotReader]struct{}{},
	}, nil
}

// Open implements raft.SnapshotStore.
func (s *snapshotStore) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, file, err := s.FileSnapshotStore.Open(id)
	if err != nil {
		return nil, nil, err
	}
	r := &snapshotReader{ReadCloser: file, id: id, store: s}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.readers[r] = struct{}{}
	return meta, r, nil
}

// Close implements io.Closer.
func (r *snapshotReader) Close() error {
	r.store.mu.Lock()
	defer r.store.mu.Unlock()
	return r.closeLocked()
}

func (r *snapshotReader) closeLocked() error {
	if _, open := r.store.readers[r]; !open {
		return nil
	}
	delete(r.store.readers, r)
	return r.ReadCloser.Close()
}

// tidy frees the space of all but the latest snapshot. None may be being written. What it cannot remove, the next call
// tries again.
func (s *snapshotStore) tidy() {
	_ = s.ReapSnapshots()
	dirs, _ := os.ReadDir(s.dir)
	for _, d := range dirs {
		if dir := filepath.Join(s.dir, d.Name()); strings.HasSuffix(dir, ".tmp") {
			// hashicorp/raft v1.7.3 neither removes nor closes a snapshot for which the disk was too full.
			_ = os.Truncate(filepath.Join(dir, "state.bin"), 0)
			_ = os.RemoveAll(dir)
		}
	}
	// A slow follower would keep a removed snapshot on the disk, and could not go on from it.
	s.mu.Lock()
	defer s.mu.Unlock()
	for r := range s.readers {
		if _, err := os.Stat(filepath.Join(s.dir, r.id)); os.IsNotExist(err) {
			_ = r.closeLocked()
		}
	}
}
