package cluster

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/clusterpb"
)

// ackAfter is how long an acknowledgement waits for further messages. It is shorter than probeAfter, so that it saves the probe on most paths.
const ackAfter = 300 * time.Millisecond

var errReplaced = errors.New("cluster: the stream of the feed is no longer read")

// inFeed is the receiving end of a feed from one peer.
type inFeed struct {
	owed   atomic.Bool // What the peer has said was given up, and it has not begun a new session.
	asking atomic.Bool // The peer is being asked for that session.

	turn    chan struct{} // It has an element while messages are handled, and guards the fields below.
	streams uint64        // It counts the peer's streams, of which only the latest is read.
	session uint64        // It is 0 if there is none.
	next    uint64
}

// receive reads a stream of a peer.
func (f *Feed[M]) receive(ctx context.Context, peer mesh.NodeID, stream *Stream[pb.Ack, pb.Batch]) error {
	f.mu.Lock()
	in := f.in[peer]
	if in == nil {
		in = &inFeed{turn: make(chan struct{}, 1)}
		f.in[peer] = in
	}
	f.mu.Unlock()
	in.turn <- struct{}{}
	in.streams++
	own := in.streams
	<-in.turn

	acks := &acknowledger{stream: stream}
	defer acks.stop()
	for {
		batch, err := stream.Receive()
		if err != nil {
			return err
		}
		in.turn <- struct{}{}
		if own != in.streams {
			<-in.turn
			return errReplaced
		}
		ack := f.take(ctx, peer, in, batch)
		<-in.turn
		acks.send(ack, batch.GetUrgent() || ack.GetGap())
	}
}

// take hands the new messages of a batch to the feature. The caller has the turn.
func (f *Feed[M]) take(ctx context.Context, peer mesh.NodeID, in *inFeed, batch *pb.Batch) *pb.Ack {
	if batch.GetSession() != in.session && batch.GetFirst() == 0 {
		if in.session != 0 && f.cfg.Lost != nil {
			f.cfg.Lost(peer)
		}
		in.session, in.next = batch.GetSession(), 0
	}
	if batch.GetSession() != in.session || batch.GetFirst() > in.next || in.session == 0 {
		return &pb.Ack{Gap: true}
	}
	messages := batch.GetMessages()
	for _, b := range messages[min(in.next-batch.GetFirst(), uint64(len(messages))):] {
		in.next++
		if m, err := decode[M](b); err == nil {
			f.cfg.Receive(ctx, peer, m)
		} else {
			f.cluster.log.Debug("message of another node skipped", "feed", f.name, "node", string(peer), "err", err)
		}
	}
	return &pb.Ack{Next: in.next}
}

// abandon gives up what a peer that is gone has said.
func (f *Feed[M]) abandon(peer mesh.NodeID, in *inFeed) {
	giveUp := func() {
		if in.session != 0 && f.cfg.Lost != nil {
			f.cfg.Lost(peer)
			in.owed.Store(true)
		}
		in.session = 0
		in.streams++
		<-in.turn
	}
	select {
	case in.turn <- struct{}{}:
		giveUp()
	default: // FeedConfig.Receive is running, and must not hold up the cluster.
		f.cluster.spawn(func() {
			in.turn <- struct{}{}
			giveUp()
		})
	}
}

// askAgain asks the peers that have returned for a new session. They may not have noticed that they were given up.
func (f *Feed[M]) askAgain(time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for peer, in := range f.in {
		if !in.owed.Load() || in.asking.Load() {
			continue
		}
		if _, live := slices.BinarySearch(f.cluster.Live(), peer); live {
			in.asking.Store(true)
			in.owed.Store(false)
			f.cluster.spawn(func() {
				defer in.asking.Store(false)
				if _, err := f.again.Call(f.cluster.ctx, peer, &pb.Again{}); err != nil && !errors.Is(err, ErrUnknown) {
					in.owed.Store(true)
				}
			})
		}
	}
}

// acknowledger sends the acknowledgements of one stream.
type acknowledger struct {
	stream *Stream[pb.Ack, pb.Batch]

	mu      sync.Mutex
	waiting *pb.Ack     // guarded by mu
	timer   *time.Timer // guarded by mu; nil unless an acknowledgement waits
	stopped bool        // guarded by mu
	sending bool        // guarded by mu
	sent    sync.WaitGroup
}

func (a *acknowledger) send(ack *pb.Ack, now bool) {
	a.mu.Lock()
	if a.waiting = ack; !now && a.timer == nil {
		a.timer = time.AfterFunc(ackAfter, a.flush)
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
		a.waiting, a.sending = nil, true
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
