package raft

import (
	"context"
	"errors"
	"fmt"
	"iter"

	"github.com/meridian-sfu/meridian/cluster/kv"
	"github.com/meridian-sfu/meridian/internal/meshpb/ownershippb"
)

// This file makes the group the log of the key-value store.

// Store returns the key-value store, which works while Run runs.
func (o *Ownership) Store() *kv.Store { return o.records }

// recordLog is the group as the store sees it.
type recordLog struct{ *Ownership }

var _ kv.Log = recordLog{}

// Commit implements kv.Log.
func (l recordLog) Commit(ctx context.Context, c kv.Command) error {
	a, err := l.call(ctx, command{kind: opPut, write: c})
	l.waitForView(ctx, func(v *view) bool { return a.index == 0 || v.cluster == a.cluster && v.index >= a.index })
	switch {
	case errors.Is(err, ErrStaleEpoch):
		return kv.ErrStale
	case errors.Is(err, ErrTableFull):
		return kv.ErrFull
	case errors.Is(err, ErrInvalid):
		return fmt.Errorf("%w: %w", kv.ErrInvalid, err)
	}
	return err
}

// write executes a valid command of the store.
func (t *table) write(c kv.Command) result {
	changed, err := t.records.Apply(t.index, c)
	r := result{outcome: outcomeInvalid, changed: changed}
	switch {
	case err == nil:
		r.outcome = outcomeOK
	case errors.Is(err, kv.ErrStale):
		r.outcome = outcomeStale
	case errors.Is(err, kv.ErrFull):
		r.outcome = outcomeFull
	}
	return r
}

// take passes a batch of a group on to the store, and then to the view: whoever waits for that finds the records too.
// It returns the number of new epochs.
func (o *Ownership) take(cluster string, b batch) int {
	if b.reset {
		o.records.Reset(cluster, b.index, b.records)
	}
	for _, c := range b.changes {
		o.records.Apply(cluster, c.index, c.write)
	}
	return o.view.apply(cluster, b)
}

func setWrite(m *ownershippb.Command, c kv.Command) {
	switch {
	case c.Upgrade:
		m.Op = &ownershippb.Command_Upgrade{Upgrade: &ownershippb.Upgrade{}}
	case len(c.Changes) > 0:
		m.Op = &ownershippb.Command_Write{Write: writeToProto(c.Changes)}
	default:
		m.Op = &ownershippb.Command_Put{Put: recordToProto(c.Put04)}
	}
}

func writeToProto(changes []kv.Change) *ownershippb.Write {
	m := &ownershippb.Write{Changes: make([]*ownershippb.Change, len(changes))}
	for i, c := range changes {
		m.Changes[i] = &ownershippb.Change{Key: c.Key, Version: c.Version, Data: []byte(c.Data), Expect: c.Expect}
	}
	return m
}

func writeFromProto(m *ownershippb.Write) (c kv.Command) {
	for _, change := range m.GetChanges() {
		r := kv.Record{Key: change.GetKey(), Version: change.GetVersion(), Data: string(change.GetData())}
		c.Changes = append(c.Changes, kv.Change{Record: r, Expect: change.GetExpect()})
	}
	return c
}

func recordToProto(r kv.Record) *ownershippb.Record {
	return &ownershippb.Record{Key: r.Key, Version: r.Version, Data: []byte(r.Data)}
}

func recordFromProto(m *ownershippb.Record) kv.Record {
	return kv.Record{Key: m.GetKey(), Version: m.GetVersion(), Data: string(m.GetData())}
}

// recordFrames returns frames that have all records of a table, and nothing else.
func recordFrames(t *kv.Table) iter.Seq[*ownershippb.WatchFrame] {
	return func(yield func(*ownershippb.WatchFrame) bool) {
		var some []kv.Change
		size, left := 0, t.Len()
		for r := range t.All("") {
			some, size, left = append(some, kv.Change{Record: r}), size+r.Size(), left-1
			var f *ownershippb.WatchFrame
			switch {
			case !t.Upgraded:
				f = &ownershippb.WatchFrame{Record: recordToProto(r)}
			case size >= settingsPerFrame || left == 0:
				f = &ownershippb.WatchFrame{Write: writeToProto(some)}
			default:
				continue
			}
			if some, size = some[:0], 0; !yield(f) {
				return
			}
		}
	}
}

// recordsFromFrame adds the records of a frame to a whole table. If the frame is none of those, it returns its command.
func recordsFromFrame(f *ownershippb.WatchFrame, whole *kv.Table) (kv.Command, error) {
	c := writeFromProto(f.GetWrite())
	if m := f.GetRecord(); m != nil {
		c = kv.Command{Put04: recordFromProto(m)}
	}
	if !f.GetReset_() {
		if c.Size() == 0 {
			return kv.Command{}, nil
		}
		return c, c.Validate()
	}
	whole.Upgraded = f.GetUpgraded()
	if f.GetRecord() != nil {
		return kv.Command{}, whole.Restore(c.Put04)
	}
	for _, change := range c.Changes {
		if err := whole.Restore(change.Record); err != nil {
			return kv.Command{}, err
		}
	}
	return kv.Command{}, nil
}
