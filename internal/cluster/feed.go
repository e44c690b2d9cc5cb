package cluster

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/clusterpb"
)

// FeedConfig describes a feed. Its functions are called without a lock of the cluster, and may send.
type FeedConfig[M any] struct {
	// Messages and Bytes limit what waits for one peer, or for its acknowledgement. Beyond them all of it is dropped.
	Messages, Bytes int
	// Gather is the longest pause after a write. The pause grows with the messages written, so that a busy feed carries many in a packet.
	Gather time.Duration

	// Receive gets the messages of one peer, in order and each once. While it blocks, that peer's later messages wait.
	Receive func(ctx context.Context, peer mesh.NodeID, m *M)
	// Resync is called at the sender when a peer may lack what was sent to it: when it has become live, and after messages were dropped. It has to
	// send again what the peer needs. It may be nil.
	Resync func(peer mesh.NodeID)
	// Lost is called at the receiver when a peer is gone or has dropped messages, before any later message. What the peer has said no longer holds,
	// and its Resync will say it again. It may be nil.
	Lost func(peer mesh.NodeID)
}

// Feed sends messages to other nodes. They outlast a broken connection. What cannot be delivered, because the peer is gone or too slow, is dropped as
// a whole, and both ends are told: so a feed keeps a peer's copy of some state right.
type Feed[M any] struct {
	cluster *Cluster
	cfg     FeedConfig[M]
	name    string
	limit   int // It is the size of the largest message.
	batches *StreamMethod[pb.Batch, pb.Ack]
	again   *Method[pb.Again, pb.Again]

	mu  sync.Mutex
	out map[mesh.NodeID]*outFeed[M] // guarded by mu
	in  map[mesh.NodeID]*inFeed     // guarded by mu
}

// Encoded is a message that is encoded once for all peers.
type Encoded[M any] struct{ bytes []byte }

// Encode encodes a message, which may be changed afterwards. It panics for a type that has no encoding.
func Encode[M any](m *M) Encoded[M] {
	b, err := encode(m)
	if err != nil {
		panic(fmt.Sprintf("cluster: %T: %v", m, err))
	}
	return Encoded[M]{b}
}

// NewFeed adds a feed to a service. A message may have up to 64 bytes less than the service's RequestBytes.
func NewFeed[M any](s *Service, name string, cfg FeedConfig[M]) *Feed[M] {
	f := &Feed[M]{
		cluster: s.cluster, cfg: cfg, name: s.name + "/" + name, limit: s.limits.RequestBytes - 64,
		out: map[mesh.NodeID]*outFeed[M]{}, in: map[mesh.NodeID]*inFeed{},
	}
	f.batches = NewStreamMethod(s, name, f.receive)
	f.again = NewMethod(s, name+".again", 2*goneAfter, func(_ context.Context, peer mesh.NodeID, _ *pb.Again) (*pb.Again, error) {
		f.restart(peer)
		return &pb.Again{}, nil
	})
	s.cluster.Subscribe(f.follow)
	s.cluster.everyTick(f.askAgain)
	return f
}

// Send queues a message for another node. It never blocks, and calls none of the feed's functions, so the caller may hold a lock.
func (f *Feed[M]) Send(peer mesh.NodeID, m *M) { f.SendEncoded(peer, Encode(m)) }

// SendEncoded is Send for a message that several nodes get.
func (f *Feed[M]) SendEncoded(peer mesh.NodeID, m Encoded[M]) {
	if len(m.bytes) > f.limit {
		f.cluster.log.Error("message to another node not sent: it is too large", "feed", f.name, "node", string(peer), "bytes", len(m.bytes), "limit", f.limit)
	} else if peer != f.cluster.self {
		f.outFor(peer).add(m.bytes)
	}
}

// Sync waits until n of some nodes have handled all that was sent to them so far. It returns how many have, which is less than n if the others are
// gone or ctx has ended.
func (f *Feed[M]) Sync(ctx context.Context, nodes []mesh.NodeID, n int) (confirmed int) {
	replies := make(chan bool, len(nodes))
	for _, node := range nodes {
		if node == f.cluster.self {
			replies <- true
		} else {
			f.outFor(node).await(replies)
		}
	}
	for range nodes {
		if confirmed >= n {
			break
		}
		select {
		case ok := <-replies:
			if ok {
				confirmed++
			}
		case <-ctx.Done():
			return confirmed
		}
	}
	return confirmed
}

func (f *Feed[M]) outFor(peer mesh.NodeID) *outFeed[M] {
	f.mu.Lock()
	defer f.mu.Unlock()
	o := f.out[peer]
	if o == nil {
		o = &outFeed[M]{feed: f, peer: peer, wake: make(chan struct{}, 1), session: NewIncarnation()}
		f.out[peer] = o
	}
	return o
}

// restart begins a new session with a peer.
func (f *Feed[M]) restart(peer mesh.NodeID) {
	f.outFor(peer).drop()
	if f.cfg.Resync != nil {
		f.cfg.Resync(peer)
	}
}

// used reports whether anything was sent to a peer, or the peer has asked for it.
func (f *Feed[M]) used(peer mesh.NodeID) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.out[peer] != nil
}

// follow drops both directions of a peer that is gone, and fills the one to a peer that has become live.
func (f *Feed[M]) follow(c Change) {
	if c.Live {
		if f.cfg.Resync != nil {
			f.cfg.Resync(c.Node)
		}
		return
	}
	f.mu.Lock()
	o, in := f.out[c.Node], f.in[c.Node]
	f.mu.Unlock()
	if o != nil {
		o.drop()
	}
	if in != nil {
		f.abandon(c.Node, in)
	}
}
