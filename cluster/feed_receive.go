package cluster

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/clusterpb"
)

// ackEvery is the shortest time between two acknowledgements that nobody waits for. It is shorter than probeAfter, so a feed causes no probes.
const ackEvery = 300 * time.Millisecond

// inFeed is the receiving end of a feed from one peer.
type inFeed struct {
	turn        chan struct{} // full while messages are handled, or the feature is told about the peer
	incarnation atomic.Uint64 // of the peer's latest process; changed by the holder of the turn
	former      uint64        // guarded by turn; the incarnation before, whose messages may still be on their way
	sender      uint64        // guarded by turn; incarnation of the batch that is being delivered

	mu    sync.Mutex
	at    position      // guarded by mu, and changed by the holder of the turn
	moved chan struct{} // guarded by mu; closed when at changes; nil unless somebody waits for that
}

// position is the number of the next message in a session. The session is 0 if there is none.
type position struct{ session, next uint64 }

// follows reports whether a session is a later one than another of the same process. Each process counts its sessions from a random number.
func follows(session, other uint64) bool { return session > other && session-other < 1<<32 }

func (in *inFeed) position() position {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.at
}

func (in *inFeed) move(to position) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.at = to; in.moved != nil {
		close(in.moved)
		in.moved = nil
	}
}

// inTurn runs f when no other goroutine handles anything of the peer, unless ctx ends before.
func (in *inFeed) inTurn(ctx context.Context, f func()) {
	select {
	case in.turn <- struct{}{}:
		defer func() { <-in.turn }()
		f()
	case <-ctx.Done():
	}
}

func (f *Feed[M]) inFor(peer mesh.NodeID) *inFeed {
	f.mu.Lock()
	defer f.mu.Unlock()
	in := f.in[peer]
	if in == nil {
		in = &inFeed{turn: make(chan struct{}, 1)}
		f.in[peer] = in
	}
	return in
}

// receive reads a stream of a peer. A stream that the peer has replaced may still be read, and the numbers keep the order between the two.
func (f *Feed[M]) receive(ctx context.Context, peer mesh.NodeID, stream *Stream[pb.Ack, pb.Batch]) error {
	in := f.inFor(peer)
	acks := &acknowledger{stream: stream}
	defer acks.stop()
	for first := true; ; first = false {
		batch, err := stream.Receive()
		if err != nil {
			return err
		}
		f.meet(ctx, peer, in, batch.GetIncarnation())
		var ack *pb.Ack
		if in.inTurn(ctx, func() { ack = f.take(ctx, peer, in, batch) }); ack == nil {
			return ctx.Err()
		}
		replies := f.replies(peer)
		ack.RepliesSession, ack.RepliesNext = replies.session, replies.next
		if ack.Incarnation = f.cluster.deps.Incarnation; first || !f.cfg.Lossy {
			acks.send(ack, batch.GetUrgent() || ack.GetGap())
		}
	}
}

// meet notes the incarnation in a batch or an acknowledgement, and tells the feature if the peer has restarted.
func (f *Feed[M]) meet(ctx context.Context, peer mesh.NodeID, in *inFeed, incarnation uint64) {
	if f.cfg.Restarted == nil || incarnation == 0 || incarnation == in.incarnation.Load() {
		return
	}
	in.inTurn(ctx, func() {
		if before := in.incarnation.Load(); incarnation != before && incarnation != in.former {
			if in.former = before; before != 0 {
				f.cfg.Restarted(peer)
			}
			in.incarnation.Store(incarnation)
		}
	})
}

// take hands the new messages of a batch to the feature. The caller has the turn.
func (f *Feed[M]) take(ctx context.Context, peer mesh.NodeID, in *inFeed, batch *pb.Batch) *pb.Ack {
	messages := batch.GetMessages()
	in.sender = batch.GetIncarnation()
	if f.cfg.Lossy {
		f.deliver(ctx, peer, messages...)
		return &pb.Ack{}
	}
	at, session := in.position(), batch.GetSession()
	if session == 0 || follows(at.session, session) || in.former != 0 && batch.GetIncarnation() == in.former {
		return &pb.Ack{Gap: true}
	}
	if session != at.session && batch.GetFirst() == 0 {
		if at.session != 0 && f.cfg.Lost != nil {
			f.cfg.Lost(peer)
		}
		at = position{session, 0}
	}
	if session != at.session || batch.GetFirst() > at.next {
		return &pb.Ack{Gap: true}
	}
	messages = messages[min(at.next-batch.GetFirst(), uint64(len(messages))):]
	f.deliver(ctx, peer, messages...)
	at.next += uint64(len(messages))
	in.move(at)
	return &pb.Ack{Next: at.next}
}

func (f *Feed[M]) deliver(ctx context.Context, peer mesh.NodeID, messages ...[]byte) {
	for _, b := range messages {
		if m, err := decode[M](b); err == nil {
			f.cfg.Receive(ctx, peer, m)
		} else {
			f.cluster.log.Debug("message of another node skipped", "feed", f.name, "node", string(peer), "err", err)
		}
	}
}

// abandon gives up what a peer that is gone has said.
func (f *Feed[M]) abandon(peer mesh.NodeID, in *inFeed) {
	giveUp := func() {
		if in.position().session != 0 {
			f.cfg.Lost(peer)
			in.move(position{})
			f.owe(peer, in)
		}
	}
	select {
	case in.turn <- struct{}{}:
		giveUp()
		<-in.turn
	default: // FeedConfig.Receive is running, and must not hold up the cluster.
		f.service.spawn(func() { in.inTurn(f.service.ctx, giveUp) })
	}
}

func (f *Feed[M]) owe(peer mesh.NodeID, in *inFeed) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.owing[peer] = in
}

// askAgain asks a peer that has returned for a new session. It may not have noticed that it was given up.
func (f *Feed[M]) askAgain(peer mesh.NodeID, in *inFeed) {
	if _, err := f.again.Call(f.service.ctx, peer, &pb.Again{}); err != nil && !errors.Is(err, ErrUnknown) {
		f.owe(peer, in)
	}
}

// acknowledger sends the acknowledgements of one stream.
type acknowledger struct {
	stream *Stream[pb.Ack, pb.Batch]

	mu      sync.Mutex
	waiting *pb.Ack     // guarded by mu
	timer   *time.Timer // guarded by mu; nil unless an acknowledgement waits
	sentAt  time.Time   // guarded by mu
	stopped bool        // guarded by mu
	sending bool        // guarded by mu
	sent    sync.WaitGroup
}

func (a *acknowledger) send(ack *pb.Ack, now bool) {
	a.mu.Lock()
	pause := ackEvery - min(time.Since(a.sentAt), ackEvery)
	now = now || pause == 0
	if a.waiting = ack; !now && a.timer == nil {
		a.timer = time.AfterFunc(pause, a.flush)
	}
	a.mu.Unlock()
	if now {
		a.flush()
	}
}

// flush sends what waits, unless another goroutine is about to.
func (a *acknowledger) flush() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.timer != nil {
		a.timer.Stop()
		a.timer = nil
	}
	for !a.sending && !a.stopped && a.waiting != nil {
		ack := a.waiting
		a.waiting, a.sending, a.sentAt = nil, true, time.Now()
		a.sent.Add(1)
		a.mu.Unlock()
		_ = a.stream.Send(ack) // Receive notices the end of the stream.
		a.sent.Done()
		a.mu.Lock()
		a.sending = false
	}
}

// stop returns when nothing is sent any more.
func (a *acknowledger) stop() {
	a.mu.Lock()
	a.stopped = true
	a.mu.Unlock()
	a.flush()
	a.sent.Wait()
}
