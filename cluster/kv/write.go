package kv

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/meridian-sfu/meridian/internal/wait"
)

const (
	batchBytes  = 48 << 10               // of a command with several changes
	formatPause = 100 * time.Millisecond // before a command is repeated that has met the upgrade
)

// Put stores records of one space, each if its version is above the stored one. Repeating it has the same result.
// It returns ErrStale if the group has a later version of one, or the same with other data; the others are stored.
// It also returns ErrFull, an error wrapping ErrInvalid, or that of the Log if no quorum answers until ctx ends.
func (s *Store) Put(ctx context.Context, records ...Record) error {
	changes := make([]Change, len(records))
	for i, r := range records {
		if err := r.validate(); err != nil {
			return err
		}
		changes[i].Record = r
	}
	return s.commit(ctx, changes)
}

// Delete removes records of one space, each if it still has its version. Errors: as Put.
func (s *Store) Delete(ctx context.Context, records ...Record) error {
	changes := make([]Change, len(records))
	for i, r := range records {
		changes[i] = Change{Record{Key: r.Key}, r.Version}
	}
	return s.commit(ctx, changes)
}

// Update replaces a record's data by compare-and-swap, and calls change again if another node was first. Empty data
// stands for no record. The updates of one node take turns, so that none of many loses for ever. Two nodes that make
// the same data both succeed. It returns the errors of change, and those of Put but ErrStale.
func (s *Store) Update(ctx context.Context, key string, change func(data string) (string, error)) error {
	release, err := s.turns.Take(ctx, key, 1, 1)
	if err != nil {
		return fmt.Errorf("kv: wait for earlier updates: %w", err)
	}
	defer release()
	for {
		old := s.Get(key)
		data, err := change(old.Data)
		if err != nil || data == old.Data {
			return err
		}
		err = s.commit(ctx, []Change{{Record{Key: key, Data: data}, old.Version}})
		if !errors.Is(err, ErrStale) {
			return err
		}
		if s.Get(key).Data == data { // This may be the work of an attempt whose answer was lost.
			return nil
		}
	}
}

// commit executes changes, in as many commands as they need. When it returns, the node's copy has them.
func (s *Store) commit(ctx context.Context, changes []Change) (stale error) {
	if len(changes) == 0 {
		return nil
	}
	if err := (Command{Changes: changes}).Validate(); err != nil {
		return err
	}
	if spaceOf(changes[0].Key).keep != keepNone {
		defer s.save()
	}
	for len(changes) > 0 {
		n, err := s.commitSome(ctx, changes)
		switch {
		case errors.Is(err, ErrInvalid): // The group's table has the other format than this node's.
			if err := cmp.Or(s.Sync(ctx), wait.Sleep(ctx, formatPause)); err != nil {
				return err
			}
		case err == nil || errors.Is(err, ErrStale):
			changes, stale = changes[n:], cmp.Or(stale, err)
		default:
			return err
		}
	}
	return stale
}

// commitSome executes the first changes in one command, and returns their number. It may reorder the list.
func (s *Store) commitSome(ctx context.Context, changes []Change) (int, error) {
	if !s.Upgraded() {
		return s.commit04(ctx, changes)
	}
	if spaceOf(changes[0].Key).keep == keepOnce {
		if err := s.markOrigin(ctx); err != nil {
			return 0, err
		}
	}
	n := 1
	for size := changes[0].Size(); n < len(changes) && size+changes[n].Size() <= batchBytes; n++ {
		size += changes[n].Size()
	}
	return n, s.raft.Commit(ctx, Command{Changes: changes[:n:n]})
}
