package signal

import (
	"sync/atomic"
	"time"

	"github.com/livekit/protocol/livekit"

	"github.com/meridian-sfu/meridian/internal/ratelimit"
)

const (
	// lossDelay is the delay that shows that TCP had to retransmit a ping or its answer. TCP retransmits after 200 ms at the earliest
	// (Linux; RFC 6298 §2.4 asks for a second).
	lossDelay = 200 * time.Millisecond

	// lossyFor is how long a link counts as lossy after a loss.
	lossyFor = time.Minute

	// maxLossyPongs is the most pongs a second that a node sends early because links are lossy.
	maxLossyPongs = 2000
)

// lossGuard keeps a busy node from making its load worse. Such a node reads pings late and answers them late, so all links look lossy. The
// connections of a server share one guard.
type lossGuard struct {
	excusedUntil atomic.Int64 // signs of loss before then are the node's own delay, in Unix nanoseconds
	pongs        *ratelimit.Limiter
}

func newLossGuard() *lossGuard {
	return &lossGuard{pongs: ratelimit.New(ratelimit.PerSecond(maxLossyPongs, time.Second))}
}

// woke records that a writer runs only now for a timer that was due earlier. If that is late, the signs of loss so far do not count, nor do those
// of the next two pings, because a ping reports the round trip of the one before.
func (g *lossGuard) woke(due, now time.Time, pingInterval time.Duration) {
	if now.Sub(due) > lossDelay {
		g.excusedUntil.Store(now.Add(2 * pingInterval).UnixNano())
	}
}

// allowPong reports whether a link that counts as lossy until the given time gets its next pong early, and counts that pong.
func (g *lossGuard) allowPong(lossyUntil int64, now time.Time) bool {
	return now.UnixNano() < lossyUntil && lossyUntil-int64(lossyFor) > g.excusedUntil.Load() && g.pongs.Allow(1, now)
}

// lossDetector finds out from a client's pings whether its link loses packets. Unlike the statistics of the socket, this also works through a
// proxy.
type lossDetector struct {
	lastPing   time.Time
	minRTT     time.Duration // reported by the client; 0: none yet
	lossyUntil time.Time     // zero: no loss yet
}

// observe records a ping. rtt is the round trip that the client reports in it, or 0.
func (d *lossDetector) observe(now time.Time, rtt, interval time.Duration) {
	late := !d.lastPing.IsZero() && now.Sub(d.lastPing) > interval+lossDelay
	d.lastPing = now
	if rtt > 0 {
		if d.minRTT == 0 || rtt < d.minRTT {
			d.minRTT = rtt
		}
		late = late || rtt > d.minRTT+lossDelay
	}
	if late {
		d.lossyUntil = now.Add(lossyFor)
	}
}

// observePing passes a ping to the loss detector, and its result to the writer. Other requests are ignored.
func (c *Conn) observePing(req *livekit.SignalRequest) {
	var rtt time.Duration
	switch m := req.GetMessage().(type) {
	case *livekit.SignalRequest_Ping:
	case *livekit.SignalRequest_PingReq:
		c.pingsTwice.Store(c.patient.Load() || c.pingInterval > c.cfg.ClientPingInterval) // others time the answer to each ping
		rtt = time.Duration(min(max(m.PingReq.GetRtt(), 0), 60_000)) * time.Millisecond
	default:
		return
	}
	c.loss.observe(time.Now(), rtt, c.pingInterval)
	c.lossyUntil.Store(c.loss.lossyUntil.UnixNano())
}

// pongSteps is the number of times in an interval at which unsolicited pongs leave. Those of many clients then share a wake-up, but not so many that
// media has to wait for them.
const pongSteps = 8

// pingTimeout returns the time without an answer after which the client resumes.
func (c *Conn) pingTimeout() time.Duration {
	if c.patient.Load() {
		return max(c.cfg.PatientPingTimeout, c.cfg.ClientPingTimeout)
	}
	return c.cfg.ClientPingTimeout
}

// untilPong returns the time without a message to the client after which it gets an unsolicited pong.
//
// A client resumes if an answer to its ping is missing for too long. TCP retransmits a lost packet only after a timeout, which doubles each
// time, unless later packets arrive and reveal the loss at once. So a client on a lossy link gets pongs more often.
func (c *Conn) untilPong() time.Duration {
	now, interval, lossy := time.Now(), c.cfg.QuietInterval, c.cfg.LossyInterval
	if c.patient.Load() {
		interval, lossy = c.pingInterval+interval, interval
	}
	if c.guard.allowPong(c.lossyUntil.Load(), now) {
		interval = lossy
	}
	return interval - time.Duration(now.UnixNano())%max(interval/pongSteps, 1)
}
