package db

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/meridian-sfu/meridian/internal/wait"
)

// RaftTimeout limits a change in Raft. It allows for an election.
const RaftTimeout = 4 * time.Second

var errNotCaughtUp = errors.New("this node has had no quorum since it started: start most of the voters")

// Raft is the mesh's Raft group, which keeps the placement of the database and the deny list of calls. Only Put may block.
type Raft interface {
	// View returns what this node knows. It returns the same pointer until that changes.
	View() *RaftView
	// Put stores a record, unless the group has a later version, or the same one with other data. It reports whether it has.
	Put(ctx context.Context, key string, r RaftRecord) (stored bool, err error)
}

// RaftView is an immutable copy of the records of the database and its users.
type RaftView struct {
	Records  map[string]RaftRecord
	CaughtUp bool // it has all that was committed before this node started
}

// RaftRecord is a versioned value. A key without one has the zero record.
type RaftRecord struct {
	Version uint64
	Data    string
}

// ChangeRecord replaces the data of a record by compare-and-swap. change is called again after each conflict.
func ChangeRecord(ctx context.Context, raft Raft, key string, change func(data string) (string, error)) error {
	ctx, cancel := context.WithTimeout(ctx, RaftTimeout)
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
			err = wait.Sleep(ctx, pollInterval)
		}
		if err != nil {
			return fmt.Errorf("not stored in Raft, which needs a quorum: %w", err)
		} else if stored {
			return nil
		}
	}
}
