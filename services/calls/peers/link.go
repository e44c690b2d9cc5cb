package peers

import (
	"bufio"
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
)

const (
	maxQueued   = 200_000
	maxExpected = 256 // frames for which a queue has room from the start
	firstRetry  = 100 * time.Millisecond
	maxRetry    = 10 * time.Second // nodes without the service are asked this often
	// A pause follows each write, longer after more frames. A busy stream then carries many frames in a packet, and both nodes wake up less often.
	pausePerFrame = 2 * time.Millisecond
	maxPause      = 10 * time.Millisecond
)

var (
	errSilent = errors.New("peers: the node is silent")
	errBehind = errors.New("peers: the node reads too slowly")
)

// link is the pair of streams with one peer.
type link struct {
	peers *Peers
	id    mesh.NodeID
	ctx   context.Context //nolint:containedctx // ends when the peer is no member any more
	stop  func()
	wake  chan struct{} // there are frames to write, or the peer was heard after a silence
	since time.Time

	up      atomic.Bool
	heard   atomic.Bool  // a frame has arrived on the present stream of the peer
	heardAt atomic.Int64 // time from since to the latest frame
	reading sync.Mutex   // held while a stream of the peer is read, so that its frames keep their order

	mu       sync.Mutex
	queue    []frame                  // guarded by mu
	waiting  map[uint64]chan<- []byte // guarded by mu; for answers, by the ID of their request
	incoming io.Closer                // guarded by mu
	fail     func(error)              // guarded by mu; ends the outgoing stream; nil without one
}

func (l *link) gone() bool { return time.Since(l.since)-time.Duration(l.heardAt.Load()) > silentAfter }

func (l *link) silent() bool { return !l.heard.Load() || l.gone() }

func (l *link) hear() {
	was := l.silent()
	l.heardAt.Store(int64(time.Since(l.since)))
	l.heard.Store(true)
	if was {
		l.poke()
	}
}

func (l *link) poke() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// readFrom makes s the stream of the peer, and waits until the former one is no longer read. Call the result when s has ended.
func (l *link) readFrom(s io.Closer) (ended func()) {
	l.mu.Lock()
	former := l.incoming
	l.incoming = s
	l.mu.Unlock()
	if former != nil {
		_ = former.Close()
	}
	l.reading.Lock()
	return func() {
		l.heard.Store(false)
		l.failRequests() // their answers may have been lost
		l.peers.handler.Lost(l.id)
		l.reading.Unlock()
	}
}

func (l *link) add(f frame) {
	l.mu.Lock()
	switch {
	case len(l.queue) < maxQueued:
		l.queue = append(l.queue, f)
	case l.fail != nil:
		l.fail(errBehind)
	}
	l.mu.Unlock()
	l.poke()
}

// expect registers a channel for an answer. It returns false if the peer is not up.
func (l *link) expect(id uint64, reply chan<- []byte) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.up.Load() {
		return false
	}
	l.waiting[id] = reply
	return true
}

// take removes and returns the channel for an answer; nil if nobody waits for it.
func (l *link) take(id uint64) chan<- []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	reply := l.waiting[id]
	delete(l.waiting, id)
	return reply
}

func (l *link) failRequests() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, reply := range l.waiting {
		reply <- nil // it has room for each answer
	}
	clear(l.waiting)
}

// run keeps a stream to the peer open.
func (l *link) run() {
	for pause := firstRetry; l.ctx.Err() == nil; pause = min(2*pause, maxRetry) {
		err := l.serve()
		wasUp := l.up.Swap(false)
		l.mu.Lock()
		l.queue, l.fail = nil, nil
		incoming := l.incoming
		l.mu.Unlock()
		l.failRequests()
		if l.heard.Load() && l.gone() {
			_ = incoming.Close() // if the peer returns, it has to greet again
		}
		if wasUp && l.ctx.Err() == nil {
			l.peers.log.Debug("stream to a node ended", "node", string(l.id), "err", err)
		}
		if wasUp || !l.silent() {
			pause = firstRetry
		}
		select {
		case <-time.After(pause):
		case <-l.wake:
		case <-l.ctx.Done():
		}
	}
}

// serve opens a stream and writes to it until it fails.
func (l *link) serve() error {
	ctx, fail := context.WithCancelCause(l.ctx)
	defer fail(nil)
	opening, opened := context.WithTimeout(ctx, 2*silentAfter)
	s, err := l.peers.net.OpenService(opening, l.id, l.peers.service)
	opened()
	if err != nil {
		return err
	}
	l.mu.Lock()
	l.fail = fail
	l.mu.Unlock()
	beats := make(chan struct{}, 1)
	l.peers.wg.Go(func() {
		_, err := s.Read(make([]byte, 1)) // the peer never writes here
		fail(err)
	})
	l.peers.wg.Go(func() {
		l.watch(ctx, fail, beats)
		_ = s.Close() // also ends a blocked write
	})
	w := bufio.NewWriterSize(s, 32<<10)
	for frames := []frame{{kind: kindBeat}}; ; {
		for _, f := range frames {
			_ = f.write(w) // Flush returns its error
		}
		if err := w.Flush(); err != nil {
			fail(err)
		}
		if !l.silent() && ctx.Err() == nil && !l.up.Swap(true) {
			l.peers.handler.Greet(l.id)
		}
		wait.For(ctx, min(time.Duration(len(frames))*pausePerFrame, maxPause))
		select {
		case <-l.wake:
		case <-beats:
			l.add(frame{kind: kindBeat})
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		l.mu.Lock()
		frames, l.queue = l.queue, make([]frame, 0, min(len(l.queue), maxExpected))
		l.mu.Unlock()
	}
}

// watch asks for beats, and fails a stream when the peer is silent.
func (l *link) watch(ctx context.Context, fail func(error), beats chan<- struct{}) {
	began := time.Now()
	tick := time.NewTicker(beatInterval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			if l.silent() && (l.up.Load() || time.Since(began) > silentAfter) {
				fail(errSilent)
			}
			select {
			case beats <- struct{}{}:
			default:
			}
		case <-ctx.Done():
			return
		}
	}
}
