package raft

import (
	"github.com/meridian-sfu/meridian/cluster/kv"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// A subscriber that is further behind gets the whole table instead.
const (
	maxQueuedChanges = 1024
	maxQueuedBytes   = 8 << 20 // more than the table has
)

// change is one change of the table. One without a room or a record only advances the index.
type change struct {
	room    mesh.RoomName
	entry   Entry // zero if removed
	removed bool
	write   kv.Command // if it is set, the change is of records and not of a room
	index   uint64     // Raft index of the command
}

// batch is a sequence of changes, or the whole table.
type batch struct {
	reset   bool     // entries and records are the whole table at index
	entries []Entry  // if reset
	records kv.Table // if reset
	changes []change // if not reset, in log order
	index   uint64
}

// subscription is one reader's bounded queue of table changes. Its first batch is the whole table.
type subscription struct {
	fsm   *fsm
	queue []change // guarded by fsm.mu
	bytes int      // guarded by fsm.mu; of the settings and records in queue
	lost  bool     // guarded by fsm.mu; the queue overflowed or the table was replaced
	wake  chan struct{}
}

func (f *fsm) subscribe() *subscription {
	s := &subscription{fsm: f, lost: true, wake: make(chan struct{}, 1)}
	s.wake <- struct{}{}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.subs[s] = struct{}{}
	return s
}

func (s *subscription) close() {
	s.fsm.mu.Lock()
	defer s.fsm.mu.Unlock()
	delete(s.fsm.subs, s)
}

func (s *subscription) pushLocked(c change) {
	switch {
	case s.lost:
		return
	case len(s.queue) == maxQueuedChanges, s.bytes > maxQueuedBytes+s.fsm.usage.bytes():
		s.loseLocked()
		return
	}
	s.queue = append(s.queue, c)
	s.bytes += len(c.entry.Settings) + c.write.Size()
	s.signal()
}

func (s *subscription) loseLocked() {
	s.lost, s.queue, s.bytes = true, nil, 0
	s.signal()
}

func (s *subscription) signal() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// take returns the queued changes; ok is false if there are none.
func (s *subscription) take() (b batch, ok bool) {
	s.fsm.mu.Lock()
	defer s.fsm.mu.Unlock()
	t := s.fsm.table
	switch {
	case s.lost:
		s.lost = false
		return batch{reset: true, entries: sortedEntries(t), records: t.records.Clone(), index: t.index}, true
	case len(s.queue) == 0:
		return batch{}, false
	}
	b = batch{changes: s.queue, index: s.queue[len(s.queue)-1].index}
	s.queue, s.bytes = nil, 0
	return b, true
}
