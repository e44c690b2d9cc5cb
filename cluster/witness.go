package cluster

import (
	"context"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/clusterpb"
)

const (
	witnesses      = 3
	witnessTimeout = time.Second // A witness waits this long for the answer to its probe.
)

// sighting asks whether a node is heard, and is the answer.
type sighting struct {
	Node  mesh.NodeID `json:",omitempty"`
	Heard bool        `json:",omitempty"`
}

// HeardByOthers reports whether a node answers any of the first three other homes of a key. Such a node has not failed, even if it is gone for this one, and
// keeps its work. Homes that watch the node, because they have its records, answer soonest.
func (c *Cluster) HeardByOthers(ctx context.Context, node mesh.NodeID, key string) bool {
	homes := slices.DeleteFunc(c.Homes(key, witnesses+1), func(id mesh.NodeID) bool { return id == node })
	homes = slices.DeleteFunc(homes[:min(len(homes), witnesses)], func(id mesh.NodeID) bool { return id == c.self })
	return slices.ContainsFunc(c.witness.CallAll(ctx, homes, &sighting{Node: node}), func(r Result[sighting]) bool { return r.Err == nil && r.Answer.Heard })
}

func (c *Cluster) answerWitness(ctx context.Context, _ mesh.NodeID, q *sighting) (*sighting, error) {
	if c.Gone(q.Node) {
		return &sighting{}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, witnessTimeout)
	defer cancel()
	_, err := c.probe.Call(ctx, q.Node, &pb.Probe{Incarnation: c.deps.Incarnation})
	return &sighting{Heard: err == nil}, nil
}
