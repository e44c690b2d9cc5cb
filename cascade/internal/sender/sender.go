package sender

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/cascade/internal/rate"
	"github.com/meridian-sfu/meridian/cascade/internal/stats"
	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/ratelimit"
)

// replayDelay is how long packets from the past may wait for a peer that starts an encoding.
const replayDelay = time.Second

// Config configures a Sender.
type Config struct {
	QueueBytes      int           // bytes of RTP that may wait
	QueueDelay      time.Duration // video that waited longer is dropped
	AudioQueueDelay time.Duration // audio that waited longer is dropped
	SuspectAfter    time.Duration // silence after which a lane is used last
}

// Sender is the sending half of a link: scheduler, numbering, cache and the queues of the lanes, under one mutex.
// Its methods never wait for the network. Packets for a direct lane leave on the goroutine of the caller, or in the
// flusher's next round.
type Sender struct {
	videoDelay, audioDelay time.Duration
	queueBytes             int
	stats                  *stats.Counters
	queueDelay             prometheus.Observer
	Kick                   chan struct{} // capacity 1: wakes the ticker because something is due earlier
	Flusher                *Flusher      // nil in tests that flush themselves
	nextWaiting            *Sender       // owned by the Flusher while gathering.awaited is set

	mu    sync.Mutex
	sched scheduler
	cache *cache
	laneChoice
	gathering gathering
	next      uint64 // link sequence number of the next packet
	sampled   uint   // packets sent; the delay of every sixteenth is observed
	repair    repair
	pace      rate.Pacer
	rate      rateControl
	marks     marks
	nextAge   time.Duration
	Requests  ratelimit.Allowance // packets that the peer may request
	requested []uint64            // scratch: link sequence numbers
	offered   uint64              // bytes of RTP that flows brought
	drained   uint64              // bytes of datagrams that lanes took
	closed    bool

	Frozen atomic.Bool // some flows need a keyframe because repair failed: Keyframes.frozen
}

// New returns the sending half of a new link. queueDelay may be nil.
func New(cfg Config, stats *stats.Counters, queueDelay prometheus.Observer) *Sender {
	return &Sender{
		videoDelay: cfg.QueueDelay,
		audioDelay: cfg.AudioQueueDelay,
		laneChoice: laneChoice{suspectAfter: cfg.SuspectAfter, maxBytes: SafeDatagram},
		queueBytes: cfg.QueueBytes,
		stats:      stats,
		queueDelay: queueDelay,
		sched:      newScheduler(cfg.QueueBytes, stats),
		cache:      newCache(),
		next:       1,
		Requests:   ratelimit.NewAllowance(requestRate, MaxRequests),
		Kick:       make(chan struct{}, 1),
		repair:     newRepair(),
		marks:      newMarks(),
	}
}

// Wake makes the ticker run at once.
func (s *Sender) Wake() {
	select {
	case s.Kick <- struct{}{}:
	default:
	}
}

// Write queues a packet of a flow and retains it.
func (s *Sender) Write(f *Flow, p *rtpstream.Packet, now time.Duration) {
	s.mu.Lock()
	if s.closed || f.closed {
		s.mu.Unlock()
		return
	}
	if !s.accept(f, p, p.Past, now) {
		s.mu.Unlock()
		return
	}
	s.wakeIfDue(now)
	if f.Relayed.Load() && s.Flusher != nil && !s.Flusher.relayed.Load() {
		s.Flusher.relayed.Store(true)
	}
	s.unlockAndSend(now, f.Audio || p.Marker)
}

// Replay queues packets that the stream of an encoding has kept, and retains them.
func (s *Sender) Replay(f *Flow, packets []*rtpstream.Packet, now time.Duration) {
	for _, p := range packets {
		s.mu.Lock()
		if s.closed || f.closed || !s.accept(f, p, true, now) {
			s.mu.Unlock()
			continue
		}
		s.wakeIfDue(now)
		s.unlockAndSend(now, p.Marker)
	}
}

// accept passes a packet to the scheduler, retains it, and sends what can leave. It returns false if the packet is
// withheld from the peer. s.mu is held.
func (s *Sender) accept(f *Flow, p *rtpstream.Packet, past bool, now time.Duration) bool {
	before, send := f.encoding(p).withheld.Next(p, f.skips(p), f.Audio)
	if !send {
		return false
	}
	s.offered += uint64(len(p.Raw()))
	f.layerBytes.Add(p)
	it := item{pkt: p.Retain(), flow: f, queued: now, deadline: now + s.videoDelay, past: past, withheld: before}
	switch {
	case f.Audio:
		it.class, it.deadline = wire.ClassAudio, now+s.audioDelay
	case past:
		it.deadline = now + replayDelay
		fallthrough
	default:
		it.class = f.encoding(p).classify(p)
	}
	s.sched.push(it)
	s.fillLanes(now)
	return true
}

// classify returns the class of a video packet. Base layers and all packets of a keyframe are wire.ClassBase.
func (e *encodingState) classify(p *rtpstream.Packet) wire.Class {
	if p.Keyframe {
		e.keyframe, e.keyframeTimestamp = true, p.Timestamp
	}
	if (e.keyframe && e.keyframeTimestamp == p.Timestamp) || (p.Spatial == 0 && p.Temporal == 0) {
		return wire.ClassBase
	}
	return wire.ClassRest
}

// fillLanes moves packets from the scheduler to lanes with room, as fast as the pacer allows. Audio has queues of its own,
// so that it passes video that waits on a lane. s.mu is held.
func (s *Sender) fillLanes(now time.Duration) {
	s.fillLanesWith(now, true, wire.ClassAudio, wire.ClassAudio)
	s.rate.windows.Full(now, s.fillLanesWith(now, false, wire.ClassAudio+1, wire.NumClasses-1))
	s.pad(now)
}

// fillLanesWith does this for a range of classes. It reports whether packets wait because no lane has room.
func (s *Sender) fillLanesWith(now time.Duration, urgent bool, from, to wire.Class) (full bool) {
	for s.sched.waiting(from, to) && s.pace.Ready(now, urgent) {
		if !s.room(now, urgent) {
			return true
		}
		it, ok := s.sched.pop(now, from, to)
		if !ok {
			return false
		}
		s.transmit(it, s.pick(now, it.avoid, urgent), now)
	}
	return false
}

// transmit numbers an item and queues it on a lane, as two halves if it does not fit a datagram. A retransmission keeps
// its number.
func (s *Sender) transmit(it item, l *Lane, now time.Duration) {
	if it.retransmission {
		s.stats.Retransmissions.Add(1)
		s.stats.Overhead.Add(uint64(len(it.rtp())))
		s.pace.Spend(len(it.rtp()) + wire.MaxHeaderBytes)
		s.enqueue(it, l)
		return
	}
	if len(it.pkt.Raw())+wire.MaxHeaderBytes <= s.maxBytes {
		s.send(it, l, now)
	} else {
		s.stats.Fragments.Add(1)
		second := it
		it.half, second.half = 1, 2
		it.pkt.Retain()
		s.send(it, l, now)
		s.send(second, l, now)
	}
	s.stats.Out.Count(it.flow.Audio, len(it.pkt.Raw()))
	if s.sampled++; s.sampled&15 == 0 && s.queueDelay != nil {
		s.queueDelay.Observe((now - it.queued).Seconds())
	}
}

// send gives an item the next link sequence number, keeps it for retransmission and queues it on a lane.
func (s *Sender) send(it item, l *Lane, now time.Duration) {
	it.seq = s.next
	s.next++
	s.marks.last = now
	s.cache.put(it, l, now)
	s.rate.sent(it.seq, s.drained, now)
	s.pace.Spend(len(it.rtp()) + wire.MaxHeaderBytes)
	s.enqueue(it, l)
	s.addRepair(&it, now)
}

// enqueue puts an item on lane l and takes it over.
func (s *Sender) enqueue(it item, l *Lane) {
	if l.Direct != nil {
		s.gather(it, l)
		return
	}
	l.ring(it.urgent()).Push(it)
	l.signal()
}

// Fill appends the next datagram of a lane to b and reports whether there is one. Control frames come first, then as
// many packets as fit. Called by the lane's send loop only.
func (s *Sender) Fill(l *Lane, b []byte, now time.Duration) ([]byte, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for l.control.Len() > 0 && len(b)+l.control.Peek().n <= l.maxBytes {
		c := l.control.Peek()
		b = append(b, c.b[:c.n]...)
		l.control.Pop()
	}
	for q := l.next(); q != nil; q = l.next() {
		if len(b) > 0 && len(b)+wire.MaxHeaderBytes+len(q.Peek().rtp()) > l.maxBytes {
			break
		}
		taken := q.Pop()
		q = l.next()
		last := q == nil || len(b)+2*wire.MaxHeaderBytes+len(taken.rtp())+len(q.Peek().rtp()) > l.maxBytes
		if len(b) > 0 {
			s.stats.Coalesced.Add(1)
		}
		b = taken.append(b, last)
		taken.pkt.Release()
		if last { // its frame has no length and ends the datagram
			break
		}
	}
	s.fillLanes(now)
	s.drained += uint64(len(b))
	return b, len(b) > 0
}

// append appends the item's frame.
func (it *item) append(b []byte, last bool) []byte {
	switch it.half {
	case halfParity:
		return append(wire.AppendHead(b, wire.TypeSliding, it.size, last), it.rtp()...)
	case halfPadding:
		return append(wire.AppendHead(b, wire.TypePadding, it.size, last), it.rtp()...)
	}
	h := it.header()
	if h.FitsShort() {
		if c := it.flow.Contexts[h.Encoding%rtpstream.MaxEncodings].Load(); c != nil {
			if b, ok := wire.AppendContext(b, &h, c, it.rtp(), last); ok {
				return b
			}
		}
		return wire.AppendShort(b, &h, it.rtp(), last)
	}
	return wire.AppendMedia(b, &h, it.rtp(), last)
}

func (it *item) header() wire.Header {
	p := it.pkt
	h := wire.Header{
		Flow: it.flow.ID, LinkSeq: uint32(it.seq), Keyframe: p.Keyframe, Marker: p.Marker,
		Retransmission: it.retransmission, Class: it.class, Encoding: p.Stream.Encoding,
		Spatial: p.Spatial, Temporal: p.Temporal, AudioLevel: p.AudioLevel,
		Withheld: it.withheld, Quiet: p.Quiet, Past: it.past,
	}
	if it.half != 0 {
		h.Total, h.Second = uint16(len(p.Raw())), it.half == 2
	}
	return h
}

// Control queues a control frame on lane l, or on the best lane if l is nil. It returns false if the lane has no room.
func (s *Sender) Control(l *Lane, frame []byte, now time.Duration) bool {
	s.mu.Lock()
	if l == nil {
		if l = s.pick(now, nil, true); l == nil && len(s.lanes) > 0 {
			l = s.lanes[0]
		}
	}
	if l == nil || l.control.Full() || len(frame) > wire.MaxControlFrame || !slices.Contains(s.lanes, l) {
		s.mu.Unlock()
		return false
	}
	if l.Direct != nil {
		s.gatherControl(frame, l)
		s.unlockAndFlush()
		return true
	}
	defer s.mu.Unlock()
	var c controlFrame
	c.n = copy(c.b[:], frame)
	l.control.Push(c)
	l.signal()
	return true
}

// Tick drops expired packets, moves packets from stalled lanes to others, and forgets packets that are too old to be
// requested. It reports whether the layers have to be planned again.
func (s *Sender) Tick(now time.Duration) (changed bool) {
	s.mu.Lock()
	why := stats.DropExpired
	if len(s.lanes) == 0 {
		why = stats.DropLaneDown
	}
	s.sched.expire(now, why)
	for _, l := range s.lanes {
		if !l.stalled(now) {
			continue
		}
		for _, urgent := range [...]bool{true, false} {
			for q := l.ring(urgent); q.Len() > 0 && s.room(now, urgent); {
				other := s.pick(now, l, urgent)
				other.ring(urgent).Push(q.Pop())
				other.signal()
			}
		}
	}
	if now >= s.nextAge {
		s.cache.age(now)
		s.nextAge = now + ageEvery
	}
	if s.rate.on {
		s.rate.ctl.Tick(now)
		s.setPace(now)
	}
	s.fillLanes(now)
	s.sendMark(now)
	changed = s.shedding()
	s.sendRepair(now)
	s.unlockAndFlush()
	return changed
}

// Busy reports whether any packet waits.
func (s *Sender) Busy() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.lanes {
		if l.waiting() > 0 {
			return true
		}
	}
	return !s.sched.empty()
}

// Held returns how many packets are held, to be sent again.
func (s *Sender) Held() (n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range s.cache.slots {
		if s.cache.slots[i].pkt != nil {
			n++
		}
	}
	return n
}

// Highest is the link sequence number of the last packet sent.
func (s *Sender) Highest() uint32 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return uint32(s.next - 1)
}

// EndFlow marks a flow as closed: its packets in the scheduler are dropped. Packets that are on a lane still leave.
func (s *Sender) EndFlow(f *Flow) {
	s.mu.Lock()
	f.closed = true
	s.mu.Unlock()
}

// Close releases every packet. Nothing is accepted afterwards.
func (s *Sender) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	s.sched.clear()
	s.cache.clear()
	s.repair.clear()
	for _, l := range s.lanes {
		l.clear()
	}
	s.lanes = nil
}
