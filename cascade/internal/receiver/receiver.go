package receiver

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/cascade/internal/fec"
	"github.com/meridian-sfu/meridian/cascade/internal/loss"
	"github.com/meridian-sfu/meridian/cascade/internal/rate"
	"github.com/meridian-sfu/meridian/cascade/internal/stats"
	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

const never = time.Duration(1<<63 - 1)

// Limits of the queue between lanes with QUIC datagrams and the receive loop of a link.
const (
	receiveQueue = 2048 // packets
	receiveAge   = 60 * time.Millisecond
)

// Receiver is the receiving half of a link. It detects and repairs losses, restores the order of packets and writes
// them to their streams. Packets from direct lanes are handled on the goroutine that reads them. Packets from other
// lanes are queued for the receive loop, run, which also releases packets that were held to restore the order.
type Receiver struct {
	pool          *rtpstream.Pool
	stats         *stats.Counters
	queue         *rtpstream.Queue[wire.Inbound]
	newestQueued  atomic.Int64           // arrival of the newest queued packet, a time.Duration
	flows         atomic.Pointer[[]Flow] // by flow ID; replaced as a whole by the peer's goroutine
	contexts      contextTable
	Missing       chan struct{} // capacity 1: wakes the ticker because packets are missing
	repairTime    atomic.Int64  // how long a lost packet takes to arrive if it can be repaired, a time.Duration
	refusedFrames atomic.Int64  // frames refused because of their cost, since the ticker read it
	holdChanged   chan struct{} // capacity 1: wakes the receive loop because a held packet is due earlier

	// AfterWrites, if not nil, is called after each batch of packets from direct lanes was written to its streams, by the
	// goroutine that wrote it. It is set before the first packet.
	AfterWrites func()

	// deliverMu is held while packets are handled and written to sinks, so that each stream has one writer. mu is taken
	// inside it. Only goroutines that bring packets wait for it, and sinks never block.
	deliverMu   sync.Mutex
	reorder     reorder       // guarded by deliverMu
	orders      []flowOrder   // by flow ID; guarded by deliverMu
	nextRelease time.Duration // guarded by deliverMu; when the receive loop releases held packets, or never
	writers     writers       // guarded by deliverMu
	closed      bool          // guarded by deliverMu

	mu       sync.Mutex
	track    *loss.Tracker    // guarded by mu
	assemble wire.Reassembler // guarded by mu
	fec      fec.Decoder      // guarded by mu
	arrivals rate.Arrivals    // guarded by mu
}

// New returns the receiving half of a new link. A lost packet is requested until a deadline after it was found missing.
func New(deadline time.Duration, pool *rtpstream.Pool, stats *stats.Counters) *Receiver {
	return &Receiver{
		pool:        pool,
		stats:       stats,
		queue:       rtpstream.NewQueue[wire.Inbound](receiveQueue),
		Missing:     make(chan struct{}, 1),
		holdChanged: make(chan struct{}, 1),
		nextRelease: never,
		track:       loss.NewTracker(deadline),
		assemble:    wire.NewReassembler(pool, stats),
		fec:         fec.NewDecoder(pool, stats),
	}
}

// LockDelivery locks what take needs for a direct lane. Successive frames need it once only.
func (r *Receiver) LockDelivery() { r.deliverMu.Lock() }

// UnlockDelivery undoes LockDelivery.
func (r *Receiver) UnlockDelivery() { r.deliverMu.Unlock() }

// EndOfRead is called after the last datagram of a read from a direct lane. began is when the read returned.
func (r *Receiver) EndOfRead(began, now time.Duration) {
	r.deliverMu.Lock()
	r.writers.wake()
	if !r.closed {
		r.writers.follow(now-began, now, r.AfterWrites)
	}
	r.deliverMu.Unlock()
	if r.AfterWrites != nil {
		r.AfterWrites()
	}
}

// Take parses a media, fragment or parity frame. It delivers the frame, or queues it if the lane is not direct. For a
// direct lane the caller has called LockDelivery. Several lanes may call it at once.
func (r *Receiver) Take(f wire.Frame, now time.Duration, direct bool) error {
	var in wire.Inbound
	var err error
	switch {
	case f.Parity():
		in, err = wire.ParseInboundParity(f, r.pool, now)
	case f.Compressed():
		in, err = r.parseInboundCut(f, now)
	default:
		in, err = wire.ParseInbound(f, r.pool, now)
	}
	switch {
	case err != nil:
		return err
	case !direct:
		r.enqueue(in)
	case r.closed:
		in.Packet.Release()
	default:
		r.deliver(&in)
	}
	return nil
}

// enqueue queues a frame for the receive loop. If the queue is full, it drops the oldest one.
func (r *Receiver) enqueue(in wire.Inbound) {
	r.newestQueued.Store(int64(in.At))
	if old, evicted := r.queue.Push(in); evicted {
		r.stats.Drop(stats.DropReceiveFull)
		old.Packet.Release()
	}
}

// next takes a frame from the queue. It drops frames that are receiveAge older than the newest one: a retransmission
// arrives sooner than the end of such a queue.
func (r *Receiver) next() (in wire.Inbound, ok bool) {
	for {
		if in, ok = r.queue.Pop(); !ok || time.Duration(r.newestQueued.Load())-in.At <= receiveAge {
			return in, ok
		}
		r.stats.Drop(stats.DropReceiveFull)
		in.Packet.Release()
	}
}

// Run delivers queued frames and releases held packets until ctx ends. clock returns the time.
func (r *Receiver) Run(ctx context.Context, clock func() time.Duration) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			r.Close()
			return
		case <-r.queue.Wake():
		case <-r.holdChanged:
		case <-timer.C:
		}
		r.DeliverQueued()
		if pause := r.ReleaseDue(clock); pause < never {
			timer.Reset(max(pause, time.Millisecond/2))
		}
	}
}

// DeliverQueued handles the frames in the queue.
func (r *Receiver) DeliverQueued() {
	for in, ok := r.next(); ok; in, ok = r.next() {
		r.deliverMu.Lock()
		r.deliver(&in)
		r.writers.wake()
		r.deliverMu.Unlock()
	}
}

// ReleaseDue writes held packets whose time is over, and returns how long to wait for the next one, or never.
func (r *Receiver) ReleaseDue(clock func() time.Duration) time.Duration {
	r.deliverMu.Lock()
	defer r.deliverMu.Unlock()
	r.nextRelease = never
	if len(r.reorder.held) == 0 {
		return never
	}
	defer r.writers.wake()
	now := clock()
	if r.nextRelease = r.release(now); r.nextRelease == never {
		return never
	}
	return r.nextRelease - now
}

// releaseBy makes the receive loop run at due, unless it runs earlier anyway. deliverMu is held.
func (r *Receiver) releaseBy(due time.Duration) {
	if due >= r.nextRelease {
		return
	}
	r.nextRelease = due
	select {
	case r.holdChanged <- struct{}{}:
	default:
	}
}

// deliver handles a received frame. deliverMu is held, here and in the methods below.
func (r *Receiver) deliver(in *wire.Inbound) {
	if in.Parity.Packets != 0 {
		r.restore(in)
		return
	}
	r.mu.Lock()
	quiet := !r.track.Pending()
	in.Header.Complete(r.track.Highest)
	if !in.Restored && !r.withinAllowance(in.Header.LinkSeq, in.At) {
		r.mu.Unlock()
		r.refuseWork()
		in.Packet.Release()
		return
	}
	seq, fresh := r.track.Receive(in.Header.LinkSeq, in.Header.Retransmission, in.At)
	if fresh && !in.Restored && !in.Header.Retransmission {
		r.arrivals.Arrived(seq, in.At)
	}
	woke := quiet && r.track.Pending()
	pkt := in.Packet
	var restored []wire.Inbound
	if fresh && !in.Restored {
		restored = r.fec.AddPacket(seq, in)
	}
	if fresh && in.Header.Total != 0 {
		pkt = r.assemble.Add(seq, &in.Header, in.Packet.Buffer()[:in.Size], in.At)
		in.Packet.Release()
	}
	r.mu.Unlock()
	if woke {
		r.wake()
	}
	switch {
	case !fresh:
		r.stats.Drop(stats.DropDuplicate)
		pkt.Release()
	case pkt != nil && in.Header.Flow == wire.NoFlow: // it only had to arrive
		pkt.Release()
	case pkt != nil:
		if in.Restored {
			r.stats.Restored.Add(1)
		}
		r.writeInOrder(in, pkt, seq)
	}
	for i := range restored {
		r.deliver(&restored[i])
	}
}

// restore handles a parity symbol and delivers the packets that it recovers.
func (r *Receiver) restore(in *wire.Inbound) {
	r.mu.Lock()
	if !r.fec.Work.Open(in.At) || !r.withinAllowance(in.Parity.Base+uint32(in.Parity.Packets)-1, in.At) {
		r.mu.Unlock()
		r.refuseWork()
		in.Packet.Release()
		return
	}
	base := r.track.Extend(in.Parity.Base)
	var restored []wire.Inbound
	if base > r.track.Base {
		r.track.Announce(in.Parity.Base+uint32(in.Parity.Packets)-1, in.At) // all packets that the symbol covers have been sent
		restored = r.fec.AddSymbol(base, in, r.track)
	}
	pending := r.track.Pending()
	r.mu.Unlock()
	in.Packet.Release()
	for i := range restored {
		r.deliver(&restored[i])
	}
	if pending && len(restored) == 0 {
		r.wake()
	}
}

// withinAllowance reports whether the peer may cause the work for the packets that a link sequence number shows to be
// missing. mu is held.
func (r *Receiver) withinAllowance(seq uint32, now time.Duration) bool {
	rows := r.track.Ahead(seq) / fec.MissingPerRow
	if rows == 0 {
		return true
	}
	if !r.fec.Work.Open(now) {
		return false
	}
	r.fec.Work.Spend(rows)
	return true
}

// TakeRefused returns how many frames were refused because of their cost since the latest call.
func (r *Receiver) TakeRefused() int64 { return r.refusedFrames.Swap(0) }

// refuseWork counts a frame that would have cost more than the peer may cause.
func (r *Receiver) refuseWork() {
	r.stats.Drop(stats.DropOverwork)
	r.refusedFrames.Add(1)
}

// wake makes the ticker look for missing packets.
func (r *Receiver) wake() {
	select {
	case r.Missing <- struct{}{}:
	default:
	}
}

// writeInOrder writes a whole packet to its stream, or holds it while an earlier packet may still be on its way. It
// takes over the reference.
func (r *Receiver) writeInOrder(in *wire.Inbound, pkt *rtpstream.Packet, seq uint64) {
	p := r.Flow(in.Header.Flow)
	if p == nil || p.Stream(in.Header.Encoding) == nil { // the flow has ended here, but the peer does not know yet
		r.stats.Drop(stats.DropUnknownFlow)
		pkt.Release()
		return
	}
	for len(r.orders) <= int(in.Header.Flow) {
		r.orders = append(r.orders, flowOrder{})
	}
	flow := &r.orders[in.Header.Flow]
	if flow.flow != p {
		*flow = flowOrder{flow: p}
	}
	h := heldPacket{Inbound: *in, seq: seq, flow: p}
	h.Packet = pkt
	if order := r.order(&h); len(r.reorder.held) > 0 || !order.follows(pkt.SequenceNumber, in.Header.Withheld) {
		if oldest, full := r.reorder.hold(h); full {
			r.writeToStream(&oldest)
		}
		r.releaseBy(r.release(in.At))
		return
	}
	r.writeToStream(&h)
}

// order returns the position of a packet's stream.
func (r *Receiver) order(p *heldPacket) *streamOrder {
	return &r.orders[p.Header.Flow].enc[p.Header.Encoding%rtpstream.MaxEncodings]
}

// release writes the held packets that need not wait at now, and returns when the next one is due.
func (r *Receiver) release(now time.Duration) (due time.Duration) {
	for from := 0; ; {
		r.mu.Lock()
		p, next, ok := r.reorder.release(r.track, r.orders, from, now)
		if !ok {
			due = r.reorder.due(r.track)
		}
		r.mu.Unlock()
		if !ok {
			return due
		}
		from = next
		r.writeToStream(&p)
	}
}

// writeToStream writes a whole packet to its stream and releases it.
func (r *Receiver) writeToStream(p *heldPacket) {
	stream := p.flow.Stream(p.Header.Encoding)
	if r.Flow(p.Header.Flow) != p.flow || stream == nil { // the flow ended while the packet was held
		r.stats.Drop(stats.DropUnknownFlow)
		p.Packet.Release()
		return
	}
	order := r.order(p)
	lossy := !order.follows(p.Packet.SequenceNumber, p.Header.Withheld) && r.lossy(order.seq, p.seq)
	order.written(p.Packet.SequenceNumber, p.seq)
	pkt := p.Packet
	r.contexts.note(p.Header.Flow, p.Header.Encoding, pkt.Raw(), p.At)
	pkt.Arrival = p.At
	pkt.Keyframe = p.Header.Keyframe
	pkt.Spatial, pkt.Temporal, pkt.AudioLevel = p.Header.Spatial, p.Header.Temporal, p.Header.AudioLevel
	pkt.Withheld, pkt.Quiet, pkt.Past = p.Header.Withheld, p.Header.Quiet, p.Header.Past
	r.stats.In.Count(p.flow.IsAudio(), len(pkt.Raw()))
	r.writers.write(p.Header.Flow, write{p.flow, stream, pkt, lossy, time.Duration(r.repairTime.Load())})
}

// lossy reports whether the link lost a packet between two others. If not, a gap between them existed before this link.
func (r *Receiver) lossy(after, before uint64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return after < before && !r.track.HasAll(after, before)
}

// ToRequest appends the packets to request now. It returns when to look again, never if nothing is missing, and whether
// the peer sends parity.
func (r *Receiver) ToRequest(now, rtt time.Duration, out []uint64) (ask []uint64, due time.Duration, fec bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	fec = r.fec.Active(now)
	wait := r.fec.Patience(now)
	r.repairTime.Store(int64(max(r.track.ReorderWindow(), wait) + rtt*9/8 + loss.CheckEvery))
	out = r.track.Collect(now, rtt, wait, out)
	if !r.track.Pending() {
		return out, never, fec
	}
	return out, r.track.Due, fec
}

// Announce handles the highest link sequence number in a probe: packets up to it that have not arrived are missing.
func (r *Receiver) Announce(seq uint32, now time.Duration) {
	r.mu.Lock()
	if !r.withinAllowance(seq, now) {
		r.mu.Unlock()
		r.refuseWork()
		return
	}
	r.track.Announce(seq, now)
	pending := r.track.Pending()
	r.mu.Unlock()
	if pending {
		r.wake()
	}
}

// Report returns the next rate report to the peer, of which bytes have arrived on all lanes. ok is false if nothing has
// arrived yet.
func (r *Receiver) Report(bytes uint32, now time.Duration) (news wire.Report, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.arrivals.Report(bytes, now)
}

// Held returns how many packets are kept to recover others, or wait for their other half.
func (r *Receiver) Held() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.fec.Held() + r.assemble.Waiting()
}

// Counts returns what became of the packets that the peer has sent.
func (r *Receiver) Counts() loss.Counts {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.track.Counts()
}

// EachSecond does what is due once a second.
func (r *Receiver) EachSecond(now time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.track.Decay()
	r.assemble.Expire(now, time.Second)
	r.fec.Expire(now)
}

// Flows returns the incoming flows by flow ID. The caller must not change it.
func (r *Receiver) Flows() []Flow {
	if t := r.flows.Load(); t != nil {
		return *t
	}
	return nil
}

// Flow returns the incoming flow with an ID, or nil.
func (r *Receiver) Flow(id uint32) Flow {
	if t := r.Flows(); uint64(id) < uint64(len(t)) {
		return t[id]
	}
	return nil
}

// SetFlow sets the incoming flow for an ID, or removes it if p is nil. Called by the peer's goroutine only.
func (r *Receiver) SetFlow(id uint32, p Flow) {
	if p != nil {
		r.contexts.begin(id)
	}
	old := r.Flows()
	fresh := make([]Flow, max(len(old), int(id)+1))
	copy(fresh, old)
	fresh[id] = p
	r.flows.Store(&fresh)
}

// Close releases every packet. What comes later is dropped.
func (r *Receiver) Close() {
	r.queue.Close()
	r.deliverMu.Lock()
	r.closed = true
	r.reorder.clear()
	r.writers.stop()
	r.deliverMu.Unlock()
	for {
		in, ok := r.queue.Pop()
		if !ok {
			break
		}
		in.Packet.Release()
	}
	r.mu.Lock()
	r.assemble.Clear()
	r.fec.Clear()
	r.mu.Unlock()
}
