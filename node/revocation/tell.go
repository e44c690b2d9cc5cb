package revocation

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/revocationpb"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// A node repeats its own revocations, because those of a node that was cut off would need minutes to pass from partner to partner.
const (
	repeatFor = time.Hour // after its latest revocation
	maxRecent = 1024      // Earlier ones spread only through the partners.
)

// recent has the latest revocations that were made at this node.
type recent struct {
	mu      sync.Mutex
	records []record             // guarded by mu
	at      time.Time            // guarded by mu; of the latest
	told    map[mesh.NodeID]bool // guarded by mu; the live nodes that have missed none
}

func (r *recent) add(news record) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.records, r.at = append(r.records[max(len(r.records)+1-maxRecent, 0):], news), time.Now()
}

func (r *recent) missedBy(node mesh.NodeID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.told, node)
}

// due returns the live nodes that may lack the revocations, and counts them as told.
func (r *recent) due(live []mesh.NodeID) (nodes []mesh.NodeID, list []record) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.at) > repeatFor {
		r.records = nil
	}
	told := make(map[mesh.NodeID]bool, len(live))
	for _, node := range live {
		if told[node] = true; !r.told[node] && len(r.records) > 0 {
			nodes = append(nodes, node)
		}
	}
	r.told = told
	return nodes, r.records
}

// tell sends revocations to nodes, and returns the results of those that have not confirmed them.
func (s *Store) tell(ctx context.Context, nodes []mesh.NodeID, list []record) []cluster.Result[pb.Answer] {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	results := s.store.CallAll(ctx, nodes, &pb.Question{Records: appendRecords(nil, list)})
	for _, r := range results {
		if errors.Is(r.Err, cluster.ErrDown) || r.Err != nil && ctx.Err() != nil {
			s.own.missedBy(r.Node)
		}
	}
	return slices.DeleteFunc(results, func(r cluster.Result[pb.Answer]) bool { return r.Err == nil })
}

// repeat sends the recent revocations to each node that has missed one or has become live, until ctx ends.
func (s *Store) repeat(ctx context.Context) {
	for wait.For(ctx, look) {
		if nodes, list := s.own.due(s.cluster.Others()); len(nodes) > 0 {
			s.tell(ctx, nodes, list)
		}
	}
}
