package cascade

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/cascade/internal/liveness"
	"github.com/meridian-sfu/meridian/cascade/internal/receiver"
	"github.com/meridian-sfu/meridian/cascade/internal/sender"
	"github.com/meridian-sfu/meridian/cascade/internal/stats"
	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/internal/meshpb/cascadepb"
	"github.com/meridian-sfu/meridian/internal/ratelimit"
)

// Application error codes with which lanes are closed.
const (
	codeOK       = 0
	codeProtocol = 16
	codeShutdown = 17
)

// controlQueue is the number of control messages that may wait to be written, in addition to two per flow. When the
// queue overflows, the link is closed.
const controlQueue = 1024

// Limits of the control messages that a peer may send.
const (
	controlSaved  = 2                     // messages for each flow that may come at once …
	controlSteps  = 4                     // … and per second …
	controlFewest = 1024                  // … in addition to so many for the link
	controlBytes  = 256                   // a longer message counts as several
	controlPause  = 10 * time.Millisecond // shortest pause for a peer that sends too fast
)

// link is one connection to a peer: a control stream and the media connections, called lanes. When it ends, a new link
// replaces it. Its goroutines are started by run.
type link struct {
	c       *Cascade
	peer    *peer
	session uint64
	opener  bool          // this side sent Hello
	dialer  bool          // this side dials the lanes: it has the lower node ID
	born    time.Duration // creation, then the end of the handshake
	control net.Conn
	out     *rtpstream.Queue[*cascadepb.LinkMessage] // control messages to be written
	ctx     context.Context
	cancel  context.CancelCauseFunc // the cause is a closeError or the I/O error that ended the link
	wg      sync.WaitGroup

	stopAutoClose func() bool // stops the AfterFunc that closes control if run is never called

	established  bool   // guarded by Cascade.mu
	peerInstance uint64 // guarded by Cascade.mu

	tx *sender.Sender
	rx *receiver.Receiver
	linkHealth
	laneSet
	servedFlows
	pulled flowIDPool // IDs of the flows that this node pulls; used by the peer's goroutine only

	bytesIn   atomic.Uint32 // number of bytes of datagrams received on all lanes, modulo 2³²
	lowestRTT atomic.Int64  // lowest RTT since the ticker read it, as a time.Duration; 0 if there was none
	offered   atomic.Uint64 // The flows bring this many bits of RTP per second.
	drained   atomic.Uint64 // The lanes take this many bits of datagrams per second.
	withheld  atomic.Int32  // This many outgoing flows are not sent in full.

	lossOut      atomic.Uint32 // The peer reports this share of outgoing packets lost, in 1/65535.
	burstOut     atomic.Uint32 // Those losses have this mean length in packets, in 1/16.
	lossSeen     atomic.Uint32 // Probes tell the peer that this share of incoming packets is lost, in 1/65535.
	burstSeen    atomic.Uint32 // Those losses have this mean length in packets, in 1/16.
	lossIn       atomic.Uint64 // This share of incoming packets is lost before repair, as the bits of a float64.
	lossRepaired atomic.Uint64 // This share is still lost after repair, as the bits of a float64.

	features  atomic.Uint32 // cascadepb.Feature bits that this side uses: all, unless a test has turned some off
	peerWants atomic.Bool   // the peer needs the link
	invalid   atomic.Int64  // invalid frames and messages in this second
	replan    atomic.Bool   // the layers have to be planned again
}

func newLink(p *peer, control net.Conn, session uint64, opener bool) *link {
	c := p.c
	ctx, cancel := context.WithCancelCause(c.ctx)
	l := &link{
		c: c, peer: p, session: session, opener: opener, dialer: c.self < p.id, born: c.now(),
		control: control, out: rtpstream.NewQueue[*cascadepb.LinkMessage](controlQueue + 2*c.cfg.MaxFlows),
		ctx: ctx, cancel: cancel,
		tx:          sender.New(c.cfg.sender(), &p.stats, c.metrics.queueDelay),
		rx:          receiver.New(c.cfg.RepairDeadline, &c.pool, &p.stats),
		linkHealth:  linkHealth{live: liveness.Link{Interval: c.cfg.ProbeInterval, SuspectAfter: c.cfg.SuspectAfter}},
		laneSet:     laneSet{lanes: c.cfg.MaxLanes},
		servedFlows: servedFlows{flows: make(map[uint32]*outFlow)},
		pulled:      flowIDPool{Limit: c.cfg.MaxFlows},
	}
	l.tx.Flusher = c.flusher
	l.rx.AfterWrites = func() { c.flusher.Relay(c.now()) }
	if known := p.path.Load(); known != nil {
		l.tx.ExpectLoss(*known)
	}
	l.stopAutoClose = context.AfterFunc(ctx, func() { _ = control.Close() }) // run replaces this with an orderly close
	l.heard.Store(int64(l.born))
	l.controlHeard.Store(int64(l.born))
	return l
}

// establishLocked records the result of the handshake. Cascade.mu is held.
func (l *link) establishLocked(instance uint64, lanes int) {
	l.established, l.peerInstance, l.lanes, l.born = true, instance, lanes, l.c.now()
}

// abandon ends a link whose run was never called.
func (l *link) abandon() { l.cancel(errors.New("cascade: link abandoned")) }

// closeError is the reason for which one side closed the link.
type closeError struct {
	reason cascadepb.CloseReason
	remote bool // the peer closed it
}

func (e *closeError) Error() string {
	if e.remote {
		return "closed by peer: " + wire.CloseName(e.reason)
	}
	return wire.CloseName(e.reason)
}

// close ends the link and tells the peer the reason. It does not wait and is idempotent: the first reason counts.
func (l *link) close(reason cascadepb.CloseReason) { l.cancel(&closeError{reason: reason}) }

// closeAndBan closes the link of a peer that violates the protocol, and refuses new links from it for banTime.
func (l *link) closeAndBan(reason cascadepb.CloseReason) {
	l.c.mu.Lock()
	l.peer.banned = l.c.now() + banTime
	l.c.mu.Unlock()
	l.close(reason)
}

// post queues a control message. It never blocks: if the queue is full, the link is closed.
func (l *link) post(m *cascadepb.LinkMessage) {
	m.Version = wire.Version
	if _, evicted := l.out.Push(m); evicted && !l.out.Closed() {
		l.close(cascadepb.CloseReason_CLOSE_REASON_OVERFLOW)
	}
}

// controlCongested reports whether the control queue is half full. Messages that can wait should then wait.
func (l *link) controlCongested() bool { return l.out.Len() > controlQueue/2 }

// run serves the link until it ends and then cleans up. It is called once, on a goroutine that Cascade.Run waits for.
func (l *link) run() {
	l.stopAutoClose()
	l.peer.stats.LinksOpened.Add(1)
	l.c.log.Info("link opened", "node", l.peer.id)
	l.peer.signal()
	l.wg.Go(l.writeControl)
	l.wg.Go(l.readControl)
	l.wg.Go(l.tick)
	l.wg.Go(func() { l.rx.Run(l.ctx, l.c.now) })
	if l.dialer {
		l.setLanes(min(l.c.cfg.Lanes, l.lanes), l.startLane)
	}
	<-l.ctx.Done()
	l.closeLanes()
	l.endFlows()
	l.wg.Wait()
	l.tx.Close()
	l.peer.linkEnded(l, l.c.now())
	if l.up.Swap(false) {
		l.c.linkChanged(l.peer.id, false)
	}
	l.c.log.Info("link closed", "node", l.peer.id, "err", context.Cause(l.ctx))
}

// writeControl writes the queued messages. When the link ends, it sends the reason if the stream still works, and
// closes the stream.
func (l *link) writeControl() {
	defer func() { _ = l.control.Close() }()
	stop := context.AfterFunc(l.ctx, func() {
		_ = l.control.SetWriteDeadline(time.Now().Add(200 * time.Millisecond)) // time for the LinkClose message
	})
	defer stop()
	for {
		m, ok := l.out.Pop()
		if !ok {
			select {
			case <-l.ctx.Done():
				l.sendClose()
				return
			case <-l.out.Wake():
				continue
			}
		}
		_ = l.control.SetWriteDeadline(time.Now().Add(l.c.cfg.OpenTimeout)) // if this fails, so does the write
		if l.ctx.Err() != nil {
			l.sendClose()
			return
		}
		if err := meshnet.WriteMessage(l.control, m); err != nil {
			if errors.Is(err, os.ErrDeadlineExceeded) {
				l.peer.stats.Drop(stats.DropBadControl)
				l.close(cascadepb.CloseReason_CLOSE_REASON_OVERFLOW)
			}
			l.cancel(err)
			return
		}
	}
}

// sendClose sends the reason for which this side closed the link.
func (l *link) sendClose() {
	reason := cascadepb.CloseReason_CLOSE_REASON_SHUTDOWN
	cause := context.Cause(l.ctx)
	if ce, ok := errors.AsType[*closeError](cause); ok {
		if ce.remote {
			return
		}
		reason = ce.reason
	} else if !errors.Is(cause, context.Canceled) {
		return // the stream is broken
	}
	_ = l.control.SetWriteDeadline(time.Now().Add(200 * time.Millisecond))
	_ = meshnet.WriteMessage(l.control, wire.CloseMessage(reason)) // if this fails, the peer sees the end of the stream
}

// readControl reads and handles control messages until the stream ends.
func (l *link) readControl() {
	flows := l.c.cfg.MaxFlows
	messages := ratelimit.New(ratelimit.Rate{PerSecond: float64(controlFewest + controlSteps*flows), Burst: controlFewest + controlSaved*flows})
	from := countedReader{Reader: l.control}
	for {
		m := new(cascadepb.LinkMessage)
		from.bytes = 0
		if err := meshnet.ReadMessage(&from, maxControlBytes, m); err != nil {
			if errors.Is(err, meshnet.ErrMessageTooLarge) {
				l.peer.stats.Drop(stats.DropBadControl)
				l.closeAndBan(cascadepb.CloseReason_CLOSE_REASON_PROTOCOL)
			}
			l.cancel(err)
			return
		}
		if l.ctx.Err() != nil {
			return
		}
		l.controlHeard.Store(int64(l.c.now()))
		if !l.dispatch(m) {
			l.peer.stats.Drop(stats.DropBadControl)
			l.closeAndBan(cascadepb.CloseReason_CLOSE_REASON_PROTOCOL)
			return
		}
		if pause := messages.Take(1+from.bytes/controlBytes, ratelimit.At(l.c.now())); pause > 0 && !l.pauseReading(pause) {
			return
		}
	}
}

// pauseReading delays a peer that sends more control messages than it may. It returns false when the link has ended.
func (l *link) pauseReading(pause time.Duration) bool {
	l.peer.stats.Drop(stats.DropHurried)
	timer := time.NewTimer(max(pause, controlPause))
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-l.ctx.Done():
		return false
	}
}

// countedReader counts the bytes read.
type countedReader struct {
	io.Reader
	bytes int
}

func (r *countedReader) Read(b []byte) (int, error) {
	n, err := r.Reader.Read(b)
	r.bytes += n
	return n, err
}

// countInvalid counts an invalid frame or message. More than Config.GarbageLimit in a second close the link.
func (l *link) countInvalid(why stats.DropReason) {
	l.peer.stats.Drop(why)
	l.addInvalid(1)
}

// addInvalid adds to the count of invalid frames and messages in this second.
func (l *link) addInvalid(frames int64) {
	if l.invalid.Add(frames) > int64(l.c.cfg.GarbageLimit) {
		l.closeAndBan(cascadepb.CloseReason_CLOSE_REASON_GARBAGE)
	}
}
