package cluster

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/clusterpb"
	"github.com/meridian-sfu/meridian/internal/wait"
)

const (
	batchBytes      = 64 << 10
	pausePerMessage = 2 * time.Millisecond
	firstRetry      = 50 * time.Millisecond
	maxRetry        = time.Second
	giveUpAfter     = 30 * time.Second // Messages for a node that is not live are dropped after this long without a connection.
)

var (
	errIdle = errors.New("cluster: the feed is idle")
	errGap  = errors.New("cluster: the peer lacks messages")
)

// outFeed is the sending end of a feed to one peer.
type outFeed[M any] struct {
	feed *Feed[M]
	peer mesh.NodeID
	wake chan struct{}

	mu      sync.Mutex
	session uint64   // guarded by mu
	first   uint64   // guarded by mu; the number of queue[0]
	queue   [][]byte // guarded by mu; not acknowledged, oldest first
	written int      // guarded by mu; how many of queue are on the present stream
	bytes   int      // guarded by mu; of queue
	waiters []waiter // guarded by mu; by their numbers
	urgent  bool     // guarded by mu; the peer has yet to learn of a waiter
	resync  bool     // guarded by mu; messages were dropped, and FeedConfig.Resync is due
	running bool     // guarded by mu
	abort   func()   // guarded by mu; ends the present stream, or is nil
}

// waiter waits for the messages before a number.
type waiter struct {
	next  uint64
	reply chan<- bool
}

func (o *outFeed[M]) add(b []byte) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if cfg := &o.feed.cfg; len(o.queue) > 0 && (len(o.queue) >= cfg.Messages || o.bytes+len(b) > cfg.Bytes) {
		o.dropLocked()
		o.resync = true
	}
	o.queue, o.bytes = append(o.queue, b), o.bytes+len(b)
	o.startLocked()
}

func (o *outFeed[M]) startLocked() {
	if !o.running {
		o.running = o.feed.cluster.spawn(o.run)
	}
	poke(o.wake)
}

// await has reply told whether the peer has handled the messages queued so far. reply has room for that.
func (o *outFeed[M]) await(reply chan<- bool) {
	gone := o.feed.cluster.Gone(o.peer)
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.queue) == 0 || gone || !o.running {
		reply <- len(o.queue) == 0 && !gone
		return
	}
	o.waiters, o.urgent = append(o.waiters, waiter{o.first + uint64(len(o.queue)), reply}), true
	poke(o.wake)
}

// drop drops what waits, and begins a new session.
func (o *outFeed[M]) drop() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.dropLocked()
}

func (o *outFeed[M]) dropLocked() {
	for _, w := range o.waiters {
		w.reply <- false
	}
	o.session, o.first, o.queue, o.written, o.bytes, o.waiters, o.urgent = NewIncarnation(), 0, nil, 0, 0, nil, false
	if o.abort != nil {
		o.abort()
	}
}

// run keeps a stream to the peer until the feed is idle.
func (o *outFeed[M]) run() {
	c := o.feed.cluster
	for pause, failing := firstRetry, time.Now(); ; pause = min(2*pause, maxRetry) {
		answered, err := o.connect()
		if answered {
			pause, failing = firstRetry, time.Now()
		}
		o.mu.Lock()
		if errors.Is(err, errGap) {
			o.dropLocked()
			o.resync = true
		}
		if c.ctx.Err() != nil || errors.Is(err, ErrUnknown) || time.Since(failing) > giveUpAfter && c.Gone(o.peer) {
			o.dropLocked()
			o.resync = false // It follows when the peer is live.
		}
		o.running = len(o.queue) > 0 || o.resync
		running := o.running
		o.mu.Unlock()
		if !running {
			return
		}
		if !errors.Is(err, errIdle) {
			wait.For(c.ctx, pause/2+rand.N(pause/2+1)) // #nosec G404 -- it only spreads the attempts
		}
		o.mu.Lock()
		resync := o.resync && o.feed.cfg.Resync != nil
		o.resync = false
		o.mu.Unlock()
		if resync {
			o.feed.cfg.Resync(o.peer)
		}
	}
}

// connect opens a stream, and writes to it until it fails or is idle. It reports whether the peer has acknowledged anything.
func (o *outFeed[M]) connect() (answered bool, err error) {
	ctx, fail := context.WithCancelCause(o.feed.cluster.ctx)
	defer fail(nil)
	o.mu.Lock()
	session, due := o.session, o.resync
	o.written, o.urgent, o.abort = 0, len(o.waiters) > 0, func() { fail(nil) }
	o.mu.Unlock()
	if due {
		return false, nil
	}
	overdue := &overdueWatch{cluster: o.feed.cluster, peer: o.peer}
	defer overdue.set(false)
	overdue.set(true)
	stream, err := o.feed.batches.Open(ctx, o.peer)
	if err != nil {
		return false, err
	}
	var reading sync.WaitGroup
	reading.Go(func() {
		for {
			ack, err := stream.Receive()
			if err == nil {
				answered = true
				o.feed.cluster.hear(o.peer, true)
				err = o.acknowledge(session, ack, overdue)
			}
			if err != nil {
				fail(err)
				return
			}
		}
	})
	if err := o.write(ctx, session, stream, overdue); errors.Is(err, errIdle) {
		fail(err)
	}
	reading.Wait() // It has the reason why a write has failed.
	return answered, context.Cause(ctx)
}

func (o *outFeed[M]) write(ctx context.Context, session uint64, stream *Stream[pb.Batch, pb.Ack], overdue *overdueWatch) error {
	idle := time.NewTicker(idleAfter)
	defer idle.Stop()
	for used := true; ; {
		written := 0
		for batch := o.next(session, overdue); batch != nil; batch = o.next(session, overdue) {
			if err := stream.Send(batch); err != nil {
				return err
			}
			written, used = written+len(batch.Messages), true
		}
		wait.For(ctx, min(time.Duration(written)*pausePerMessage, o.feed.cfg.Gather))
		select {
		case <-o.wake:
		case <-idle.C:
			if !used {
				return errIdle
			}
			used = false
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// next returns the batch to write, or nil.
func (o *outFeed[M]) next(session uint64, overdue *overdueWatch) *pb.Batch {
	o.mu.Lock()
	defer o.mu.Unlock()
	if session != o.session || o.written == len(o.queue) && !o.urgent {
		return nil
	}
	const overhead = 5 // Each message is preceded by a tag and its length.
	from := o.written
	for size := 0; o.written < len(o.queue); o.written++ {
		if size += len(o.queue[o.written]) + overhead; size > min(batchBytes, o.feed.limit) && o.written > from {
			break
		}
	}
	batch := &pb.Batch{Session: session, First: o.first + uint64(from), Messages: slices.Clone(o.queue[from:o.written])} // #nosec G115 -- an index
	if o.written == len(o.queue) {
		batch.Urgent, o.urgent = o.urgent, false
	}
	cfg := &o.feed.cfg
	batch.Urgent = batch.Urgent || len(o.queue) > cfg.Messages/4 || o.bytes > cfg.Bytes/4
	overdue.set(len(o.queue) > 0)
	return batch
}

func (o *outFeed[M]) acknowledge(session uint64, ack *pb.Ack, overdue *overdueWatch) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case session != o.session || ack.GetNext() <= o.first && !ack.GetGap():
		return nil
	case ack.GetGap() || ack.GetNext() > o.first+uint64(len(o.queue)):
		return errGap
	}
	n := int(ack.GetNext() - o.first) // #nosec G115 -- at most the length of the queue
	for _, b := range o.queue[:n] {
		o.bytes -= len(b)
	}
	clear(o.queue[:n])
	o.first, o.queue, o.written = ack.GetNext(), o.queue[n:], max(o.written-n, 0)
	for len(o.waiters) > 0 && o.waiters[0].next <= o.first {
		o.waiters[0].reply <- true
		o.waiters = o.waiters[1:]
	}
	overdue.set(len(o.queue) > 0)
	return nil
}

// overdueWatch watches a peer while it owes an acknowledgement. It is used under the lock of its outFeed while the stream is open.
type overdueWatch struct {
	cluster *Cluster
	peer    mesh.NodeID
	watched *peer
}

func (w *overdueWatch) set(owes bool) {
	switch {
	case owes && w.watched == nil:
		w.watched, _ = w.cluster.watch(w.peer)
	case !owes && w.watched != nil:
		w.cluster.unwatch(w.watched)
		w.watched = nil
	}
}
