package raft

import (
	"fmt"
	"io"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/meridian-sfu/meridian/internal/wait"
)

// fsm is the table as a Raft state machine. Raft's FSM goroutine calls Apply and Restore; subscribers read from other goroutines.
type fsm struct {
	mu      sync.Mutex
	table   *table                     // guarded by mu
	usage   usage                      // guarded by mu; of table
	growing usage                      // guarded by mu; what the commands in flight on this leader will add
	writing map[string]int             // guarded by mu; the same for the spaces of the key-value store
	subs    map[*subscription]struct{} // guarded by mu

	upgradedAt    uint64 // guarded by mu; index of the upgrade, unless that came with a snapshot
	missedUpgrade bool   // guarded by mu; see errMissedUpgrade

	undecodable func(err error) // called for log entries that this release cannot read; must not block
	applied     chan struct{}   // signalled after each change of the table
}

var _ raft.ConfigurationStore = (*fsm)(nil)

func newFSM(undecodable func(error)) *fsm {
	return &fsm{
		table: newTable(), writing: map[string]int{}, subs: make(map[*subscription]struct{}),
		undecodable: undecodable, applied: make(chan struct{}, 1),
	}
}

// Apply implements raft.FSM. It returns a result.
func (f *fsm) Apply(l *raft.Log) any {
	c, err := decodeCommand(l.Data)
	if err != nil {
		f.undecodable(err)
	}
	return f.apply(l.Index, c) // an unreadable command is the zero command, which is invalid and changes nothing
}

func (f *fsm) apply(index uint64, c command) result {
	defer wait.Wake(f.applied)
	f.mu.Lock()
	defer f.mu.Unlock()
	entry := f.table.entries[c.room]
	r := f.table.apply(index, c)
	f.usage.replace(entry, f.table.entries[c.room])
	f.usage.records = f.table.records.Bytes()
	f.noteUpgradeLocked(c.write, r)
	news := change{index: r.index}
	if r.changed {
		news = change{entry: r.entry, room: c.room, removed: r.removed, write: c.write, index: r.index}
	}
	for s := range f.subs {
		s.pushLocked(news)
	}
	return r
}

// StoreConfiguration implements raft.ConfigurationStore. Without it Raft takes no snapshot between a change of the
// configuration and the next command.
func (f *fsm) StoreConfiguration(uint64, raft.Configuration) {}

// Snapshot implements raft.FSM.
func (f *fsm) Snapshot() (raft.FSMSnapshot, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return &fsmSnapshot{table: f.table.clone()}, nil
}

// Restore implements raft.FSM.
func (f *fsm) Restore(r io.ReadCloser) error {
	t, err := readSnapshot(r)
	if cerr := r.Close(); err == nil && cerr != nil {
		err = fmt.Errorf("ownership: read snapshot: %w", cerr)
	}
	if err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.table, f.usage = t, usageOf(t)
	for s := range f.subs {
		s.loseLocked()
	}
	return nil
}

// lookup returns the room's entry in the table.
func (f *fsm) lookup(c command) (Entry, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	e, ok := f.table.entries[c.room]
	return e, ok
}

// liveBytes returns about the size that a snapshot would have.
func (f *fsm) liveBytes() int64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return int64(f.usage.bytes())
}

// index returns the Raft index of the last command applied.
func (f *fsm) index() uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.table.index
}

type fsmSnapshot struct{ table *table }

// Persist implements raft.FSMSnapshot.
func (s *fsmSnapshot) Persist(sink raft.SnapshotSink) error {
	if err := writeSnapshot(sink, s.table); err != nil {
		_ = sink.Cancel() // the first error is more informative
		return err
	}
	return sink.Close()
}

// Release implements raft.FSMSnapshot.
func (s *fsmSnapshot) Release() {}
