package cluster

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/clusterpb"
)

// forgetAfter is how long a feed remembers a peer that is gone.
const forgetAfter = time.Hour

// FeedConfig describes a feed. Its functions, except for Dropped, are called without a lock of the cluster, and may send.
type FeedConfig[M any] struct {
	// Messages and Bytes limit what waits for one peer, or for its acknowledgement. Beyond them all of it is dropped.
	Messages, Bytes int
	// Gather is the longest pause after a write. The pause grows with the messages written, so that a busy feed carries many in a packet.
	Gather time.Duration
	// Patient makes messages wait up to 30 seconds for a peer that is gone. If it has restarted, the new process gets those that the former one has
	// not acknowledged.
	Patient bool
	// Lossy is for messages that are useless when late. They are neither acknowledged nor repeated, and a full queue drops the oldest. A lossy feed
	// needs a service of its own, so that nothing else delays it.
	Lossy bool

	// Receive gets the messages of one peer, in order and each once. While it blocks, that peer's later messages wait.
	Receive func(ctx context.Context, peer mesh.NodeID, m *M)
	// Resync is called at the sender when a peer may lack what was sent to it: when it has become live, and after messages were dropped. It has to
	// send again what the peer needs, and must not block. It may be nil.
	Resync func(peer mesh.NodeID)
	// Lost is called at the receiver when a peer is gone or has dropped messages, before any later message. What the peer has said no longer holds,
	// and its Resync will say it again. It may be nil.
	Lost func(peer mesh.NodeID)
	// Restarted is called when a new process of a peer speaks or answers, before any of its messages. It is also called when a peer
	// has been gone for an hour, because the feed then forgets it, and could not tell its next process from this one. It may be nil.
	Restarted func(peer mesh.NodeID)
	// Dropped counts the messages that are dropped at the sender. It is called under locks, and may be nil.
	Dropped func(why Drop, messages int)
}

// Drop is a reason why a feed drops messages.
type Drop uint8

// The reasons.
const (
	DropFull    Drop = iota // The queue is full.
	DropShare               // The share of a kept message is used up.
	DropDown                // The peer is gone, or has lost the session.
	DropInvalid             // The message is too large, or has no encoding.
)

// Feed sends messages to other nodes. They outlast a broken connection. What cannot be delivered, because the peer is gone or too slow, is dropped as
// a whole, and both ends are told: so a feed keeps a peer's copy of some state right.
type Feed[M any] struct {
	cluster  *Cluster
	service  *Service
	cfg      FeedConfig[M]
	name     string
	limit    int // size of the largest message
	batches  *StreamMethod[pb.Batch, pb.Ack]
	again    *Method[pb.Again, pb.Again]
	sessions atomic.Uint64 // latest session with any peer

	mu     sync.Mutex
	out    map[mesh.NodeID]*outFeed[M] // guarded by mu
	in     map[mesh.NodeID]*inFeed     // guarded by mu
	owing  map[mesh.NodeID]*inFeed     // guarded by mu; these peers were given up, and have yet to be asked for a new session
	goneAt map[mesh.NodeID]time.Time   // guarded by mu
}

// Encoded is a message that is encoded once for all peers.
type Encoded[M any] struct {
	bytes []byte
	err   error
}

// Encode encodes a message, which may be changed afterwards. If it has no encoding, such as for a string that is not UTF-8, it is dropped when sent.
func Encode[M any](m *M) Encoded[M] {
	b, err := encode(m)
	return Encoded[M]{b, err}
}

// NewFeed adds a feed to a service. A message may have up to 64 bytes less than the service's RequestBytes.
func NewFeed[M any](s *Service, name string, cfg FeedConfig[M]) *Feed[M] {
	f := &Feed[M]{
		cluster: s.cluster, service: s, cfg: cfg, name: s.name + "/" + s.prefix + name, limit: s.limits.RequestBytes - 64,
		out: map[mesh.NodeID]*outFeed[M]{}, in: map[mesh.NodeID]*inFeed{}, owing: map[mesh.NodeID]*inFeed{}, goneAt: map[mesh.NodeID]time.Time{},
	}
	f.sessions.Store(rand.Uint64() >> 1) // #nosec G404 -- it is no secret
	f.batches = NewStreamMethod(s, name, f.receive)
	f.again = NewMethod(s, name+".again", 2*goneAfter, func(_ context.Context, peer mesh.NodeID, _ *pb.Again) (*pb.Again, error) {
		f.outFor(peer).restart()
		f.resync(peer)
		return &pb.Again{}, nil
	})
	s.subscribe(f.follow)
	s.everyTick(f.tick)
	return f
}

// Send queues a message for another node. It never blocks, and calls none of the feed's functions but Dropped, so the caller may hold a lock.
func (f *Feed[M]) Send(peer mesh.NodeID, m *M) { f.SendEncoded(peer, Encode(m)) }

// SendEncoded is Send for a message that several nodes get. It reports whether the message was queued.
func (f *Feed[M]) SendEncoded(peer mesh.NodeID, m Encoded[M]) bool { return f.SendKept(peer, m, "") }

// SendKept is SendEncoded for a message that Resync cannot replace. It stays when a full queue drops the others, and may then arrive twice. Kept
// messages have half as much space again, of which each share may take as much as it leaves free. Beyond that the new message is dropped.
func (f *Feed[M]) SendKept(peer mesh.NodeID, m Encoded[M], share string) bool {
	return f.send(peer, m, queued{share: share})
}

// Mark is the place of a message in a feed. Its zero value stands for none.
type Mark struct{ at position }

// SendState is SendEncoded for a part of a snapshot, which does not count towards FeedConfig.Bytes: a state that is
// larger than that would overflow the queue at each Resync. The caller bounds these messages, by sending no further
// snapshot of the same state this way while the last part is Pending.
func (f *Feed[M]) SendState(peer mesh.NodeID, m Encoded[M]) Mark {
	if !f.send(peer, m, queued{state: true}) {
		return Mark{}
	}
	o := f.outFor(peer)
	o.mu.Lock()
	defer o.mu.Unlock()
	return Mark{position{o.session, o.endLocked()}}
}

// Pending reports whether a message is still on its way to a peer: neither acknowledged nor dropped.
func (f *Feed[M]) Pending(peer mesh.NodeID, m Mark) bool {
	o := f.outFor(peer)
	o.mu.Lock()
	defer o.mu.Unlock()
	return m.at.session == o.session && m.at.next > o.first && o.queue.state.messages > 0
}

func (f *Feed[M]) send(peer mesh.NodeID, m Encoded[M], as queued) bool {
	switch {
	case m.err != nil || len(m.bytes) > f.limit:
		f.cluster.log.Error("message to another node not sent: it is too large or has no encoding",
			"feed", f.name, "node", string(peer), "bytes", len(m.bytes), "limit", f.limit, "err", m.err)
		f.dropped(DropInvalid, 1)
		return false
	case peer == f.cluster.self:
		return false
	}
	f.service.sent.add(len(m.bytes))
	as.bytes = m.bytes
	return f.outFor(peer).add(as)
}

// Reply is Send for a message that the peer handles before any later acknowledgement ends its Sync,
// so an answer that is rarely needed costs no request.
func (f *Feed[M]) Reply(peer mesh.NodeID, m *M) {
	f.Send(peer, m)
	o := f.outFor(peer)
	o.mu.Lock()
	defer o.mu.Unlock()
	o.replied = position{o.session, o.endLocked()}
}

// replies returns the position after the latest reply to a peer, or the zero one if the peer has handled that.
func (f *Feed[M]) replies(peer mesh.NodeID) (at position) {
	f.mu.Lock()
	o := f.out[peer]
	f.mu.Unlock()
	if o == nil {
		return at
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.replied.session == o.session && o.replied.next > o.first {
		at = o.replied
	}
	return at
}

// Waiting returns the bytes of a share's messages that have yet to be written to a peer.
func (f *Feed[M]) Waiting(peer mesh.NodeID, share string) int {
	o := f.outFor(peer)
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.queue.shares[share].bytes
}

// Up reports whether a stream to a peer is open, and the peer has answered on it. A stream closes after a minute or two without messages.
func (f *Feed[M]) Up(peer mesh.NodeID) bool {
	o := f.outFor(peer)
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.up
}

// Sync waits until n of some nodes have handled all that was sent to them so far. It returns how many have, which is less than n if the others are
// gone, or if ctx has ended.
func (f *Feed[M]) Sync(ctx context.Context, nodes []mesh.NodeID, n int) (confirmed int) {
	replies := make(chan bool, len(nodes))
	for _, node := range nodes {
		if node == f.cluster.self {
			replies <- true
			continue
		}
		o := f.outFor(node)
		o.await(replies)
		defer o.forget(replies)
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
		o = &outFeed[M]{feed: f, peer: peer, wake: make(chan struct{}, 1), retry: make(chan struct{}, 1), session: f.sessions.Add(1)}
		f.out[peer] = o
	}
	return o
}

func (f *Feed[M]) resync(peer mesh.NodeID) {
	if f.cfg.Resync != nil {
		f.cfg.Resync(peer)
	}
}

func (f *Feed[M]) dropped(why Drop, messages int) {
	if f.cfg.Dropped != nil && messages > 0 {
		f.cfg.Dropped(why, messages)
	}
}

// used reports whether anything was sent to a peer, or the peer has asked for it.
func (f *Feed[M]) used(peer mesh.NodeID) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.out[peer] != nil
}

func (f *Feed[M]) isLive(peer mesh.NodeID) bool {
	_, live := slices.BinarySearch(f.cluster.Live(), peer)
	return live
}

// follow drops both directions of a peer that is gone, and fills the one to a peer that has become live.
func (f *Feed[M]) follow(c Change) {
	f.mu.Lock()
	o, in := f.out[c.Node], f.in[c.Node]
	if delete(f.goneAt, c.Node); !c.Live {
		f.goneAt[c.Node] = time.Now()
	}
	f.mu.Unlock()
	if c.Live {
		if in != nil && f.cfg.Restarted != nil {
			// A restart that came to light only with the peer's next message would undo what others have passed on of the new process.
			o = f.outFor(c.Node)
			o.askToAnswer()
		}
		if o != nil {
			o.resume()
		}
		f.resync(c.Node)
		return
	}
	if o != nil {
		o.interrupt()
	}
	if in != nil && f.cfg.Lost != nil {
		f.abandon(c.Node, in)
	}
}

// tick has work only after a failure.
func (f *Feed[M]) tick(now time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for peer, in := range f.owing {
		if f.isLive(peer) {
			delete(f.owing, peer)
			f.service.spawn(func() { f.askAgain(peer, in) })
		}
	}
	for peer, at := range f.goneAt {
		if now.Sub(at) > forgetAfter {
			if f.in[peer] != nil && f.cfg.Restarted != nil {
				f.service.spawn(func() { f.cfg.Restarted(peer) })
			}
			delete(f.goneAt, peer)
			delete(f.owing, peer)
			delete(f.out, peer)
			delete(f.in, peer)
		}
	}
}
