package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/clusterpb"
)

// This file makes a version of a record durable.

// commitTimeout leaves time to replace a holder that has just failed, or to elect a leader.
const commitTimeout = 5 * time.Second

// Errors of Commit. After either, the version may or may not last.
var (
	ErrNoQuorum  = errors.New("no quorum")
	ErrNotWriter = errors.New("another node has taken over")
)

// Commit waits until the latest version of an own record is on a majority of the members that may have it, this one included, and on their disks if
// there is a RecordsConfig.Store. In a large mesh RecordsConfig.Copies nodes suffice, but at least two. It also needs Raft's quorum, because a node
// that is cut off soon lists no other members. It takes two RTTs, and at most five seconds. Errors: ErrNoQuorum, ErrNotWriter.
func (r *Records[V]) Commit(ctx context.Context, key string) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	retry := time.NewTicker(tickInterval)
	defer retry.Stop()

	head, _ := r.holding(key)
	asked, confirmed := map[mesh.NodeID]bool{}, make(chan struct{})
	for have := 0; ; {
		latest, nodes := r.holding(key)
		if latest.Writer != r.cluster.self || !latest.includes(head) {
			return ErrNotWriter
		}
		need := r.majority(head.Regions)
		switch {
		case have >= need && r.cluster.Quorum():
			return nil
		case ctx.Err() != nil && have >= need:
			return fmt.Errorf("%w: node %s knows no leader", ErrNoQuorum, r.cluster.self)
		case ctx.Err() != nil:
			return fmt.Errorf("%w: %d of the %d nodes that are needed have stored the change", ErrNoQuorum, have, need)
		}
		for _, node := range nodes {
			if !asked[node] {
				asked[node] = true
				wg.Go(func() { r.awaitStored(ctx, node, head, confirmed) })
			}
		}
		select {
		case <-confirmed:
			have++
		case <-retry.C:
		case <-ctx.Done():
		}
	}
}

// Refresh takes the latest version of a record that some nodes have. A successor that may have missed one calls it before it writes.
func (r *Records[V]) Refresh(ctx context.Context, key string, nodes []mesh.NodeID) {
	for _, result := range r.stored.CallAll(ctx, nodes, &pb.Find{Place: key}) {
		r.takeFound(result.Node, result.Answer, true)
	}
}

// Restore adds a version that RecordsConfig.Store wrote before a restart, without calling Changed. Call it before the cluster runs. The version is
// offered to its writer, which corrects it or has lost it.
func (r *Records[V]) Restore(v *V) {
	if head, ok := r.cfg.Head(v); ok {
		e, _ := r.store(head.Writer, v, head)
		e.unsure = true
	}
}

// includes reports whether a version is the same as another, or was made from it by the same writer.
func (h Head) includes(other Head) bool {
	return h.Key == other.Key && h.Writer == other.Writer && h.Epoch == other.Epoch && h.Version >= other.Version
}

// holding returns the head of a record, which is zero if there is none, and its holders with this node.
func (r *Records[V]) holding(key string) (Head, []mesh.NodeID) {
	r.cfg.Lock.Lock()
	defer r.cfg.Lock.Unlock()
	if e := r.byKey[key]; e != nil {
		return e.head, append([]mesh.NodeID{r.cluster.self}, e.holders...)
	}
	return Head{}, nil
}

// majority returns the number of nodes that Commit needs. Members that do not answer count until gossip drops them.
func (r *Records[V]) majority(pin mesh.Pin) int {
	c, members := r.cluster, 1
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range c.peers {
		if p.member && pin.Allows(p.region) {
			members++
		}
	}
	return min(members/2+1, max(r.cfg.Copies, 2))
}

// awaitStored asks a node until it has stored a version, and then reports that.
func (r *Records[V]) awaitStored(ctx context.Context, node mesh.NodeID, head Head, confirmed chan<- struct{}) {
	for !r.hasStored(ctx, node, head) {
		select {
		case <-time.After(tickInterval):
		case <-ctx.Done():
			return
		}
	}
	select {
	case confirmed <- struct{}{}:
	case <-ctx.Done():
	}
}

// hasStored asks a node for its version, because the feed also acknowledges one that the node has refused.
func (r *Records[V]) hasStored(ctx context.Context, node mesh.NodeID, head Head) bool {
	if node == r.cluster.self {
		return !r.durable() || r.cfg.Store(head.Key) == nil
	}
	if r.feed.Sync(ctx, []mesh.NodeID{node}, 1) == 0 {
		return false
	}
	found, err := r.stored.Call(ctx, node, &pb.Find{Place: head.Key})
	return err == nil && r.takeFound(node, found, false).includes(head)
}

// takeFound takes the version in an answer of answerStored, and returns its head. It takes a record that this node lacks, and may
// just have withdrawn, only if unknown is set.
func (r *Records[V]) takeFound(from mesh.NodeID, found *pb.Found, unknown bool) (head Head) {
	r.cfg.Lock.Lock()
	defer r.cfg.Lock.Unlock()
	for _, b := range found.GetRecords() {
		if v, err := decode[V](b); err == nil {
			if head, _ = r.cfg.Head(v); unknown || r.byKey[head.Key] != nil {
				r.Take(from, v)
			}
		}
	}
	return head
}

// answerStored stores the record whose key is the request's place, and returns it.
func (r *Records[V]) answerStored(_ context.Context, peer mesh.NodeID, q *pb.Find) (*pb.Found, error) {
	a := new(pb.Found)
	r.cfg.Lock.Lock()
	if e := r.byKey[q.GetPlace()]; e != nil && !r.cluster.Outside(e.head.Regions, peer) {
		a.Records = [][]byte{Encode(e.value).bytes}
	}
	r.cfg.Lock.Unlock()
	if len(a.Records) == 0 || !r.durable() {
		return a, nil
	}
	return a, r.cfg.Store(q.GetPlace())
}

func (r *Records[V]) durable() bool { return r.cfg.Store != nil }
