package test

import (
	"context"
	"maps"
	"sync"
	"sync/atomic"

	"github.com/meridian-sfu/meridian/cluster/db"
)

// raft stands for a Raft group that takes no time. Package test of the module runs calls on the real one.
type raft struct {
	voters atomic.Int32 // Unless it is set, one node that is cut off can stand for a whole part of a split mesh.

	mu   sync.Mutex
	view *db.RaftView // nil while it has no records
}

func (r *raft) latestLocked() *db.RaftView {
	if r.view == nil {
		r.view = &db.RaftView{Records: map[string]db.RaftRecord{}, CaughtUp: true}
	}
	return r.view
}

// lose drops all records, as a restore does.
func (r *raft) lose() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.view = nil
}

// raftOf is one node's access to its group. Without a quorum it keeps the view that it had.
type raftOf struct {
	node *node

	mu   sync.Mutex
	view *db.RaftView
}

func (r *raftOf) group() *raft {
	if own := r.node.group.Load(); own != nil {
		return own
	}
	return &r.node.cluster.raft
}

func (r *raftOf) View() *db.RaftView {
	r.mu.Lock()
	defer r.mu.Unlock()
	if g := r.group(); !r.node.process.NoQuorum.Load() {
		g.mu.Lock()
		defer g.mu.Unlock()
		r.view = g.latestLocked()
	}
	return r.view
}

func (r *raftOf) Put(ctx context.Context, key string, record db.RaftRecord) (bool, error) {
	if r.node.process.NoQuorum.Load() {
		<-ctx.Done()
		return false, ctx.Err()
	}
	g := r.group()
	g.mu.Lock()
	defer g.mu.Unlock()
	if old := g.latestLocked().Records[key]; old.Version >= record.Version {
		return old == record, nil
	}
	g.view = &db.RaftView{Records: maps.Clone(g.view.Records), CaughtUp: true}
	g.view.Records[key] = record
	return true, nil
}
