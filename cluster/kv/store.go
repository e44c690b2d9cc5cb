package kv

import (
	"context"
	"iter"
	"log/slog"
	"math"
	"sync"

	"github.com/meridian-sfu/meridian/internal/wait"
)

// Log orders the commands of a mesh. It passes them to each node's Store with Reset and Apply.
type Log interface {
	// Commit has a command executed, and returns the error of Table.Growth or Table.Apply. By then this node's store
	// has it, unless that is more than a second behind. After any other error it may still take effect.
	Commit(ctx context.Context, c Command) error
	// Sync returns when this node's store has all that was committed before the call.
	Sync(ctx context.Context) error
	// CaughtUp reports whether the store has all that was committed before this node started, or joined its group.
	// Store.Wake is called when that becomes true.
	CaughtUp() bool
}

// Store is one node's access to the records. It is safe for concurrent use.
type Store struct {
	raft     Log
	log      *slog.Logger
	turns    wait.Slots[string] // by key
	toSettle chan struct{}
	toSave   chan struct{}

	saving sync.Mutex // taken before mu
	file   file       // guarded by saving

	// The fields below are guarded by mu.
	mu         sync.RWMutex
	state                    // what readers see
	packed     Table         // the group's table while it is not upgraded
	group      string        // the group that index refers to
	index      uint64        // of the latest command
	advanced   chan struct{} // closed when index changes; nil while nobody waits
	watchers   []*Watcher
	settled    bool     // pending was compared with the group's table
	journal    []Record // changes that the file lacks; a deletion has no version
	rewrite    bool     // the file has to be written anew
	unsaved    error    // why the file is outdated
	unimported error    // why the group lacks records of the node's copy
}

// state is what a node knows.
type state struct {
	records Table // the group's
	pending Table // those of kept spaces that the group may lack; until current, the node's whole copy
	current bool  // records have caught up
	// foreign is set while a copy that shares no origin with the group has records of a keepOnce space to give. Until then
	// it takes none of the group's marks, so that the next process goes on with the import.
	foreign bool
	since   uint64 // the index at which records have caught up
}

// New returns a store that keeps its copy in a directory, or none if dir is empty. It fails if the copy cannot be read.
func New(raft Log, dir string, log *slog.Logger) (*Store, error) {
	s := &Store{
		raft: raft, log: log, file: file{dir: dir},
		toSettle: make(chan struct{}, 1), toSave: make(chan struct{}, 1),
	}
	var err error
	if dir != "" {
		s.pending, err = ReadCopy(dir)
	}
	return s, err
}

// Run commits what is pending, and keeps the copy up to date, until ctx ends.
func (s *Store) Run(ctx context.Context) {
	var wg sync.WaitGroup
	wg.Go(func() { s.keepFile(ctx) })
	s.settleLoop(ctx)
	wg.Wait()
}

// Get returns a record as this node knows it, or the zero Record.
func (s *Store) Get(key string) Record {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.get(key)
}

// All returns the records whose keys have a prefix, as they are now.
func (s *Store) All(prefix string) iter.Seq[Record] { return s.snapshot().all(prefix) }

// Count returns the number of committed records in a space.
func (s *Store) Count(space string) int {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.records.Count(space)
}

// Index returns the index in the log up to which this node has the commands.
func (s *Store) Index() uint64 {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.index
}

// Since returns an index up to which the group's changes came before this node had caught up with it.
func (s *Store) Since() uint64 {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if !s.current {
		return math.MaxUint64
	}
	return s.since
}

// Await returns when Index has reached an index, or with the error of ctx.
func (s *Store) Await(ctx context.Context, index uint64) error {
	for {
		s.mu.Lock()
		if s.advanced == nil {
			s.advanced = make(chan struct{})
		}
		reached, advanced := s.index >= index, s.advanced
		s.mu.Unlock()
		if reached {
			return nil
		}
		select {
		case <-advanced:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Sync returns when this node has all that was committed before the call. It costs one entry of the log.
func (s *Store) Sync(ctx context.Context) error { return s.raft.Sync(ctx) }

// CaughtUp reports whether this node has all that was committed before it started, and has given the group what its
// copy has more, or has tried. It stays true without a quorum, and is false again while the node changes its group.
func (s *Store) CaughtUp() bool {
	if !s.raft.CaughtUp() {
		return false
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.settled
}

// Upgraded reports whether the mesh has passed its point of no return: it refuses nodes of release 0.4. The leader
// commits that when the last one has left.
func (s *Store) Upgraded() bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.records.Upgraded
}

// Problems returns why the node's copy is outdated, and why the group lacks records of it. As a rule both are nil.
func (s *Store) Problems() (unsaved, unimported error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.unsaved, s.unimported
}

// Reset is for the Log: it replaces the records by a group's table at an index, unless the store has a later one.
// It takes the table over. Reset and Apply are not called concurrently.
func (s *Store) Reset(group string, index uint64, t Table) {
	records, packed := t, Table{}
	if !t.Upgraded {
		records, packed = t.unpacked(), t
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if group == s.group && index < s.index {
		return
	}
	for _, w := range s.watchers {
		w.resetLocked()
	}
	if group != s.group && s.group != "" {
		s.leaveGroupLocked()
	}
	s.group, s.records, s.packed, s.rewrite = group, records, packed, true
	s.advanceLocked(index)
	wait.Wake(s.toSave)
	wait.Wake(s.toSettle)
}

// Apply is for the Log: it executes the next command of a group. The zero Command only advances the index.
func (s *Store) Apply(group string, index uint64, c Command) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if group != s.group || index <= s.index {
		return
	}
	if c.Put04.Version != 0 {
		s.apply04Locked(c.Put04)
	}
	for _, change := range c.Changes {
		if next, err := change.resolve(s.records.Get(change.Key), index); err == nil {
			s.setLocked(&s.records, change.Key, next)
		}
	}
	s.advanceLocked(index)
}

// Wake is for the Log: it says that the store has caught up.
func (s *Store) Wake() {
	s.mu.RLock()
	defer s.mu.RUnlock()
	s.wakeWatchersLocked()
	wait.Wake(s.toSettle)
}

// Table is for the Log: it returns the group's table as this node knows it.
func (s *Store) Table() Table {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.records.Upgraded {
		return s.records.Clone()
	}
	return s.packed.Clone()
}

func (s *Store) advanceLocked(index uint64) {
	if s.index = index; s.advanced != nil {
		close(s.advanced)
		s.advanced = nil
	}
}

// setLocked changes a record of s.records or s.pending, for the watchers and the file too.
func (s *Store) setLocked(t *Table, key string, r Record) {
	committed, pending := s.records.Get(key), s.pending.Get(key)
	wasShown, wasCopied := shown(committed, pending), s.copied(committed, pending)
	if t.set(key, r); t == &s.records {
		committed = r
	} else {
		pending = r
	}
	if shown(committed, pending) != wasShown {
		for _, w := range s.watchers {
			w.noteLocked(key, wasShown)
		}
	}
	if now := s.copied(committed, pending); now != wasCopied && s.file.dir != "" {
		if now.Key = key; !s.rewrite {
			s.journal = append(s.journal, now)
		}
		wait.Wake(s.toSave)
	}
}

func (s *Store) snapshot() *state {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.clone()
}

func (st *state) clone() *state {
	other := *st
	other.records, other.pending = st.records.Clone(), st.pending.Clone()
	return &other
}

func (st *state) get(key string) Record { return shown(st.records.Get(key), st.pending.Get(key)) }

func (st *state) all(prefix string) iter.Seq[Record] { return st.each(prefix, shown) }

// shown returns which of a key's two records readers see.
func shown(committed, pending Record) Record {
	if pending.Version > committed.Version && spaceOf(pending.Key).keep == keepHighest {
		return pending
	}
	return committed
}

// each returns what choose makes of the two records of each key with a prefix, except zero records.
func (st *state) each(prefix string, choose func(committed, pending Record) Record) iter.Seq[Record] {
	return func(yield func(Record) bool) {
		for r := range st.records.All(prefix) {
			if r = choose(r, st.pending.Get(r.Key)); r.Version != 0 && !yield(r) {
				return
			}
		}
		for r := range st.pending.All(prefix) {
			if st.records.Get(r.Key).Version != 0 {
				continue
			}
			if r = choose(Record{}, r); r.Version != 0 && !yield(r) {
				return
			}
		}
	}
}
