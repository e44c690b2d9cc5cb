package raft

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/meridian-sfu/meridian/internal/disk"
)

// The state lasts, so a snapshot is only a note that it has all entries up to an index. A follower that needs the
// snapshot gets a copy of the state as it is then (replica_net.go), and skips the entries that this has already.

const (
	noteFile     = "snapshot.json"
	incomingFile = "incoming"
	noteID       = "latest"
	incomingID   = "incoming"
)

// snapshotNote is stored as JSON.
type snapshotNote struct {
	raft.SnapshotMeta
	Applied uint64 // the state's index when the note was written; a state with a lower one is an older copy
}

// replicaSnapshots implements raft.SnapshotStore.
type replicaSnapshots struct {
	dir   string
	state State

	mu       sync.Mutex
	note     snapshotNote      // guarded by mu; zero if there is none
	incoming raft.SnapshotMeta // guarded by mu; of incomingFile
}

func openReplicaSnapshots(dir string, state State) (*replicaSnapshots, error) {
	s := &replicaSnapshots{dir: dir, state: state}
	_ = os.Remove(filepath.Join(dir, incomingFile)) // of a process that was killed
	text, err := os.ReadFile(filepath.Join(dir, noteFile))
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	} else if err != nil {
		return nil, err
	}
	return s, json.Unmarshal(text, &s.note)
}

func (s *replicaSnapshots) latest() snapshotNote {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.note
}

// keep notes that the state has all entries that a snapshot covers.
func (s *replicaSnapshots) keep(meta raft.SnapshotMeta) error {
	meta.ID, meta.Size = noteID, 0
	note := snapshotNote{meta, appliedOf(s.state).Index}
	text, err := json.Marshal(note)
	if err == nil {
		err = disk.Replace(filepath.Join(s.dir, noteFile), text, 0o600)
	}
	if err == nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.note = note
	}
	return err
}

// install makes the snapshot that has come in the state.
func (s *replicaSnapshots) install() error {
	s.mu.Lock()
	meta := s.incoming
	s.mu.Unlock()
	file := filepath.Join(s.dir, incomingFile)
	if err := s.state.Replace(file); err != nil {
		_ = os.Remove(file) // It takes much space.
		return err
	}
	return s.keep(meta)
}

// List implements raft.SnapshotStore.
func (s *replicaSnapshots) List() ([]*raft.SnapshotMeta, error) {
	if note := s.latest(); note.Index > 0 {
		return []*raft.SnapshotMeta{&note.SnapshotMeta}, nil
	}
	return nil, nil
}

// Open implements raft.SnapshotStore. The data is empty.
func (s *replicaSnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if id == incomingID {
		return new(s.incoming), http.NoBody, nil
	}
	return new(s.note.SnapshotMeta), http.NoBody, nil
}

// Create implements raft.SnapshotStore.
func (s *replicaSnapshots) Create(
	version raft.SnapshotVersion, index, term uint64, c raft.Configuration, configurationIndex uint64, _ raft.Transport,
) (raft.SnapshotSink, error) {
	return &replicaSink{store: s, meta: raft.SnapshotMeta{
		Version: version, ID: incomingID, Index: index, Term: term,
		Configuration: c, ConfigurationIndex: configurationIndex,
	}}, nil
}

// replicaSink gets the data of a leader's snapshot, and none of this node's own.
type replicaSink struct {
	store *replicaSnapshots
	meta  raft.SnapshotMeta
	file  *os.File // nil before the first Write
	own   bool
}

// ID implements raft.SnapshotSink.
func (k *replicaSink) ID() string { return k.meta.ID }

func (k *replicaSink) Write(b []byte) (n int, err error) {
	if k.file == nil {
		k.file, err = os.OpenFile(filepath.Join(k.store.dir, incomingFile), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
		if err != nil {
			return 0, err
		}
	}
	return k.file.Write(b)
}

// Close implements raft.SnapshotSink.
func (k *replicaSink) Close() error {
	switch {
	case k.own:
		return k.store.keep(k.meta)
	case k.file == nil:
		return fmt.Errorf("%w: the leader's snapshot is empty", ErrInvalid)
	}
	if err := errors.Join(k.file.Sync(), k.file.Close()); err != nil {
		return errors.Join(err, os.Remove(k.file.Name()))
	}
	k.store.mu.Lock()
	defer k.store.mu.Unlock()
	k.store.incoming = k.meta
	return nil
}

// Cancel implements raft.SnapshotSink.
func (k *replicaSink) Cancel() error {
	if k.file == nil {
		return nil
	}
	return errors.Join(k.file.Close(), os.Remove(k.file.Name()))
}

// ownSnapshot implements raft.FSMSnapshot.
type ownSnapshot struct{}

// Persist implements raft.FSMSnapshot.
func (ownSnapshot) Persist(sink raft.SnapshotSink) error {
	k, ok := sink.(*replicaSink)
	if !ok {
		return errors.ErrUnsupported
	}
	k.own = true
	return nil
}

// Release implements raft.FSMSnapshot.
func (ownSnapshot) Release() {}
