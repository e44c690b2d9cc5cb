package ownership

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// standBackFor is how long a node that could not store entries leaves elections to the others.
const standBackFor = 5 * time.Second

// termKey is where hashicorp/raft stores the current term.
const termKey = "CurrentTerm"

// guardedStore lets a node outlive a full disk. Raft panics if it cannot store a term, so such a term waits in memory and precedes the
// next write: no vote is given and no entry acknowledged in a term that is not stored.
type guardedStore struct {
	raft.LogStore
	raft.StableStore
	failure atomic.Pointer[writeFailure] // nil unless the latest entries were not stored

	mu    sync.Mutex   // held during a write
	term  uint64       // guarded by mu; waits to be stored unless 0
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
	if err := s.write(func() error { return s.LogStore.StoreLogs(logs) }); err != nil {
		s.failure.Store(&writeFailure{err, time.Now()})
		return err
	}
	s.failure.Store(nil)
	return nil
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
