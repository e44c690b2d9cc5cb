package raft

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// standBackFor is how long a node that could not store entries leaves elections to the others.
const standBackFor = 5 * time.Second

// termKey is where hashicorp/raft stores the current term.
const termKey = "CurrentTerm"

// errTruncated ends a Raft instance that has deleted conflicting entries and could not store the leader's. hashicorp/raft v1.7.3 then counts
// the deleted ones as present, and refuses every later request. The next instance reads the end of the log from the disk.
var errTruncated = errors.New("ownership: the log is shorter than Raft assumes")

// guardedStore lets a node outlive a full disk. Raft panics if it cannot store a term, so such a term waits in memory and precedes the
// next write: no vote is given and no entry acknowledged in a term that is not stored.
type guardedStore struct {
	raft.LogStore
	raft.StableStore
	failure   atomic.Pointer[writeFailure] // nil unless the latest entries were not stored
	truncated chan struct{}                // closed when errTruncated applies
	overfull  func() error                 // guarded by mu; see compactor.overfull; may be nil

	mu    sync.Mutex   // held during a write
	term  uint64       // guarded by mu; waits to be stored unless 0
	cut   bool         // guarded by mu; the end of the log was deleted, and nothing was appended since
	fault func() error // guarded by mu; fails writes in tests; may be nil
}

type writeFailure struct {
	err error
	at  time.Time
}

// StoreLog implements raft.LogStore.
func (s *guardedStore) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore.
func (s *guardedStore) StoreLogs(logs []*raft.Log) error {
	if s.isTruncated() { // These entries could leave a gap.
		return errTruncated
	}
	err := s.write(func() error {
		if s.overfull != nil {
			if err := s.overfull(); err != nil {
				return err
			}
		}
		return s.LogStore.StoreLogs(logs)
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil {
		s.failure.Store(nil)
	} else if s.failure.Store(&writeFailure{err, time.Now()}); s.cut {
		close(s.truncated)
	}
	s.cut = false
	return err
}

// DeleteRange implements raft.LogStore.
func (s *guardedStore) DeleteRange(first, last uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	end, err := s.LastIndex()
	if err == nil {
		err = s.LogStore.DeleteRange(first, last)
	}
	s.cut = s.cut || err == nil && last >= end
	return err
}

func (s *guardedStore) isTruncated() bool {
	select {
	case <-s.truncated:
		return true
	default:
		return false
	}
}

// Set implements raft.StableStore.
func (s *guardedStore) Set(key, value []byte) error {
	return s.write(func() error { return s.StableStore.Set(key, value) })
}

// SetUint64 implements raft.StableStore.
func (s *guardedStore) SetUint64(key []byte, value uint64) error {
	if string(key) != termKey {
		return s.write(func() error { return s.StableStore.SetUint64(key, value) })
	}
	s.mu.Lock()
	s.term = value
	s.mu.Unlock()
	_ = s.write(func() error { return nil }) // the next write tries again
	return nil
}

func (s *guardedStore) write(do func() error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fault != nil {
		if err := s.fault(); err != nil {
			return err
		}
	}
	if s.term != 0 {
		if err := s.StableStore.SetUint64([]byte(termKey), s.term); err != nil {
			return err
		}
		s.term = 0
	}
	return do()
}

// RequestPreVote implements raft.WithPreVote. A node whose disk is full would win elections and then commit nothing.
func (t raftTransport) RequestPreVote(id raft.ServerID, target raft.ServerAddress, req *raft.RequestPreVoteRequest, res *raft.RequestPreVoteResponse) error {
	if f := t.store.guarded.failure.Load(); f != nil && time.Since(f.at) < standBackFor {
		return nil // not granted
	}
	return t.NetworkTransport.RequestPreVote(id, target, req, res)
}
