package sender

import (
	"context"
	"time"

	"github.com/meridian-sfu/meridian/cascade/internal/carrier"
	"github.com/meridian-sfu/meridian/cascade/internal/rate"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// measuredConn is a carrier.MediaConn with statistics, as those of meshnet are.
type measuredConn interface{ Stats() meshnet.ConnStats }

// Room returns the rate that the congestion window of the lane allows, 0 if unknown.
func (l *Lane) Room() rate.Bitrate {
	c, ok := l.Conn.(measuredConn)
	if !ok || l.Unlimited() {
		return 0
	}
	s := c.Stats()
	if s.SmoothedRTT <= 0 {
		return 0
	}
	return rate.Bitrate(8 * float64(s.CongestionBytes) / s.SmoothedRTT.Seconds())
}

// laneLook is the longest pause between two looks at a full window.
const laneLook = 5 * time.Millisecond

// connBacklog bounds how many datagrams wait inside a QUIC connection for its congestion window. The connection accepts
// 32, which can be half a second of the rate of one lane among many. A datagram counts as sent with the next packet of
// the connection, so the count may be too low. Used by the send loop of a lane only.
type connBacklog struct {
	conn  measuredConn // nil if the connection has no statistics or no window
	n     uint64
	sent  uint64 // packets that the connection had sent at the latest look
	timer *time.Timer
}

func newConnBacklog(conn carrier.MediaConn) *connBacklog {
	b := new(connBacklog)
	if c, ok := conn.(measuredConn); ok && !unlimited(conn) {
		b.conn = c
		b.timer = time.NewTimer(time.Hour)
		b.sent = c.Stats().PacketsSent
	}
	return b
}

func (b *connBacklog) add() { b.n++ }

func (b *connBacklog) full() bool {
	if b.conn == nil || b.n < connQueue {
		return false
	}
	sent := b.conn.Stats().PacketsSent
	b.n -= min(b.n, sent-b.sent)
	b.sent = sent
	return b.n >= connQueue
}

// wait returns when the connection has room, or false when it or ctx has ended.
func (b *connBacklog) wait(ctx context.Context, ln *Lane, clock func() time.Duration) bool {
	backoff := wait.Backoff{Min: 100 * time.Microsecond, Max: laneLook}
	for b.full() {
		ln.blockedSince.CompareAndSwap(0, int64(clock()))
		b.timer.Reset(backoff.Next())
		select {
		case <-b.timer.C:
		case <-ctx.Done():
			return false
		case <-ln.Conn.Done():
			return false
		}
	}
	ln.blockedSince.Store(0)
	return true
}
