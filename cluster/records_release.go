package cluster

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/clusterpb"
)

// This file ends the move of a copy. A former holder drops it only when the new ones have it, because the writer may fail in between.

// releaseFormer asks the holders of the moving records to confirm them, in the background.
func (r *Records[V]) releaseFormer() {
	if r.releasing || len(r.moving) == 0 {
		return
	}
	sent, nodes := map[*record[V]]record[V]{}, map[mesh.NodeID]bool{}
	for e := range r.moving {
		sent[e] = *e
		for _, node := range e.holders {
			nodes[node] = true
		}
	}
	r.releasing = r.feed.service.spawn(func() {
		silent := r.unconfirmed(slices.Collect(maps.Keys(nodes)))
		r.cfg.Lock.Lock()
		defer r.cfg.Lock.Unlock()
		r.releasing = false
		for e := range r.moving {
			if e.head.Writer != r.cluster.self {
				delete(r.moving, e)
			} else if sent[e].value == e.value {
				r.release(e, func(node mesh.NodeID) bool {
					return slices.Contains(silent, node) || !slices.Contains(sent[e].holders, node)
				})
			}
		}
	})
}

// unconfirmed returns the nodes that do not confirm in time what was sent to them. It reuses the list.
func (r *Records[V]) unconfirmed(nodes []mesh.NodeID) []mesh.NodeID {
	ctx, cancel := context.WithTimeout(r.feed.service.ctx, findTimeout)
	defer cancel()
	var wg sync.WaitGroup
	for i, node := range nodes {
		wg.Go(func() {
			if r.feed.Sync(ctx, []mesh.NodeID{node}, 1) == 1 {
				nodes[i] = ""
			}
		})
	}
	wg.Wait()
	return slices.DeleteFunc(nodes, func(node mesh.NodeID) bool { return node == "" })
}

// release takes a record from its former holders, unless a target may lack it.
func (r *Records[V]) release(e *record[V], mayLack func(mesh.NodeID) bool) {
	targets := r.targets(e)
	if slices.ContainsFunc(targets, mayLack) {
		return
	}
	for _, node := range e.holders {
		if !slices.Contains(targets, node) && !r.cluster.Gone(node) && (!e.head.Final || r.durable()) {
			r.feed.Send(node, &pb.Replica{Drop: e.head.Key})
		}
	}
	e.holders = targets
	delete(r.moving, e)
}
