package receiver

import (
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

// A link hands its packets to writers while they take much of a processor. Below that, waking a writer costs more than it
// saves. The gap between the two shares keeps a steady load on one side.
const (
	loadPeriod  = 250 * time.Millisecond
	spreadAbove = 0.5 // share of one processor in a loadPeriod
	spreadBelow = 0.2
)

// Limits of a writer's queue, in packets.
const (
	writerQueue = 256 // beyond, the link's reader waits, and packets wait in the socket as they do without writers
	writerBatch = 32  // so many wake the writer before the end of the read
)

// write is a packet on its way to its stream. It owns a reference to the packet.
type write struct {
	flow   Flow
	stream *rtpstream.Stream
	packet *rtpstream.Packet
	lossy  bool
	repair time.Duration
}

func (w *write) do() {
	w.flow.Write(w.stream, w.packet, w.lossy, w.repair)
	w.packet.Release()
}

// writers writes the packets of a link to their streams: on the calling goroutine, or while the link is busy on one goroutine for
// each processor. A flow has one writer, so its packets stay in order. It is guarded by Receiver.deliverMu.
//
//	reader: decrypt ─▶ losses ─▶ order ─┬─▶ writer 0 ─▶ sinks of flows 0, 2, 4 …
//	                                    └─▶ writer 1 ─▶ sinks of flows 1, 3, 5 …
type writers struct {
	all     []*writer // empty while the link is not busy
	running sync.WaitGroup
	since   time.Duration // start of this loadPeriod
	worked  atomic.Int64  // time that the reader and the writers took in it
}

// write writes a packet of a flow, or queues it until wake.
func (s *writers) write(flow uint32, w write) {
	if len(s.all) == 0 {
		w.do()
		return
	}
	s.all[flow%uint32(len(s.all))].push(w)
}

// wake has the queued packets written.
func (s *writers) wake() {
	for _, w := range s.all {
		w.wake()
	}
}

// follow notes how long a read took, and starts or stops the writers. after, if not nil, is called by a writer after each batch.
func (s *writers) follow(took, now time.Duration, after func()) {
	s.worked.Add(int64(took))
	period := now - s.since
	if period < loadPeriod {
		return
	}
	s.since = now
	switch load := float64(s.worked.Swap(0)) / float64(period); {
	case load < spreadBelow:
		s.stop()
	case load > spreadAbove && len(s.all) == 0:
		if n := runtime.GOMAXPROCS(0); n > 1 {
			s.start(n, after)
		}
	}
}

func (s *writers) start(n int, after func()) {
	for range n {
		w := &writer{}
		w.changed.L = &w.mu
		s.all = append(s.all, w)
		s.running.Go(func() { w.run(&s.worked, after) })
	}
}

// stop returns when the writers have written their packets and ended.
func (s *writers) stop() {
	for _, w := range s.all {
		w.mu.Lock()
		w.stopped = true
		w.mu.Unlock()
		w.changed.Signal()
	}
	s.running.Wait()
	s.all = nil
}

// writer is a goroutine that writes the packets of a share of a link's flows.
type writer struct {
	unseen int // packets queued since the latest wake; guarded by Receiver.deliverMu

	mu      sync.Mutex
	changed sync.Cond // the writer waits on it for packets, or else the holder of Receiver.deliverMu for room
	queue   []write   // guarded by mu
	stopped bool      // guarded by mu
}

func (w *writer) push(p write) {
	w.mu.Lock()
	for len(w.queue) == writerQueue {
		w.wake()
		w.changed.Wait()
	}
	w.queue = append(w.queue, p)
	w.mu.Unlock()
	if w.unseen++; w.unseen == writerBatch {
		w.wake()
	}
}

func (w *writer) wake() {
	if w.unseen > 0 {
		w.unseen = 0
		w.changed.Signal()
	}
}

// run writes packets until the writer is stopped and its queue is empty. It adds the time that they take to worked.
func (w *writer) run(worked *atomic.Int64, after func()) {
	var batch []write
	for {
		w.mu.Lock()
		for len(w.queue) == 0 && !w.stopped {
			w.changed.Wait()
		}
		batch, w.queue = w.queue, batch[:0]
		w.mu.Unlock()
		if len(batch) == 0 {
			return
		}
		w.changed.Broadcast()
		began := time.Now()
		for i := range batch {
			batch[i].do()
		}
		clear(batch)
		if after != nil {
			after()
		}
		worked.Add(int64(time.Since(began)))
	}
}
