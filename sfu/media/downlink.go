package media

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/bwe"
)

// How often control runs: the short interval applies while a sender or receiver waits for a keyframe.
const (
	quickTick = 100 * time.Millisecond
	idleTick  = 500 * time.Millisecond
)

// roundPatience is how long an idle tick waits for the next round of a client that gets media. Its state is in the cache then, and its
// reports share a system call with the media.
const roundPatience = 40 * time.Millisecond

// Downlink writes everything that is sent to one client: media, sender reports, keyframe requests. Packets wait in a
// bounded queue, so a slow client affects only itself. One worker serves it.
type Downlink struct {
	forwarder *Forwarder
	worker    *worker
	queue     rtpstream.Queue[queuedPacket]

	scheduled atomic.Bool   // it is in the worker's ready list
	kicked    atomic.Bool   // control must run now
	sentBytes atomic.Uint64 // see Traffic
	bandwidth bandwidth

	notifyEndpoint func()       // see NewDownlink
	backlogBytes   atomic.Int64 // bytes in the backlogs of all senders

	nacks nackQueue // retransmissions to send

	serving sync.Mutex // held by the worker while it serves
	ended   bool       // guarded by serving

	mu        sync.Mutex                // serialises changes of the lists below
	senders   atomic.Pointer[[]*Sender] // immutable slices
	receivers atomic.Pointer[[]*Receiver]
	uplinks   atomic.Pointer[[]*Uplink] // Closed ones stay, for Traffic.

	search struct { // see senderOf
		sync.Mutex
		limit RateLimit // guarded by the mutex
	}

	// Owned by the worker.
	nextControl   time.Duration // when to run control
	controlBy     time.Duration // when at the latest, if no round comes
	nextConsent   time.Duration // see checkConsent
	roundAt       time.Duration // start of the latest round that served it
	division      divisionState
	pacer         pacer
	keyBytes      int           // see keyframeTime
	padWaitSince  time.Duration // since when a probe waits for the end of a picture; 0 if it does not
	backlogged    []*Sender     // senders with a backlog
	videoFrom     time.Duration // no video is sent before; see standstill.go
	scoutAt       time.Duration // see admitsAudio
	standstills   uint8         // of the node; see flush.go
	inDelayedList bool          // it is in the worker's delayed list
	sending       sendMemory    // see prefetch.go

	ceiling ceiling
}

// queuedPacket is a packet for the stream of one sender. It holds a reference to the packet.
type queuedPacket struct {
	sender *Sender
	packet *rtpstream.Packet
}

// scratch is the reusable memory of a worker.
type scratch struct {
	out      *outBatch
	division divisionBuffer
	nacked   []nackedPacket
	items    []queuedPacket
	behind   []*Downlink // the rest of the round; see prefetchRound
}

// NewDownlink returns the downlink of a client, which begins with Start. notify is called without blocking when the demand for
// a source of the client or its SSRCs may have changed, or one of its subscriptions was paused or resumed.
func (f *Forwarder) NewDownlink(notify func()) *Downlink {
	g := &Downlink{forwarder: f, worker: f.nextWorker(), notifyEndpoint: notify}
	g.queue.Init(f.cfg.EgressPackets)
	g.bandwidth.init(f.metrics, f, g.wake)
	return g
}

// Start has the worker serve the client.
func (g *Downlink) Start() { g.worker.add(g) }

// push queues a packet for a sender and retains it. It never blocks.
func (g *Downlink) push(s *Sender, p *rtpstream.Packet) {
	old, evicted, queued := g.queue.Put(queuedPacket{s, p.Retain()})
	if evicted {
		old.packet.Release()
		g.forwarder.metrics.drops[dropSlow].Inc()
	}
	g.worker.schedule(g)
	if queued == g.forwarder.cfg.EgressPackets/4 {
		g.worker.flush()
	}
}

// wake has control run soon. It never blocks.
func (g *Downlink) wake() {
	g.kicked.Store(true)
	g.worker.schedule(g)
}

func (g *Downlink) addSender(s *Sender)        { changeList(&g.mu, &g.senders, s, true) }
func (g *Downlink) removeSender(s *Sender)     { changeList(&g.mu, &g.senders, s, false) }
func (g *Downlink) addReceiver(r *Receiver)    { changeList(&g.mu, &g.receivers, r, true) }
func (g *Downlink) removeReceiver(r *Receiver) { changeList(&g.mu, &g.receivers, r, false) }

func changeList[T comparable](mu *sync.Mutex, at *atomic.Pointer[[]T], v T, add bool) {
	mu.Lock()
	defer mu.Unlock()
	var fresh []T
	if p := at.Load(); p != nil {
		fresh = slices.Clone(*p)
	}
	if add {
		fresh = append(fresh, v)
	} else if i := slices.Index(fresh, v); i >= 0 {
		fresh = slices.Delete(fresh, i, i+1)
	}
	at.Store(&fresh)
}

// Close stops the service and releases the queued packets. It is idempotent.
func (g *Downlink) Close() {
	g.serving.Lock()
	g.ended = true
	g.releaseDelayed()
	g.serving.Unlock()
	g.worker.remove(g)
	g.queue.Close()
	for it, ok := g.queue.Pop(); ok; it, ok = g.queue.Pop() {
		it.packet.Release()
	}
}

// DownlinkStats is the bandwidth of a client. It is zero if the client sends no feedback.
type DownlinkStats struct {
	Estimate   bwe.Bitrate
	Used, Wish bwe.Bitrate // of the estimate, and of everything that the client wants
	Path       bwe.Stats   // state of the estimator
}

// Stats returns the bandwidth of the client.
func (g *Downlink) Stats() DownlinkStats {
	d, path := g.bandwidth.stats()
	return DownlinkStats{d.estimate, d.used, d.wish, path}
}

// releaseDelayed releases the packets in backlogs and in the pacer.
func (g *Downlink) releaseDelayed() {
	for _, s := range g.backlogged {
		s.backlog.clear()
	}
	g.backlogged = nil
	for it, ok := g.pacer.pop(); ok; it, ok = g.pacer.pop() {
		it.packet.Release()
	}
}

// hasDelayed reports whether something must be sent later: a backlog, paced packets, retransmissions or a probe.
func (g *Downlink) hasDelayed() bool {
	return len(g.backlogged) > 0 || g.pacer.hasQueued() || g.bandwidth.probing.Load() || g.nacks.nonEmpty.Load() || len(g.nacks.copies) > 0
}

// sendOrHold sends a packet from the queue, or holds it behind a replay or in the pacer. It consumes the reference.
func (g *Downlink) sendOrHold(it queuedPacket, now time.Duration, buf *scratch) {
	switch {
	case now < g.videoFrom && it.sender.kind == mesh.Video:
		it.sender.noteSeen(it.packet, now)
	case it.sender.backlog.pushBehind(it.packet):
		it.sender.noteNewerKeyframe(it.packet)
	case it.sender.kind == mesh.Video && (g.pacer.hasQueued() || !g.pacer.ready()):
		it.sender.noteSeen(it.packet, now)
		old, evicted := g.pacer.hold(it, g.forwarder.cfg.EgressPackets)
		if !evicted {
			return
		}
		it = old
		g.forwarder.metrics.drops[dropSlow].Inc()
	default:
		it.sender.forward(it.packet, now, buf)
	}
	it.packet.Release()
}

// serve is called by the worker. It writes the queued packets, one queue length at most, and runs control if it is due
// or was requested. With delayed it also sends the packets that had to wait. It reports whether the queue has more
// packets, and whether delayed packets remain.
func (g *Downlink) serve(now time.Duration, buf *scratch, delayed bool) (more, remaining bool) {
	g.serving.Lock()
	defer g.serving.Unlock()
	if g.ended {
		return false, false
	}
	g.prefetchSealing()
	g.advancePacer(now)
	g.creditPacer(now)
	g.answerNACKs(now, buf)
	if delayed {
		g.sendDelayed(now, buf)
	}
	buf.items = g.queue.Take(buf.items[:0], g.forwarder.cfg.EgressPackets)
	for _, it := range buf.items {
		g.sendOrHold(it, now, buf)
	}
	more = len(buf.items) == g.forwarder.cfg.EgressPackets
	clear(buf.items)
	if g.kicked.Swap(false) || now >= g.nextControl {
		next := g.control(now, buf)
		g.nextControl, g.controlBy = now+next, now+next
		if next == idleTick && now-g.roundAt < roundPatience {
			g.controlBy += roundPatience
		}
	}
	prefetchRound(buf.behind, 0)
	buf.out.seal() // keep the packets of a client together
	return more, g.hasDelayed()
}

// addBacklogged registers a sender whose backlog must be sent.
func (g *Downlink) addBacklogged(s *Sender) {
	if slices.Contains(g.backlogged, s) {
		return
	}
	g.backlogged = append(g.backlogged, s)
	s.requestNewerKeyframe()
}

// sendDelayed sends paced packets, the next portion of each backlog, and the padding of a probe.
func (g *Downlink) sendDelayed(now time.Duration, buf *scratch) {
	g.advancePacer(now)
	g.dropOldVideo(now)
	for g.pacer.ready() {
		it, ok := g.pacer.pop()
		if !ok {
			break
		}
		g.forwarder.metrics.paced.Observe((now - it.packet.Arrival).Seconds())
		if !it.sender.backlog.pushBehind(it.packet) { // otherwise a replay has begun that includes the packet
			it.sender.forward(it.packet, now, buf)
		}
		it.packet.Release()
	}
	if len(g.backlogged) > 0 {
		g.backlogged = slices.DeleteFunc(g.backlogged, func(s *Sender) bool { return !s.sendBacklog(backlogStep, now, buf) })
		if len(g.backlogged) == 0 {
			g.wake() // a switch to a larger picture may have waited for this
		}
	}
	g.sendProbePadding(now, buf)
}

// isDue reports whether the worker must run control.
func (g *Downlink) isDue(now time.Duration) bool {
	if g.bandwidth.needsTick(now) && g.bandwidth.tick(now) {
		g.nextControl, g.controlBy = now, now
	}
	return now >= g.controlBy
}

// control divides the bandwidth and calls every sender's and receiver's tick. It returns the time until it must run
// again.
func (g *Downlink) control(now time.Duration, buf *scratch) time.Duration {
	next := idleTick
	g.prefetchSenders()
	g.checkConsent(now, buf.out)
	g.listSending()
	g.updateRedundancy(now)
	g.divide(now, &buf.division)
	g.advancePacer(now) // a replay may begin
	if g.pacer.held {
		g.scout(now, buf)
		next = quickTick
	}
	if p := g.senders.Load(); p != nil {
		for _, s := range *p {
			if s.tick(now, buf) {
				next = quickTick
			}
		}
	}
	if p := g.receivers.Load(); p != nil {
		for _, r := range *p {
			if r.tick(now, buf) {
				next = quickTick
			}
		}
	}
	return next
}

// SubscriptionStats are the statistics of one subscription.
type SubscriptionStats struct {
	Source       mesh.SourceID
	Bound        bool             // it has an m-line
	Target       int              // wanted encoding, −1 for none
	Current      int              // sent encoding, −1 for none
	Paused       bool             // for lack of bandwidth
	Limit        int              // the best encoding within the bandwidth, −1 for none; rtpstream.MaxEncodings without a limit
	LimitLayers  rtpstream.Layers // of that encoding
	Wanted       int              // encoding the client would get without a bandwidth limit, −1 for none
	Packets      uint64
	Bytes        uint64 // of RTP payloads
	Retransmits  uint64
	FractionLost float64 // 0 to 1, from the latest receiver report
	Redundant    bool    // audio packets have RED
}
