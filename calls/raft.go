package calls

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/meridian-sfu/meridian/internal/wait"
)

// raftTimeout limits a change in Raft. It allows for an election.
const raftTimeout = 4 * time.Second

var errNotCaughtUp = errors.New("this node has had no quorum since it started: start most of the voters")

// Raft is the mesh's Raft group, which keeps the placement of the database and the deny list. Only Put may block.
type Raft interface {
	// View returns what this node knows. It returns the same pointer until that changes.
	View() *RaftView
	// Put stores a record, unless the group has a later version, or the same one with other data. It reports whether it has.
	Put(ctx context.Context, key string, r RaftRecord) (stored bool, err error)
	// Mixed reports whether a member runs release fc90cf29, whose calls neither read nor write Raft.
	Mixed() bool
}

// RaftView is an immutable copy of the records of calls.
type RaftView struct {
	Records  map[string]RaftRecord
	CaughtUp bool // it has all that was committed before this node started
}

// RaftRecord is a versioned value. A key without one has the zero record.
type RaftRecord struct {
	Version uint64
	Data    string
}

// changeRecord replaces the data of a record by compare-and-swap. change is called again after each conflict.
func changeRecord(ctx context.Context, raft Raft, key string, change func(data string) (string, error)) error {
	ctx, cancel := context.WithTimeout(ctx, raftTimeout)
	defer cancel()
	for {
		view := raft.View()
		if !view.CaughtUp {
			return errNotCaughtUp
		}
		old := view.Records[key]
		data, err := change(old.Data)
		if err != nil || data == old.Data {
			return err
		}
		stored, err := raft.Put(ctx, key, RaftRecord{old.Version + 1, data})
		if err == nil && !stored && raft.View() == view {
			err = wait.Sleep(ctx, decideRetry)
		}
		if err != nil {
			return fmt.Errorf("not stored in Raft, which needs a quorum: %w", err)
		} else if stored {
			return nil
		}
	}
}

// turn is a lock that may be held while its owner waits for the network. Its capacity is 1.
type turn chan struct{}

// do runs f under the lock, unless ctx ends first.
func (t turn) do(ctx context.Context, f func() error) error {
	select {
	case t <- struct{}{}:
		defer func() { <-t }()
		return f()
	case <-ctx.Done():
		return ctx.Err()
	}
}
