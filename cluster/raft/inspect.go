package raft

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
)

// logScan is what a pass over the log's file has found.
type logScan struct {
	conf      map[string]string // the stable store
	last      uint64            // index of the last entry; 0 if there is none
	sizes     logSizes
	committed commitBound
	buffer    entryBuffer
	sum       uint64 // boltFile.sum
}

// inspect checks everything that Raft will read, and finds out which group it belongs to. It changes no file, and its
// memory does not grow with the log. It waits at most patience for another process to release the folder.
func (s *store) inspect(patience time.Duration) (*logScan, error) {
	path := filepath.Join(s.dir, logFile)
	// Opened read-only, bbolt locks the file and checks only its first two pages.
	lock, err := bbolt.Open(path, 0o600, &bbolt.Options{Timeout: patience, ReadOnly: true})
	if err == nil {
		defer func() { _ = lock.Close() }() // was only read
	} else if !damaged(err) {
		return nil, s.explain(path, err)
	}
	if err := s.checkSnapshot(); err != nil {
		return nil, err
	}
	found, err := s.scanLog(path)
	if err != nil {
		return nil, s.explain(path, err)
	}
	hasTerm := found.conf[termKey] != "" && found.conf[termKey] != string(bigEndian(0))
	if s.hasState = hasTerm || found.last > 0 || s.snapshot.Index > 0; !s.hasState {
		return found, nil
	}
	if s.cluster = found.conf[string(clusterKey)]; s.cluster == "" {
		return nil, s.unusable(path, errors.New("the group of its log is missing"))
	}
	if owner := found.conf[string(nodeKey)]; owner != "" && owner != string(s.self) { // earlier releases store none
		return nil, fmt.Errorf("ownership: data folder %s belongs to node %s, this is %s: "+
			"correct node.id, give each node a folder of its own, or "+remedy, s.dir, owner, s.self, s.dir)
	}
	return found, nil
}

// checkSnapshot finds the latest snapshot, and reads it.
func (s *store) checkSnapshot() error {
	if s.snapshots == nil {
		return nil
	}
	list, err := s.snapshots.List()
	if err != nil {
		return s.explain(filepath.Join(s.dir, snapshotsDir), err)
	}
	if len(list) == 0 {
		return nil
	}
	s.snapshot = *list[0]
	if err := s.restore(newFSM(nil)); err != nil {
		return s.unusable(filepath.Join(s.dir, snapshotsDir, s.snapshot.ID), err)
	}
	return nil
}

// restore gives a new fsm the table of s.snapshot, if there is one.
func (s *store) restore(f *fsm) error {
	if s.snapshot.ID == "" {
		return nil
	}
	_, r, err := s.snapshots.Open(s.snapshot.ID) // also verifies the checksum
	if err != nil {
		return err
	}
	return f.Restore(r)
}

// scanLog reads the log's file. Raft panics if an entry after the snapshot is missing or malformed.
func (s *store) scanLog(path string) (*logScan, error) {
	file, err := os.Open(path) // #nosec G304 -- in the data folder
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }() // was only read
	f, err := openLogPages(file, os.O_RDONLY)
	if err != nil {
		return nil, err
	}
	defer f.moved.close()
	found := &logScan{conf: map[string]string{}, sum: f.sum}
	return found, f.walk(func(leaf boltLeafPage) error {
		for i, key := range leaf.keys {
			switch leaf.bucket {
			case confBucket:
				found.conf[string(key)] = string(leaf.values[i])
			case logsBucket:
				if err := s.scanEntry(found, key, leaf.values[i]); err != nil {
					return err
				}
			}
		}
		return nil
	})
}

func (s *store) scanEntry(found *logScan, key, value []byte) error {
	if len(key) != 8 {
		return errors.New("the key of an entry is invalid")
	}
	index, want := binary.BigEndian.Uint64(key), max(found.last, s.snapshot.Index)+1
	found.last = index
	found.sizes.add(index, len(value))
	switch {
	case index < want: // Earlier entries are kept for followers, and may have gaps.
		return nil
	case index > want:
		return fmt.Errorf("its log goes on at entry %d, and no valid snapshot in %s covers the entries before",
			index, filepath.Join(s.dir, snapshotsDir))
	}
	l, err := found.buffer.decode(key, value)
	if err == nil {
		found.committed.note(l)
	}
	return err
}

// entryBuffer holds the data of one entry at a time, so that a pass over a large log makes no garbage.
type entryBuffer []byte

// decode returns a stored entry, and checks it. The entry is valid until the next call.
func (b *entryBuffer) decode(key, value []byte) (l *raft.Log, err error) {
	index := binary.BigEndian.Uint64(key)
	defer func() {
		if p := recover(); p != nil { // go-msgpack and raft.DecodeConfiguration panic on unexpected bytes
			err = fmt.Errorf("entry %d cannot be read: %v", index, p)
		}
	}()
	*b = slices.Grow((*b)[:0], len(value))
	l = &raft.Log{Data: *b}
	if err := codec.NewDecoderBytes(value, entryCodec).Decode(l); err != nil {
		return nil, fmt.Errorf("entry %d: %w", index, err)
	}
	if l.Index != index || l.Type > raft.LogConfiguration {
		return nil, fmt.Errorf("entry %d is invalid", index)
	}
	if l.Type == raft.LogConfiguration {
		raft.DecodeConfiguration(l.Data)
	}
	return l, nil
}
