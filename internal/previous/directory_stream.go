package previous

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

const (
	streamIdle       = time.Minute      // without use, until the stream is closed
	reconnectTimeout = 30 * time.Second // of failed attempts to connect; the next frame starts new ones
	lossyFrames      = 256
	writeBatch       = 64 << 10
	resendWindow     = 15 * time.Second // longer than the detection of a dead stream, which takes ten seconds
	maxResendBytes   = 8 << 20
)

var errStreamIdle = errors.New("previous: the stream is idle")

// FrameStreamConfig has the limits and the dependencies of a FrameStream. Its functions are called without a lock.
type FrameStreamConfig struct {
	QueueFrames, QueueBytes int
	Lossy                   bool          // Frames that cannot be sent at once are dropped.
	Retry                   time.Duration // It is the longest pause between attempts to connect.
	Timeout                 time.Duration // It limits an attempt.

	Open        func(context.Context) (io.ReadWriteCloser, error)
	Greet       func(io.ReadWriter) error // It exchanges the hellos.
	Reconnected func()                    // Frames were lost, and snapshots have to replace them.
	Spawn       func(func(context.Context)) (started bool)
	Dropped     func(why cluster.Drop, frames int)
}

// FrameStream is the directory's stream to a peer, with its queue of frames. It connects when there is a frame to send, and again after a failure.
// Then it repeats the reliable data of the last 15 seconds, at most 8 MiB, and snapshots replace the other frames that were lost.
type FrameStream struct {
	cfg  FrameStreamConfig
	wake chan struct{}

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

// NewFrameStream returns a stream that connects when it is needed.
func NewFrameStream(cfg FrameStreamConfig) *FrameStream {
	return &FrameStream{cfg: cfg, wake: make(chan struct{}, 1)}
}

// Send queues an encoded frame and never blocks. room is set only for reliable data, which is repeated after the stream has broken; the frame
// is dropped if the room has used up its share of the queue. When the queue is full, a lossy stream drops its oldest frames; any other stream
// drops everything that snapshots contain, and requests these. Send reports whether the frame was queued.
func (p *FrameStream) Send(b []byte, room mesh.RoomName) bool {
	p.mu.Lock()
	full := p.cfg.Lossy && !p.connected && p.lost
	reason := cluster.DropDown
	if room != "" && !p.shares.reserve(room, len(b), share{p.cfg.QueueFrames, p.cfg.QueueBytes}) {
		full, reason = true, cluster.DropShare
	}
	if full {
		p.mu.Unlock()
		p.cfg.Dropped(reason, 1)
		p.Touch()
		return false
	}
	dropped := 0
	switch {
	case p.cfg.Lossy:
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
	p.cfg.Dropped(cluster.DropFull, dropped)
	p.Touch()
	select {
	case p.wake <- struct{}{}:
	default:
	}
	return true
}

// dropRepairableLocked drops the frames that snapshots can replace, and returns their number.
func (p *FrameStream) dropRepairableLocked() int {
	before := len(p.queue)
	p.queue = slices.DeleteFunc(p.queue, func(f queuedFrame) bool { return f.room == "" })
	p.bytes, p.lost = 0, true
	for _, f := range p.queue {
		p.bytes += len(f.b)
	}
	return before - len(p.queue)
}

// Waiting returns the number of bytes of a room's reliable data in the queue.
func (p *FrameStream) Waiting(room mesh.RoomName) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.shares.of[room].bytes
}

// Touch marks the stream as needed, and connects it if necessary.
func (p *FrameStream) Touch() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.touched = time.Now()
	if !p.running {
		p.running = p.cfg.Spawn(p.run)
	}
}

// Up reports whether the stream is connected.
func (p *FrameStream) Up() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.connected
}

func (p *FrameStream) run(ctx context.Context) {
	failing := time.Now()
	for pause := 50 * time.Millisecond; ; pause = min(2*pause, p.cfg.Retry) {
		s, err := p.connect(ctx)
		if err == nil {
			err = p.pump(ctx, s)
			failing, pause = time.Now(), 50*time.Millisecond
		}
		p.mu.Lock()
		p.connected, p.abort = false, nil
		idle := errors.Is(err, errStreamIdle) && len(p.queue) == 0
		p.lost = p.lost || !idle
		if p.cfg.Lossy {
			p.queue, p.bytes = nil, 0
		}
		if idle || ctx.Err() != nil || time.Since(failing) > reconnectTimeout {
			given := p.shares.all.frames
			p.running, p.queue, p.bytes, p.shares, p.kept, p.keptBytes = false, nil, 0, shares{}, nil, 0
			p.mu.Unlock()
			p.cfg.Dropped(cluster.DropDown, given)
			return
		}
		p.mu.Unlock()
		select {
		case <-ctx.Done():
		case <-time.After(pause/2 + rand.N(pause/2+1)): // 50 to 100 %
		}
	}
}

// connect opens the stream and exchanges hello frames.
func (p *FrameStream) connect(ctx context.Context) (io.ReadWriteCloser, error) {
	ctx, cancel := context.WithTimeout(ctx, p.cfg.Timeout)
	defer cancel()
	s, err := p.cfg.Open(ctx)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = s.Close() })
	err = p.cfg.Greet(s)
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
func (p *FrameStream) pump(ctx context.Context, s io.ReadWriteCloser) error {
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
	repair := p.lost && !p.cfg.Lossy
	p.requeueLocked()
	p.connected, p.lost, p.abort = true, false, cancel
	p.mu.Unlock()
	if repair {
		p.cfg.Reconnected()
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
func (p *FrameStream) next() []byte {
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
func (p *FrameStream) keepLocked(frames []queuedFrame) {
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
func (p *FrameStream) requeueLocked() {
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
