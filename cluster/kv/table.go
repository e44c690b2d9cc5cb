package kv

import (
	"errors"
	"fmt"
	"iter"
	"maps"
	"strings"
	"unicode/utf8"

	"github.com/google/btree"
)

// Limits of a record.
const (
	MaxKeyBytes   = 128
	MaxValueBytes = 64 << 10
)

// Errors of a change.
var (
	// ErrStale means that the record has another version than a change requires.
	ErrStale = errors.New("kv: stale version")
	// ErrFull means that the space has used up its quota.
	ErrFull = errors.New("kv: the quota is used up")
	// ErrInvalid is wrapped by errors about a change that is malformed, or not for the table's format.
	ErrInvalid = errors.New("kv: invalid change")
)

// Record is a value with its key. The zero Record stands for one that does not exist.
type Record struct {
	Key     string
	Version uint64 // never 0
	Data    string
}

// Size returns about the bytes that a record takes in a snapshot or a message.
func (r Record) Size() int {
	if r.Key == "" {
		return 0
	}
	return len(r.Key) + len(r.Data) + 8
}

// Change is a write of one record. With a version, it replaces a lower one. Without, it is a compare-and-swap: it
// requires the version Expect, which is 0 for a new key, and empty data deletes the record. The new version is then at
// least the command's index in the log, so a key that was deleted never has an earlier version again.
type Change struct {
	Record
	Expect uint64
}

func (c Change) validate() error {
	if c.Key == "" || len(c.Key) > MaxKeyBytes || !utf8.ValidString(c.Key) || len(c.Data) > MaxValueBytes {
		return fmt.Errorf("%w: a record needs a key of 1 to %d bytes of UTF-8, and at most %d bytes of data",
			ErrInvalid, MaxKeyBytes, MaxValueBytes)
	}
	return nil
}

// resolve returns what the change makes of the current record.
func (c Change) resolve(current Record, index uint64) (Record, error) {
	switch {
	case c.Version != 0 && (c.Version > current.Version || c.Record == current):
		return c.Record, nil
	case c.Version != 0 || c.Expect != current.Version:
		return current, ErrStale
	case c.Data == "":
		return Record{}, nil
	}
	return Record{c.Key, max(current.Version+1, index), c.Data}, nil
}

// Command is an entry of the log. Exactly one field is set.
type Command struct {
	Changes []Change // of one space; each succeeds or fails alone
	Put04   Record   // the only write of a table that is not upgraded
	Upgrade bool
}

// Validate returns an error wrapping ErrInvalid if the command is never acceptable.
func (c Command) Validate() error {
	switch {
	case c.Upgrade:
		return nil
	case len(c.Changes) == 0:
		return c.Put04.validate()
	}
	for _, change := range c.Changes {
		if err := change.validate(); err != nil {
			return err
		}
		if SpaceOf(change.Key) != c.Space() {
			return fmt.Errorf("%w: keys of two spaces", ErrInvalid)
		}
	}
	return nil
}

func (r Record) validate() error {
	if r.Version == 0 {
		return fmt.Errorf("%w: a record needs a version", ErrInvalid)
	}
	return Change{Record: r}.validate()
}

// Space returns the name of the space that the command changes.
func (c Command) Space() string {
	if len(c.Changes) > 0 {
		return SpaceOf(c.Changes[0].Key)
	}
	return SpaceOf(c.Put04.Key)
}

// Size returns about the bytes of the command in the log.
func (c Command) Size() int {
	size := c.Put04.Size()
	for _, change := range c.Changes {
		size += change.Size()
	}
	return size
}

// Table is the replicated state. It is pure: the same commands at the same indexes give the same table on every node.
// The zero value is an empty table that is not upgraded. Copy one only with Clone.
type Table struct {
	Upgraded bool // see Store.Upgraded

	tree  *btree.BTreeG[Record] // nil while it has never had a record
	usage map[string]usage      // by space
	bytes int
}

type usage struct{ records, counted int }

// Clone returns an independent table, in constant time. It counts as a write of t.
func (t *Table) Clone() Table {
	c := *t
	if t.tree != nil {
		c.tree, c.usage = t.tree.Clone(), maps.Clone(t.usage)
	}
	return c
}

// Get returns a record, or the zero Record.
func (t *Table) Get(key string) (r Record) {
	if t.tree != nil {
		r, _ = t.tree.Get(Record{Key: key})
	}
	return r
}

// All returns the records whose keys have a prefix, in the order of the keys.
func (t *Table) All(prefix string) iter.Seq[Record] {
	return func(yield func(Record) bool) {
		if t.tree != nil {
			t.tree.AscendGreaterOrEqual(Record{Key: prefix}, func(r Record) bool {
				return strings.HasPrefix(r.Key, prefix) && yield(r)
			})
		}
	}
}

// Len returns the number of records.
func (t *Table) Len() int {
	if t.tree == nil {
		return 0
	}
	return t.tree.Len()
}

// Count returns the number of records in a space.
func (t *Table) Count(space string) int { return t.usage[space].records }

// Bytes returns the sum of the records' sizes.
func (t *Table) Bytes() int { return t.bytes }

// Growth returns what a command adds to its space. It returns ErrFull if that exceeds the quota, together with the
// bytes that other commands are about to add, and ErrInvalid if the table takes no such command yet. Only the leader
// asks, so that releases with other quotas have the same table.
func (t *Table) Growth(c Command, reserved int) (int, error) {
	if len(c.Changes) > 0 && !t.Upgraded {
		return 0, ErrInvalid
	}
	growth := 0
	for _, change := range c.Changes {
		current := t.Get(change.Key)
		next, _ := change.resolve(current, 0)
		growth += next.counted() - current.counted()
	}
	if growth > 0 && t.usage[c.Space()].counted+reserved+growth > spaceOf(c.Space()).quota {
		return 0, ErrFull
	}
	return max(growth, 0), nil
}

// Apply executes a valid command at an index of the log, and reports whether the table has changed. After ErrStale
// the command's other changes are made all the same.
func (t *Table) Apply(index uint64, c Command) (changed bool, err error) {
	switch {
	case c.Upgrade:
		return t.upgrade(index), nil
	case t.Upgraded != (len(c.Changes) > 0):
		return false, ErrInvalid
	case !t.Upgraded:
		return t.put04(c.Put04)
	}
	for _, change := range c.Changes {
		current := t.Get(change.Key)
		if next, stale := change.resolve(current, index); stale != nil {
			err = stale
		} else if next != current {
			t.set(change.Key, next)
			changed = true
		}
	}
	return changed, err
}

// Restore adds a record of a snapshot, or of a whole table that a voter sends.
func (t *Table) Restore(r Record) error {
	if err := r.validate(); err != nil {
		return err
	}
	if old := t.set(r.Key, r); old.Version != 0 || !t.Upgraded && t.Len() > maxRecords04 {
		return fmt.Errorf("%w: record %q is there twice, or there are too many", ErrInvalid, r.Key)
	}
	return nil
}

// set stores a record, or deletes the key if it has no version. It returns the former record.
func (t *Table) set(key string, r Record) (old Record) {
	if t.tree == nil {
		t.tree, t.usage = btree.NewG(16, func(a, b Record) bool { return a.Key < b.Key }), map[string]usage{}
	}
	u := t.usage[SpaceOf(key)]
	if r.Version == 0 {
		r = Record{}
		old, _ = t.tree.Delete(Record{Key: key})
	} else {
		old, _ = t.tree.ReplaceOrInsert(r)
		u.records++
	}
	if old.Version != 0 {
		u.records--
	}
	u.counted += r.counted() - old.counted()
	t.usage[SpaceOf(key)] = u
	t.bytes += r.Size() - old.Size()
	return old
}
