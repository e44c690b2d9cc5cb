package node

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/cluster/db"
	"github.com/meridian-sfu/meridian/cluster/raft"
	"github.com/meridian-sfu/meridian/internal/disk"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

func (c *Config) callsDir() string { return filepath.Join(c.DataDir, "calls") }

func (c *Config) database() db.Config {
	return db.Config{Postgres: c.Calls.Database, Node: c.Calls.DatabaseNode, Dir: c.callsDir()}
}

// NewCallsDatabase creates an empty calls database in place of a missing one. The node may be running.
func (c *Config) NewCallsDatabase(ctx context.Context) error {
	if c.Calls.Database == "" && disk.ForeignToRoot(c.DataDir) {
		return fmt.Errorf("the node could not read a file of root: run this as the owner of %s, for example with 'runuser -u meridian --'", c.DataDir)
	}
	return db.Create(ctx, c.database(), c.ID)
}

func (n *Node) buildDatabase(prometheus.Registerer) error {
	raft := &databaseRaft{group: n.ownership}
	n.db = db.New(n.cfg.database(), db.Deps{
		Cluster: n.cluster, Raft: raft, Joined: n.readiness.joinedMesh, ClockBehind: n.members.clockBehind,
		ErasedAt: func(p mesh.Project, user string) time.Time { return n.calls.Tombstones().ErasedAt(p, user) },
	}, n.log)
	return nil
}

const databaseKeyPrefix = "calls/"

// databaseRaft gives the database and its users their records in the ownership group.
type databaseRaft struct {
	group *raft.Ownership

	mu      sync.Mutex
	view    *db.RaftView    // guarded by mu; nil before the first call
	changed <-chan struct{} // guarded by mu; closed when view is outdated
}

var _ db.Raft = (*databaseRaft)(nil)

// View implements db.Raft.
func (r *databaseRaft) View() *db.RaftView {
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
func (r *databaseRaft) Put(ctx context.Context, key string, record db.RaftRecord) (bool, error) {
	err := r.group.Put(ctx, raft.Record{Key: databaseKeyPrefix + key, Version: record.Version, Data: record.Data})
	if errors.Is(err, raft.ErrStaleVersion) {
		return false, nil
	}
	return err == nil, err
}
