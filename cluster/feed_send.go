package cluster

import (
	"context"
	"errors"
	"io"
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
	giveUpAfter     = 30 * time.Second // Messages for a node that is gone are dropped after this long without an answer.
)

var (
	errIdle = errors.New("cluster: the feed is idle")
	errGap  = errors.New("cluster: the peer lacks messages")
)

// outFeed is the sending end of a feed to one peer.
type outFeed[M any] struct {
	feed  *Feed[M]
	peer  mesh.NodeID
	wake  chan struct{} // There is something to write.
	retry chan struct{} // The peer has returned, so the pause before the next stream ends.

	mu      sync.Mutex
	session uint64    // guarded by mu
	first   uint64    // guarded by mu; the number of the oldest message in queue
	queue   feedQueue // guarded by mu
	replied position  // guarded by mu; it follows the latest message of Feed.Reply
	waiters []waiter  // guarded by mu; by their numbers
	spoken  bool      // guarded by mu; the peer may have messages of a session
	greet   bool      // guarded by mu; a batch and its acknowledgement are due, even without messages
	urgent  bool      // guarded by mu; the peer has yet to be asked for an acknowledgement at once
	resync  bool      // guarded by mu; messages were dropped, and FeedConfig.Resync is due
	running bool      // guarded by mu
	back    bool      // guarded by mu; the peer has become live since the latest attempt to connect began
	up      bool      // guarded by mu; the peer has answered on the present stream
	abort   func()    // guarded by mu; ends the present stream, or is nil
}

// waiter waits for the messages before a number.
type waiter struct {
	next  uint64
	reply chan<- bool
}

func (o *outFeed[M]) limit() amount { return amount{o.feed.cfg.Messages, o.feed.cfg.Bytes} }

func (o *outFeed[M]) add(m queued) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case m.share != "":
		if !o.queue.admits(m, o.limit()) {
			o.feed.dropped(DropShare, 1)
			return false
		}
	case o.feed.cfg.Lossy:
		for o.queue.overflows(m, o.limit()) {
			o.queue.pop(1)
			o.feed.dropped(DropFull, 1)
		}
	case o.queue.overflows(m, o.limit()):
		o.feed.dropped(DropFull, o.queue.dropPlain())
		o.renewLocked()
		o.resync = true
	}
	o.queue.push(m)
	o.startLocked()
	return true
}

func (o *outFeed[M]) startLocked() {
	if !o.running {
		o.running = o.feed.service.spawn(o.run)
	}
	poke(o.wake)
}

// endLocked returns the number of the next message.
func (o *outFeed[M]) endLocked() uint64 { return o.first + uint64(len(o.queue.list)) }

// await has reply told whether the peer has handled the messages queued so far. reply has room for that.
func (o *outFeed[M]) await(reply chan<- bool) {
	gone := o.feed.cluster.Gone(o.peer)
	o.mu.Lock()
	defer o.mu.Unlock()
	if failed := gone || o.resync || o.feed.cfg.Lossy; len(o.queue.list) == 0 || failed || !o.running {
		reply <- len(o.queue.list) == 0 && !failed
		return
	}
	o.waiters, o.urgent = append(o.waiters, waiter{o.endLocked(), reply}), true
	poke(o.wake)
}

// forget undoes await.
func (o *outFeed[M]) forget(reply chan<- bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.waiters = slices.DeleteFunc(o.waiters, func(w waiter) bool { return w.reply == reply })
}

// interrupt deals with a peer that is gone.
func (o *outFeed[M]) interrupt() {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.feed.cfg.Patient {
		o.abortLocked()
	} else {
		o.dropLocked()
	}
}

// askToAnswer makes an acknowledgement due, which names the peer's process.
func (o *outFeed[M]) askToAnswer() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.greet, o.urgent = true, true
	poke(o.wake)
}

// resume deals with a peer that has become live. An attempt to connect that began before may have backed off, so a new one replaces it.
func (o *outFeed[M]) resume() {
	o.mu.Lock()
	stuck := o.running && !o.up && !o.feed.cfg.Lossy
	o.mu.Unlock()
	if stuck {
		o.feed.service.retire(o.peer)
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if stuck && o.abort != nil {
		o.abort()
	}
	if o.back = true; o.running {
		poke(o.retry)
	} else if o.greet {
		o.startLocked()
	}
}

// restart begins a new session, because the peer has lost the present one.
func (o *outFeed[M]) restart() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.restartLocked()
}

func (o *outFeed[M]) restartLocked() {
	if !o.feed.cfg.Patient {
		o.feed.dropped(DropDown, o.queue.dropPlain())
	}
	o.spoken = false
	o.renewLocked()
}

// dropLocked drops all messages, and begins a new session.
func (o *outFeed[M]) dropLocked() {
	o.feed.dropped(DropDown, len(o.queue.list))
	o.queue = feedQueue{}
	o.renewLocked()
}

// renewLocked begins a new session with the messages in the queue. A peer that has messages of an earlier one has to learn of it.
func (o *outFeed[M]) renewLocked() {
	o.session, o.first, o.greet = o.feed.sessions.Add(1), 0, o.greet || o.spoken && o.feed.cfg.Lost != nil
	o.queue.rewind()
	o.abortLocked()
}

// abortLocked ends the present stream, and disappoints the waiters.
func (o *outFeed[M]) abortLocked() {
	for _, w := range o.waiters {
		w.reply <- false
	}
	if o.waiters, o.up = nil, false; o.abort != nil {
		o.abort()
	}
}

// run keeps a stream to the peer until the feed is idle.
func (o *outFeed[M]) run() {
	c, s := o.feed.cluster, o.feed.service
	backoff := wait.Backoff{Min: firstRetry, Max: maxRetry}
	for failing := time.Now(); ; {
		answered, err := o.connect()
		if answered {
			failing = time.Now()
			backoff.Reset()
		}
		gone := c.Gone(o.peer)
		o.mu.Lock()
		o.queue.rewind()
		o.up, o.abort = false, nil
		switch {
		case s.ctx.Err() != nil || errors.Is(err, ErrUnknown) && !s.isPart() || time.Since(failing) > giveUpAfter && gone:
			o.dropLocked()
			o.resync, gone = false, true // Resync follows when the peer is live.
		case errors.Is(err, errGap):
			o.restartLocked()
			o.resync = true
		case answered && !errors.Is(err, errIdle) && o.feed.cfg.Restarted != nil:
			o.greet = true // The stream may have ended with the peer's process.
		}
		o.mu.Unlock()
		if !errors.Is(err, errIdle) {
			o.pause(backoff.Next())
		}
		o.mu.Lock()
		if o.feed.cfg.Lossy && !errors.Is(err, errIdle) && !answered {
			o.dropLocked()
		}
		resync := o.resync
		running := resync || len(o.queue.list) > 0 || o.greet && (!gone || o.back)
		o.running, o.resync = running, false
		o.mu.Unlock()
		if !running {
			return
		}
		if resync {
			o.feed.resync(o.peer)
		}
	}
}

// pause waits for between half of d and d, which spreads the attempts of many nodes.
func (o *outFeed[M]) pause(d time.Duration) {
	t := time.NewTimer(d/2 + rand.N(d/2+1)) // #nosec G404 -- it is no secret
	defer t.Stop()
	select {
	case <-t.C:
	case <-o.retry:
	case <-o.feed.service.ctx.Done():
	}
}

// connect opens a stream, and writes to it until it fails or is idle. It reports whether the peer has acknowledged anything.
func (o *outFeed[M]) connect() (answered bool, err error) {
	ctx, fail := context.WithCancelCause(o.feed.service.ctx)
	defer fail(nil)
	o.mu.Lock()
	session, due := o.session, o.resync
	o.back = false
	o.urgent, o.abort = len(o.waiters) > 0 || o.greet, func() { fail(nil) }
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
		in := o.feed.inFor(o.peer)
		for {
			ack, err := stream.Receive()
			if err == nil {
				answered = answered || !ack.GetGap()
				o.feed.cluster.hear(o.peer, true)
				o.feed.meet(ctx, o.peer, in, ack.GetIncarnation())
				o.feed.awaitReplies(ctx, o.peer, ack)
				err = o.acknowledge(session, ack, overdue)
			}
			if err != nil {
				fail(err)
				return
			}
		}
	})
	if err := o.write(ctx, session, stream, overdue); !errors.Is(err, io.EOF) { // After io.EOF the reader has the reason.
		fail(err)
	}
	reading.Wait()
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
	if session != o.session {
		return nil
	}
	q, limit := &o.queue, o.limit()
	first := o.first + uint64(q.written.messages) // #nosec G115 -- a count
	messages := q.write(min(batchBytes, o.feed.limit), limit)
	if len(messages) == 0 && !o.urgent {
		overdue.set(o.owedLocked())
		return nil
	}
	if o.feed.cfg.Lossy {
		q.pop(len(messages))
		return &pb.Batch{Messages: messages}
	}
	batch := &pb.Batch{Session: session, First: first, Messages: messages, Incarnation: o.feed.cluster.deps.Incarnation}
	if q.written.messages == len(q.list) || len(messages) == 0 {
		batch.Urgent, o.urgent = o.urgent, false
	}
	batch.Urgent = batch.Urgent || q.written.messages > limit.messages/4 || q.written.bytes > limit.bytes/4
	o.spoken = true
	overdue.set(o.owedLocked())
	return batch
}

// owedLocked reports whether the peer owes an answer. In a lossy feed it answers only the first batch of a stream.
func (o *outFeed[M]) owedLocked() bool {
	if o.feed.cfg.Lossy {
		return !o.up
	}
	return len(o.queue.list) > 0 || o.greet
}

func (o *outFeed[M]) acknowledge(session uint64, ack *pb.Ack, overdue *overdueWatch) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case session != o.session:
		return nil
	case ack.GetGap() || ack.GetNext() > o.endLocked():
		return errGap
	case ack.GetNext() > o.first:
		o.queue.pop(int(ack.GetNext() - o.first)) // #nosec G115 -- at most the length of the queue
		o.first = ack.GetNext()
	}
	for len(o.waiters) > 0 && o.waiters[0].next <= o.first {
		o.waiters[0].reply <- true
		o.waiters = o.waiters[1:]
	}
	if o.up, o.greet = true, false; o.queue.written.messages < len(o.queue.list) {
		poke(o.wake) // The window has moved.
	}
	overdue.set(o.owedLocked())
	return nil
}

// overdueWatch watches a peer while it owes an acknowledgement. It is used under the lock of its outFeed while the stream is open.
type overdueWatch struct {
	cluster *Cluster
	peer    mesh.NodeID
	release func()
}

func (w *overdueWatch) set(owes bool) {
	switch {
	case owes && w.release == nil:
		w.release = w.cluster.Watch(w.peer)
	case !owes && w.release != nil:
		w.release()
		w.release = nil
	}
}
