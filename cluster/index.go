package cluster

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

const (
	indexHomes = 2
	// otherHomeTimeout is how long Find waits for the other home when one has named nodes. Both are told the same, and the other may have just failed.
	otherHomeTimeout = 100 * time.Millisecond
)

// Index finds the nodes that have something under a key, without asking all. Each node tells the homes of its keys, and tells them again when nodes
// come and go. The homes keep only hashes. It is safe for concurrent use.
type Index struct {
	cluster *Cluster
	perPeer int
	feed    *Feed[indexChange]
	find    *Method[indexKey, indexNodes]

	mu        sync.Mutex
	items     map[string][]string                 // guarded by mu; the keys of each item of this node
	own       map[string]*ownKey                  // guarded by mu
	told      map[mesh.NodeID]map[uint64]struct{} // guarded by mu; the hashes of the keys of other nodes
	placedFor *view                               // guarded by mu; the homes in own are those of this view
}

type ownKey struct {
	items int
	homes []mesh.NodeID
}

type (
	indexChange struct {
		Hash uint64
		Gone bool `json:",omitempty"`
	}
	indexKey   struct{ Key string }
	indexNodes struct{ Nodes []mesh.NodeID }
)

// NewIndex adds an index to a service. perPeer limits the keys that this node takes from any one other node.
func NewIndex(s *Service, name string, perPeer int) *Index {
	x := &Index{
		cluster: s.cluster, perPeer: perPeer, items: map[string][]string{}, own: map[string]*ownKey{}, told: map[mesh.NodeID]map[uint64]struct{}{},
	}
	x.feed = NewFeed(s, name, FeedConfig[indexChange]{Messages: 2*perPeer + 1024, Bytes: 128 << 20, Receive: x.receive, Resync: x.resync, Lost: x.lost})
	x.find = NewMethod(s, name+".find", findTimeout, func(_ context.Context, _ mesh.NodeID, q *indexKey) (*indexNodes, error) {
		return &indexNodes{x.known(q.Key)}, nil
	})
	s.cluster.Subscribe(func(Change) {
		x.mu.Lock()
		defer x.mu.Unlock()
		x.placeLocked()
	})
	return x
}

// Set replaces the keys under which an item of this node is found. Without keys it removes the item. It never blocks, so the caller may hold a lock.
func (x *Index) Set(item string, keys ...string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, key := range keys {
		if x.own[key] == nil {
			x.own[key] = new(ownKey)
			x.moveLocked(key, x.cluster.Homes(key, indexHomes))
		}
		x.own[key].items++
	}
	for _, key := range x.items[item] {
		if x.own[key].items--; x.own[key].items == 0 {
			x.moveLocked(key, nil)
			delete(x.own, key)
		}
	}
	if x.items[item] = keys; len(keys) == 0 {
		delete(x.items, item)
	}
}

// Find returns the nodes that have an item under a key, sorted. One that has set the key a moment ago may be missing. It fails if no home answers.
func (x *Index) Find(ctx context.Context, key string) (nodes []mesh.NodeID, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	homes := x.cluster.Homes(key, indexHomes)
	results := make(chan Result[indexNodes], len(homes))
	for _, home := range homes {
		go func() {
			answer, err := x.find.Call(ctx, home, &indexKey{key})
			results <- Result[indexNodes]{home, answer, err}
		}()
	}
	answered := false
	for range homes {
		if len(nodes) > 0 {
			defer time.AfterFunc(otherHomeTimeout, cancel).Stop()
		}
		result := <-results
		if err = cmp.Or(err, result.Err); result.Err == nil {
			answered, nodes = true, append(nodes, result.Answer.Nodes...)
		}
	}
	if !answered {
		return nil, err
	}
	nodes = append(nodes, x.known(key)...)
	slices.Sort(nodes)
	live := x.cluster.Live()
	return slices.DeleteFunc(slices.Compact(nodes), func(id mesh.NodeID) bool { _, ok := slices.BinarySearch(live, id); return !ok }), nil
}

func (x *Index) known(key string) (nodes []mesh.NodeID) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.own[key] != nil {
		nodes = append(nodes, x.cluster.self)
	}
	h := hash(key)
	for node, hashes := range x.told {
		if _, ok := hashes[h]; ok {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// moveLocked tells the new homes of an own key, and releases the former ones.
func (x *Index) moveLocked(key string, homes []mesh.NodeID) {
	k := x.own[key]
	for _, node := range homes {
		if !slices.Contains(k.homes, node) {
			x.feed.Send(node, &indexChange{Hash: hash(key)})
		}
	}
	for _, node := range k.homes {
		if !slices.Contains(homes, node) && !x.cluster.Gone(node) { // One that is gone forgets all when the next session begins.
			x.feed.Send(node, &indexChange{Hash: hash(key), Gone: true})
		}
	}
	k.homes = homes
}

func (x *Index) placeLocked() {
	if v := x.cluster.view.Load(); v != x.placedFor {
		x.placedFor = v
		for key := range x.own {
			x.moveLocked(key, x.cluster.Homes(key, indexHomes))
		}
	}
}

func (x *Index) resync(peer mesh.NodeID) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for key, k := range x.own {
		if slices.Contains(k.homes, peer) {
			x.feed.Send(peer, &indexChange{Hash: hash(key)})
		}
	}
}

func (x *Index) receive(_ context.Context, peer mesh.NodeID, m *indexChange) {
	x.mu.Lock()
	defer x.mu.Unlock()
	switch hashes := x.told[peer]; {
	case m.Gone:
		delete(hashes, m.Hash)
	case hashes == nil:
		x.told[peer] = map[uint64]struct{}{m.Hash: {}}
	case len(hashes) < x.perPeer:
		hashes[m.Hash] = struct{}{}
	}
}

func (x *Index) lost(peer mesh.NodeID) {
	x.mu.Lock()
	defer x.mu.Unlock()
	delete(x.told, peer)
}
