package raft

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/meridian-sfu/meridian/internal/meshpb/ownershippb"
)

// Record is a small value that the group keeps beside the rooms, and that every node knows. A record is never removed.
type Record struct {
	Key     string
	Version uint64 // never 0
	Data    string // opaque to this package; at most MaxRecordBytes
}

// Limits of records.
const (
	MaxRecords        = 4096
	MaxRecordBytes    = 64 << 10
	maxRecordKeyBytes = 128
)

// Errors of Put.
var (
	// ErrStaleVersion means that the group has a later version of the record, or the same one with other data.
	ErrStaleVersion = errors.New("ownership: stale version")
)

// Put stores a record if its version is above the stored one. Repeating it has the same result. When it returns nil or ErrStaleVersion, Records
// has that version or a later one, unless this node's view is more than a second behind. It returns ErrTableFull if there are MaxRecords others,
// otherwise errors like Claim.
func (o *Ownership) Put(ctx context.Context, r Record) error {
	_, err := o.call(ctx, command{kind: opPut, record: r})
	if errors.Is(err, ErrStaleEpoch) {
		err = ErrStaleVersion
	} else if err != nil {
		return err
	}
	o.waitForView(ctx, func(v *view) bool { return v.records[r.Key].Version >= r.Version })
	return err
}

// Update stores what change makes of a record's data, and calls it again if another node was first. It returns the
// errors of change and of Put. The updates of one node take turns, so that none of many loses for ever.
// Two nodes that make the same data of the same version both succeed.
func (o *Ownership) Update(ctx context.Context, key string, change func(data string) (string, error)) error {
	release, err := o.updates.Take(ctx, key, 1, 1)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrNoLeader, err)
	}
	defer release()
	for {
		old := o.Record(key)
		data, err := change(old.Data)
		if err != nil || data == old.Data {
			return err
		}
		if err := o.Put(ctx, Record{Key: key, Version: old.Version + 1, Data: data}); !errors.Is(err, ErrStaleVersion) {
			return err
		}
	}
}

// Records returns the records known to this node, sorted by key, and a channel that is closed when they change or the node catches up.
// known is false until the node has got a group's table. When that group gives way to another, the records are those of the other.
func (o *Ownership) Records() (all []Record, known bool, changed <-chan struct{}) {
	v := o.view
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.records.sorted(), v.cluster != "", v.recordsChanged
}

// Record returns the record with a key as known to this node. Its Version is 0 if there is none.
func (o *Ownership) Record(key string) Record {
	o.view.mu.Lock()
	defer o.view.mu.Unlock()
	return o.view.records[key]
}

func (r Record) validate() error {
	if r.Key == "" || len(r.Key) > maxRecordKeyBytes || r.Version == 0 || len(r.Data) > MaxRecordBytes {
		return fmt.Errorf("%w: a record needs a version, a key of 1 to %d bytes, and at most %d bytes of data", ErrInvalid, maxRecordKeyBytes, MaxRecordBytes)
	}
	return nil
}

func (r Record) size() int { return len(r.Key) + len(r.Data) }

func (r Record) toProto() *ownershippb.Record {
	return &ownershippb.Record{Key: r.Key, Version: r.Version, Data: []byte(r.Data)}
}

func recordFromProto(m *ownershippb.Record) Record {
	return Record{Key: m.GetKey(), Version: m.GetVersion(), Data: string(m.GetData())}
}

// records has records by their keys.
type records map[string]Record

// put executes the command for a valid record.
func (all records) put(r Record) result {
	current, exists := all[r.Key]
	switch {
	case current == r:
		return result{outcome: outcomeOK}
	case current.Version >= r.Version:
		return result{outcome: outcomeStale}
	case !exists && len(all) >= MaxRecords:
		return result{outcome: outcomeFull}
	}
	all[r.Key] = r
	return result{outcome: outcomeOK, changed: true}
}

// restore adds a record of a snapshot, or of a whole table.
func (all records) restore(m *ownershippb.Record) error {
	r := recordFromProto(m)
	if err := r.validate(); err != nil {
		return err
	}
	if _, twice := all[r.Key]; twice || !all.put(r).changed {
		return fmt.Errorf("%w: record %q is there twice, or there are more than %d", ErrInvalid, r.Key, MaxRecords)
	}
	return nil
}

func (all records) sorted() []Record {
	return slices.SortedFunc(maps.Values(all), func(a, b Record) int { return cmp.Compare(a.Key, b.Key) })
}

func (v *view) announceRecordsLocked() {
	close(v.recordsChanged)
	v.recordsChanged = make(chan struct{})
}
