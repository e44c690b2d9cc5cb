package calls

import (
	"context"
	"log/slog"
	"maps"
	"sync/atomic"

	"github.com/meridian-sfu/meridian/internal/cluster"
)

// clusterOf returns Deps.Cluster, or else a private one on the deprecated fields, with the function that runs it.
func clusterOf(deps *Deps, log *slog.Logger) (c *cluster.Cluster, run func(context.Context)) {
	if deps.Cluster != nil {
		return deps.Cluster, func(context.Context) {}
	}
	c = cluster.NewPrivate("calls", deps.Net, deps.Members, deps.Quorum, log)
	return c, func(ctx context.Context) { _ = c.Run(ctx) } // It ends only with ctx.
}

// raftOf returns Deps.Raft, or else records in this node's memory. Nodes then exchange the placement as those of release fc90cf29 do.
func raftOf(s *Service) Raft {
	if s.deps.Raft != nil {
		return s.deps.Raft
	}
	r := new(localRaft)
	r.view.Store(&RaftView{Records: map[string]RaftRecord{}, CaughtUp: true})
	return r
}

type localRaft struct{ view atomic.Pointer[RaftView] }

func (r *localRaft) View() *RaftView { return r.view.Load() }

func (*localRaft) Mixed() bool { return true }

func (r *localRaft) Put(_ context.Context, key string, record RaftRecord) (bool, error) {
	old := r.View()
	next := &RaftView{Records: maps.Clone(old.Records), CaughtUp: true}
	next.Records[key] = record
	return record.Version > old.Records[key].Version && r.view.CompareAndSwap(old, next), nil
}
