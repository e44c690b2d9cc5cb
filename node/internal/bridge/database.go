package bridge

import (
	"context"
	"errors"
	"maps"
	"strings"
	"sync"

	"github.com/meridian-sfu/meridian/cluster/db"
	"github.com/meridian-sfu/meridian/cluster/kv"
	"github.com/meridian-sfu/meridian/cluster/raft"
)

const databaseKeyPrefix = "calls/"

// DatabaseRaft gives the database and its users their records in Raft.
type DatabaseRaft struct {
	group   *raft.Ownership
	watcher *kv.Watcher

	mu   sync.Mutex
	view *db.RaftView // guarded by mu; nil before the first call
}

var _ db.Raft = (*DatabaseRaft)(nil)

// NewDatabaseRaft creates the bridge.
func NewDatabaseRaft(group *raft.Ownership) *DatabaseRaft {
	return &DatabaseRaft{group: group, watcher: group.Store().Watch(databaseKeyPrefix)}
}

// View implements db.Raft.
func (r *DatabaseRaft) View() *db.RaftView {
	r.mu.Lock()
	defer r.mu.Unlock()
	caughtUp := r.group.CaughtUp() // It is read first, so that it never vouches for earlier records.
	select {
	case <-r.watcher.Changed():
	default:
		if r.view != nil && r.view.CaughtUp == caughtUp {
			return r.view
		}
	}
	next := &db.RaftView{Records: map[string]db.RaftRecord{}, CaughtUp: caughtUp}
	if r.view != nil {
		maps.Copy(next.Records, r.view.Records)
	}
	for before, after := range r.watcher.Take() {
		delete(next.Records, strings.TrimPrefix(before.Key, databaseKeyPrefix))
		if key, ok := strings.CutPrefix(after.Key, databaseKeyPrefix); ok {
			next.Records[key] = db.RaftRecord{Version: after.Version, Data: after.Data}
		}
	}
	r.view = next
	return r.view
}

// Put implements db.Raft.
func (r *DatabaseRaft) Put(ctx context.Context, key string, record db.RaftRecord) (bool, error) {
	err := r.group.Store().Put(ctx, kv.Record{Key: databaseKeyPrefix + key, Version: record.Version, Data: record.Data})
	if errors.Is(err, kv.ErrStale) {
		return false, nil
	}
	return err == nil, err
}
