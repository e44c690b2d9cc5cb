package media

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/sfu/internal/gather"
	"github.com/meridian-sfu/meridian/sfu/media/loss"
	"github.com/meridian-sfu/meridian/sfu/transport"
)

// How long a worker collects packets from other nodes before it sends them. Those from clients were collected before
// they were read (package transport). The packets of a video frame arrive in a burst and go to many clients, so one batch
// saves system calls. After an idle period the wait is short. It is longer while packets keep arriving, and none if the
// previous round took that long already (doc_design.go, "Packets gather"). These are the times of an idle node. A busy
// one adds the same to each of them (package gather).
const (
	gatherIdle  = 500 * time.Microsecond
	gatherBusy  = time.Millisecond
	gatherRound = 1500 * time.Microsecond // from the start of one round to the next, while packets keep arriving
	idleAfter   = 5 * time.Millisecond
)

// mergeWithin is the time between two rounds for a client below which a longer window may put their packets into one message. Only
// the work for such clients counts as load. The frames of a single camera are further apart, so its viewers would wait for nothing.
const mergeWithin = 2 * gather.Longest

// controlInterval is how often a worker checks whether control of its clients is due. It is a fraction of quickTick,
// the shortest interval they need, which keeps the delay small.
const controlInterval = quickTick / 5

// checkEarly is how early a round may do that check, and checkLate how much longer the timer then waits for a round to do the next
// one. So a worker that forwards media needs no other wake-up for it.
const (
	checkEarly = transport.MaxGather / 2
	checkLate  = 2 * transport.MaxGather
)

// worker writes the media and the RTCP for its share of the clients.
type worker struct {
	forwarder    *Forwarder
	number       int           // selects its socket in each transport.Socket
	wakeUp       chan struct{} // capacity 1: ready is not empty
	flushNow     chan struct{} // capacity 1: stop collecting packets and send
	memberAdded  chan struct{} // capacity 1: a member or uplink was added
	audioMissing chan struct{} // capacity 1: urgent is not empty

	anyReady atomic.Bool // ready is not empty; changed under mu, and read without it by every reader

	mu      sync.Mutex
	ready   []*Downlink // guarded by mu; must be served
	members []*Downlink // guarded by mu
	uplinks []*Uplink   // guarded by mu; of clients that get feedback on their media
	urgent  []*Uplink   // guarded by mu; NACKs for audio must be sent now
	lossy   []*Uplink   // guarded by mu; of clients that keep losing packets

	// Owned by the goroutine run. lossyTimer is also reset by watch.
	ranAt        time.Duration // when clients were last served; 0 while there are none
	mergeable    float64       // share of the latest round's clients that had a round within mergeWithin before it
	delayed      []*Downlink   // clients with delayed packets
	delayedTimer *time.Timer   // runs while there are any
	lossyTimer   *time.Timer   // runs while lossy is not empty
}

func newWorker(f *Forwarder, number int) *worker {
	w := &worker{
		forwarder: f, number: number, wakeUp: make(chan struct{}, 1), flushNow: make(chan struct{}, 1), memberAdded: make(chan struct{}, 1), audioMissing: make(chan struct{}, 1), delayedTimer: time.NewTimer(backlogTick),
		lossyTimer: time.NewTimer(loss.WatchEvery),
	}
	w.delayedTimer.Stop()
	w.lossyTimer.Stop()
	return w
}

func (w *worker) add(g *Downlink) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.members = append(w.members, g)
	signal(w.memberAdded)
}

func (w *worker) remove(g *Downlink) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if i := slices.Index(w.members, g); i >= 0 {
		last := len(w.members) - 1
		w.members[i], w.members[last] = w.members[last], nil
		w.members = w.members[:last]
	}
}

// addUplink has feedback sent to a client until removeUplink.
func (w *worker) addUplink(in *Uplink) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.uplinks = append(w.uplinks, in)
	signal(w.memberAdded)
}

func (w *worker) removeUplink(in *Uplink) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.uplinks = slices.DeleteFunc(w.uplinks, func(o *Uplink) bool { return o == in })
}

// nackNow has NACKs sent to a client at once. It never blocks.
func (w *worker) nackNow(in *Uplink) {
	w.mu.Lock()
	w.urgent = append(w.urgent, in)
	w.mu.Unlock()
	signal(w.audioMissing)
}

// watch has checkLossy check a client until unwatch. It never blocks.
func (w *worker) watch(in *Uplink) {
	w.mu.Lock()
	w.lossy = append(w.lossy, in)
	first := len(w.lossy) == 1
	w.mu.Unlock()
	if first {
		w.lossyTimer.Reset(loss.WatchEvery)
	}
}

func (w *worker) unwatch(in *Uplink) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lossy = slices.DeleteFunc(w.lossy, func(o *Uplink) bool { return o == in })
}

// checkLossy sends NACKs for missing and overdue packets to the clients that keep losing packets. It runs every
// WatchEvery while there are any. It returns list, which is reusable memory.
func (w *worker) checkLossy(list []*Uplink, buf *scratch) []*Uplink {
	w.mu.Lock()
	list = append(list[:0], w.lossy...)
	w.mu.Unlock()
	for _, in := range list {
		now := w.forwarder.Now()
		in.sendFeedback(now, buf.out)
		in.unwatch(now)
	}
	buf.out.flush()
	clear(list)
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.lossy) > 0 {
		w.lossyTimer.Reset(loss.WatchEvery)
	}
	return list[:0]
}

// schedule has g served soon. It never blocks.
func (w *worker) schedule(g *Downlink) {
	if g.scheduled.Load() || g.scheduled.Swap(true) {
		return
	}
	w.mu.Lock()
	first := len(w.ready) == 0
	w.ready = append(w.ready, g)
	if first {
		w.anyReady.Store(true)
	}
	w.mu.Unlock()
	if first {
		signal(w.wakeUp)
	}
}

// flush ends the collecting of packets. It never blocks.
func (w *worker) flush() { signal(w.flushNow) }

// flushIfReady is flush if packets are waiting. A signal without any would cut the next collection short.
func (w *worker) flushIfReady() {
	if w.hasReady() {
		w.flush()
	}
}

// hasReady reports whether clients must be served.
func (w *worker) hasReady() bool { return w.anyReady.Load() }

// signal sends to a channel of capacity 1 without blocking.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// run serves until ctx ends.
func (w *worker) run(ctx context.Context) {
	buf := &scratch{out: newOutBatch(w.forwarder.metrics, w.number)}
	pause := time.NewTimer(gatherBusy)
	defer pause.Stop()
	look := time.NewTimer(controlInterval)
	defer func() { look.Stop() }()
	defer w.delayedTimer.Stop()
	defer w.lossyTimer.Stop()
	var list []*Downlink
	var uplinks []*Uplink
	var began, ended time.Duration // of the latest round
	var lookedAt time.Duration
	resting := false // there are no clients, and the timer is stopped
	check := func(next time.Duration) {
		var clients, publishers int
		lookedAt = w.forwarder.Now()
		look.Stop()
		look = time.NewTimer(next) // after a Reset, the runtime would visit the timers of all clients (runtime/time.go, timers.adjust)
		list, clients = w.controlDue(list, buf)
		uplinks, publishers = w.sendFeedback(uplinks, false, buf)
		if resting = clients+publishers == 0; resting {
			look.Stop() // an idle node does not wake up; memberAdded restarts the timer
			w.ranAt = 0
		}
		w.forwarder.stalls.note(w.forwarder.Now(), !resting)
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-w.memberAdded:
			if resting {
				look.Reset(controlInterval)
				resting, w.ranAt = false, 0
			}
			continue
		case <-look.C:
			check(controlInterval)
			continue
		case <-w.audioMissing:
			uplinks, _ = w.sendFeedback(uplinks, true, buf)
			continue
		case <-w.lossyTimer.C:
			uplinks = w.checkLossy(uplinks, buf)
			continue
		case <-w.delayedTimer.C:
			list = w.sendDelayed(list, buf)
			continue
		case <-w.wakeUp:
		}
		if wait := w.gatherTime(began, ended); wait > 0 {
			pause.Reset(wait)
			for waiting := true; waiting; {
				select {
				case <-ctx.Done():
					return
				case <-w.audioMissing: // a request for lost audio has no time to wait for the window
					uplinks, _ = w.sendFeedback(uplinks, true, buf)
				case <-pause.C:
					waiting = false
				case <-w.flushNow:
					waiting = false
				}
			}
		}
		began = w.forwarder.Now()
		list = w.round(began, list, buf)
		ended = w.forwarder.Now()
		window := w.forwarder.flusher.Window
		window.Worked(ended-time.Duration(w.mergeable*float64(ended-began)), ended)
		if extra := window.Extra(ended); ended-lookedAt >= controlInterval-checkEarly-extra/2 {
			check(controlInterval + checkLate + extra)
		}
	}
}

// gatherTime returns how long to wait for a flush. On one processor the reader has asked for it before the worker runs, so no timer
// is needed.
func (w *worker) gatherTime(began, ended time.Duration) time.Duration {
	select {
	case <-w.flushNow:
		return 0
	default:
	}
	now := w.forwarder.Now()
	extra := w.forwarder.flusher.Window.Extra(now)
	if w.forwarder.flusher.Gathering.Load() > 0 { // the reader will call flush
		return transport.MaxGather + extra
	}
	return gatherFor(now, began, ended) + extra
}

// gatherFor returns how long to collect packets after the first one, given the start and end of the previous round.
func gatherFor(now, began, ended time.Duration) time.Duration {
	switch idle := now - ended; {
	case idle >= idleAfter:
		return gatherIdle
	case idle < gatherIdle: // the packet arrived during the round
		return min(gatherBusy, gatherRound-(now-began))
	}
	return gatherBusy
}

// serve serves one client, and schedules it again if packets remain.
func (w *worker) serve(g *Downlink, now time.Duration, buf *scratch, delayed bool) {
	more, remaining := g.serve(now, buf, delayed)
	if more {
		w.schedule(g)
	}
	if !remaining || g.inDelayedList {
		return
	}
	g.inDelayedList = true
	if len(w.delayed) == 0 {
		w.delayedTimer.Reset(backlogTick)
	}
	w.delayed = append(w.delayed, g)
}

// round serves all ready clients. It returns list, which is reusable memory.
func (w *worker) round(now time.Duration, list []*Downlink, buf *scratch) []*Downlink {
	w.noteRunning(now)
	w.mu.Lock()
	list, w.ready = w.ready, list[:0]
	w.anyReady.Store(false)
	w.mu.Unlock()
	for i := 1 - roundAhead; i <= 0; i++ {
		prefetchRound(list, i)
	}
	again := 0
	for i, g := range list {
		buf.behind = list[i+1:]
		if now-g.roundAt < mergeWithin {
			again++
		}
		g.roundAt = now
		g.scheduled.Store(false) // packets queued from now on schedule it again
		w.serve(g, now, buf, false)
	}
	w.mergeable = float64(again) / float64(max(len(list), 1))
	buf.out.flush()
	clear(list)
	return list
}

// controlDue serves the clients whose control is due. It returns list, which is reusable memory, and the number of all
// clients.
func (w *worker) controlDue(list []*Downlink, buf *scratch) (_ []*Downlink, n int) {
	w.mu.Lock()
	list = append(list[:0], w.members...)
	w.mu.Unlock()
	now := w.forwarder.Now()
	w.noteRunning(now)
	for i, g := range list {
		prefetchControl(list, i, now)
		if g.isDue(now) {
			w.serve(g, now, buf, false)
		}
	}
	buf.out.flush()
	clear(list)
	return list[:0], len(list)
}

// sendFeedback sends feedback to all publishers, or only urgent NACKs. It returns list, which is reusable memory, and
// the number of publishers.
func (w *worker) sendFeedback(list []*Uplink, asking bool, buf *scratch) (_ []*Uplink, n int) {
	w.mu.Lock()
	if asking {
		list = append(list[:0], w.urgent...)
		clear(w.urgent)
		w.urgent = w.urgent[:0]
	} else {
		list = append(list[:0], w.uplinks...)
	}
	w.mu.Unlock()
	n = len(list)
	if now := w.forwarder.Now(); !asking {
		list = slices.DeleteFunc(list, func(in *Uplink) bool { return !in.hasFeedback(now) })
	}
	for i, in := range list {
		prefetchFeedback(list, i)
		in.sendFeedback(w.forwarder.Now(), buf.out)
	}
	buf.out.flush()
	clear(list)
	return list[:0], n
}

// sendDelayed serves the clients that have delayed packets.
func (w *worker) sendDelayed(list []*Downlink, buf *scratch) []*Downlink {
	list = append(list[:0], w.delayed...)
	clear(w.delayed)
	w.delayed = w.delayed[:0]
	now := w.forwarder.Now()
	w.noteRunning(now)
	for _, g := range list {
		g.inDelayedList = false
		w.serve(g, now, buf, true)
	}
	buf.out.flush()
	clear(list)
	return list[:0]
}
