package peerstream

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/sfu/directory/wire"
)

const (
	streamIdle       = time.Minute      // without use, until the stream is closed
	reconnectTimeout = 30 * time.Second // of failed attempts to connect; the next frame starts new ones
	lossyFrames      = 256
	writeBatch       = 64 << 10
	resendWindow     = 15 * time.Second // longer than the detection of a dead stream, which takes ten seconds
	maxResendBytes   = 8 << 20
)

var errStreamIdle = errors.New("peerstream: the stream is idle")

// Reasons for dropping frames, as label values of Deps.Dropped.
const (
	DropQueueFull = "queue_full"
	DropRoomFull  = "room_queue_full" // the room used up its share of the queue for reliable data
	DropLinkDown  = "link_down"
)

// Config contains the limits of streams.
type Config struct {
	QueueFrames int           // waiting in one stream
	QueueBytes  int           // waiting in one stream
	Retry       time.Duration // longest pause between attempts to connect
	Timeout     time.Duration // of an attempt
}

// Opener opens an ordered byte stream to an authenticated peer.
type Opener interface {
	OpenService(ctx context.Context, peer mesh.NodeID, name string) (io.ReadWriteCloser, error)
}

// Deps contains the dependencies of streams. Its functions are called without a lock.
type Deps struct {
	Net         Opener
	Incarnation uint64                                     // of this node's process
	Greeted     func(peer mesh.NodeID, incarnation uint64) // the peer sent its incarnation
	Reconnected func(peer mesh.NodeID)                     // frames were lost: snapshots have to replace them
	Spawn       func(func(context.Context)) (started bool) // runs a goroutine
	Dropped     *prometheus.CounterVec                     // frames, by reason
}

// Stream is a stream to a peer, with its queue of frames. It connects when there is a frame to send, and again after a failure.
// Then it repeats the reliable data of the last 15 seconds, at most 8 MiB, and snapshots replace the other frames that were lost.
type Stream struct{ *state }

// state is behind a pointer, so that a Stream is comparable.
type state struct {
	cfg     Config
	deps    Deps
	peer    mesh.NodeID
	service string
	lossy   bool
	wake    chan struct{}

	mu        sync.Mutex
	queue     []queuedFrame // guarded by mu; oldest first
	bytes     int           // guarded by mu; size of queue
	shares    shares        // guarded by mu; each room's share of queue for reliable data
	kept      []queuedFrame // guarded by mu; written recently, to be sent again if the stream breaks
	keptBytes int           // guarded by mu
	running   bool          // guarded by mu
	connected bool          // guarded by mu
	lost      bool          // guarded by mu; frames were lost since the last connection was opened
	touched   time.Time     // guarded by mu; when a room last needed it
	abort     func()        // guarded by mu; ends the current connection
}

// queuedFrame is an encoded frame.
type queuedFrame struct {
	b    []byte
	room mesh.RoomName // for reliable data, which snapshots do not contain; else empty
	at   time.Time     // when it was written
}

// New returns a stream that connects when it is needed. If lossy is set, frames that cannot be sent immediately are dropped.
func New(cfg Config, deps Deps, peer mesh.NodeID, service string, lossy bool) *Stream {
	return &Stream{&state{cfg: cfg, deps: deps, peer: peer, service: service, lossy: lossy, wake: make(chan struct{}, 1)}}
}

// Send queues an encoded frame and never blocks. room is set only for reliable data, which is repeated after the stream has broken; the frame
// is dropped if the room has used up its share of the queue. When the queue is full, a lossy stream drops its oldest frames; any other stream
// drops everything that snapshots contain, and requests these. Send reports whether the frame was queued.
func (p *Stream) Send(b []byte, room mesh.RoomName) bool {
	p.mu.Lock()
	full := p.lossy && !p.connected && p.lost
	reason := DropLinkDown
	if room != "" && !p.shares.reserve(room, len(b), share{p.cfg.QueueFrames, p.cfg.QueueBytes}) {
		full, reason = true, DropRoomFull
	}
	if full {
		p.mu.Unlock()
		p.dropped(reason, 1)
		p.Touch()
		return false
	}
	dropped := 0
	switch {
	case p.lossy:
		for len(p.queue) >= lossyFrames || (len(p.queue) > 0 && p.bytes+len(b) > p.cfg.QueueBytes) {
			p.bytes -= len(p.queue[0].b)
			p.queue = p.queue[1:]
			dropped++
		}
	case len(p.queue) >= p.cfg.QueueFrames || p.bytes+len(b) > p.cfg.QueueBytes:
		dropped = p.dropRepairableLocked()
		if p.abort != nil {
			p.abort() // the peer reads too slowly: reconnect and start with snapshots
		}
	}
	p.queue = append(p.queue, queuedFrame{b: b, room: room})
	p.bytes += len(b)
	p.mu.Unlock()
	p.dropped(DropQueueFull, dropped)
	p.Touch()
	select {
	case p.wake <- struct{}{}:
	default:
	}
	return true
}

func (p *Stream) dropped(reason string, frames int) {
	p.deps.Dropped.WithLabelValues(reason).Add(float64(frames))
}

// dropRepairableLocked drops the frames that snapshots can replace, and returns their number.
func (p *Stream) dropRepairableLocked() int {
	before := len(p.queue)
	p.queue = slices.DeleteFunc(p.queue, func(f queuedFrame) bool { return f.room == "" })
	p.bytes, p.lost = 0, true
	for _, f := range p.queue {
		p.bytes += len(f.b)
	}
	return before - len(p.queue)
}

// Waiting returns the number of bytes of a room's reliable data in the queue.
func (p *Stream) Waiting(room mesh.RoomName) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.shares.of[room].bytes
}

// Touch marks the stream as needed, and connects it if necessary.
func (p *Stream) Touch() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.touched = time.Now()
	if !p.running {
		p.running = p.deps.Spawn(p.run)
	}
}

// Up reports whether the stream is connected.
func (p *Stream) Up() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.connected
}

func (p *Stream) run(ctx context.Context) {
	failing := time.Now()
	backoff := wait.Backoff{Min: 50 * time.Millisecond, Max: p.cfg.Retry, Jitter: true}
	for {
		s, err := p.connect(ctx)
		if err == nil {
			err = p.pump(ctx, s)
			failing = time.Now()
			backoff.Reset()
		}
		p.mu.Lock()
		p.connected, p.abort = false, nil
		idle := errors.Is(err, errStreamIdle) && len(p.queue) == 0
		p.lost = p.lost || !idle
		if p.lossy {
			p.queue, p.bytes = nil, 0
		}
		if idle || ctx.Err() != nil || time.Since(failing) > reconnectTimeout {
			given := p.shares.all.frames
			p.running, p.queue, p.bytes, p.shares, p.kept, p.keptBytes = false, nil, 0, shares{}, nil, 0
			p.mu.Unlock()
			p.dropped(DropLinkDown, given)
			return
		}
		p.mu.Unlock()
		backoff.Wait(ctx)
	}
}

// connect opens the stream and exchanges hello frames.
func (p *Stream) connect(ctx context.Context) (io.ReadWriteCloser, error) {
	ctx, cancel := context.WithTimeout(ctx, p.cfg.Timeout)
	defer cancel()
	s, err := p.deps.Net.OpenService(ctx, p.peer, p.service)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = s.Close() })
	incarnation, err := wire.Greet(s, p.deps.Incarnation) //nolint:staticcheck // This package is deprecated with it.
	if err == nil {
		p.deps.Greeted(p.peer, incarnation)
	}
	if !stop() && err == nil {
		err = ctx.Err()
	}
	if err != nil {
		_ = s.Close()
		return nil, err
	}
	return s, nil
}

// pump writes queued frames until the stream fails or becomes idle.
func (p *Stream) pump(ctx context.Context, s io.ReadWriteCloser) error {
	ctx, cancel := context.WithCancel(ctx)
	var reader sync.WaitGroup
	defer reader.Wait()
	defer func() { _ = s.Close() }()
	defer cancel()
	stop := context.AfterFunc(ctx, func() { _ = s.Close() }) // also interrupts a blocked Write
	defer stop()
	reader.Go(func() { // the peer sends nothing after its hello, so the end of its side means that the stream is closed
		_, _ = io.Copy(io.Discard, s)
		cancel()
	})
	p.mu.Lock()
	repair := p.lost && !p.lossy
	p.requeueLocked()
	p.connected, p.lost, p.abort = true, false, cancel
	p.mu.Unlock()
	if repair {
		p.deps.Reconnected(p.peer)
	}
	idle := time.NewTicker(streamIdle)
	defer idle.Stop()
	for {
		for b := p.next(); b != nil; b = p.next() {
			if _, err := s.Write(b); err != nil {
				return err
			}
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-p.wake:
		case now := <-idle.C:
			p.mu.Lock()
			unused := now.Sub(p.touched) > streamIdle && len(p.queue) == 0
			p.mu.Unlock()
			if unused {
				return errStreamIdle
			}
		}
	}
}

// next removes the next frames from the queue, joined to one write.
func (p *Stream) next() []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.queue) == 0 {
		return nil
	}
	b := p.queue[0].b
	p.bytes -= len(b)
	n := 1
	if len(p.queue) > 1 && len(b) < writeBatch {
		size := len(b)
		for ; n < len(p.queue) && size+len(p.queue[n].b) <= writeBatch; n++ {
			size += len(p.queue[n].b)
		}
		b = append(make([]byte, 0, size), b...) // copied, because other streams may hold the same frame
		for _, f := range p.queue[1:n] {
			b = append(b, f.b...)
			p.bytes -= len(f.b)
		}
	}
	for _, f := range p.queue[:n] {
		if f.room != "" {
			p.shares.add(f.room, -1, -len(f.b))
		}
	}
	p.keepLocked(p.queue[:n])
	p.queue = p.queue[n:]
	return b
}

// keepLocked keeps reliable data that is about to be written, limited by time and size.
func (p *Stream) keepLocked(frames []queuedFrame) {
	now := time.Now()
	for _, f := range frames {
		if f.room != "" {
			f.at = now
			p.kept = append(p.kept, f)
			p.keptBytes += len(f.b)
		}
	}
	for len(p.kept) > 0 && (now.Sub(p.kept[0].at) > resendWindow || p.keptBytes > maxResendBytes) {
		p.keptBytes -= len(p.kept[0].b)
		p.kept[0] = queuedFrame{}
		p.kept = p.kept[1:]
	}
}

// requeueLocked puts the kept frames in front of the queue. The peer recognises duplicates by their numbers.
func (p *Stream) requeueLocked() {
	p.keepLocked(nil)
	if len(p.kept) > 0 {
		p.queue = append(p.kept, p.queue...)
		p.bytes += p.keptBytes
		for _, f := range p.kept {
			p.shares.add(f.room, 1, len(f.b))
		}
		p.kept, p.keptBytes = nil, 0
	}
}
