package bridge

import (
	"context"
	"errors"
	"strings"
	"sync"

	"github.com/meridian-sfu/meridian/cluster/db"
	"github.com/meridian-sfu/meridian/cluster/raft"
)

const databaseKeyPrefix = "calls/"

// DatabaseRaft gives the database and its users their records in Raft.
type DatabaseRaft struct {
	group *raft.Ownership

	mu      sync.Mutex
	view    *db.RaftView    // guarded by mu; nil before the first call
	changed <-chan struct{} // guarded by mu; closed when view is outdated
}

var _ db.Raft = (*DatabaseRaft)(nil)

// NewDatabaseRaft creates the bridge.
func NewDatabaseRaft(group *raft.Ownership) *DatabaseRaft {
	return &DatabaseRaft{group: group}
}

// View implements db.Raft.
func (r *DatabaseRaft) View() *db.RaftView {
	r.mu.Lock()
	defer r.mu.Unlock()
	caughtUp := r.group.CaughtUp() // It is read first, so that it never vouches for earlier records.
	select {
	case <-r.changed:
	default:
		if r.view != nil && r.view.CaughtUp == caughtUp {
			return r.view
		}
	}
	all, _, changed := r.group.Records()
	r.view, r.changed = &db.RaftView{Records: map[string]db.RaftRecord{}, CaughtUp: caughtUp}, changed
	for _, record := range all {
		if key, ok := strings.CutPrefix(record.Key, databaseKeyPrefix); ok {
			r.view.Records[key] = db.RaftRecord{Version: record.Version, Data: record.Data}
		}
	}
	return r.view
}

// Put implements db.Raft.
func (r *DatabaseRaft) Put(ctx context.Context, key string, record db.RaftRecord) (bool, error) {
	err := r.group.Put(ctx, raft.Record{Key: databaseKeyPrefix + key, Version: record.Version, Data: record.Data})
	if errors.Is(err, raft.ErrStaleVersion) {
		return false, nil
	}
	return err == nil, err
}
