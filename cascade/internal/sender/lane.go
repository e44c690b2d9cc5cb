package sender

import (
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/cascade/internal/carrier"
	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

// Limits of a lane.
const (
	laneQueue      = 8                     // items in each queue of a lane; the others wait in the scheduler, where they can be reordered
	manyLanesQueue = 3                     // the same if there are more than fewLanes
	fewLanes       = 4                     // up to so many lanes, the fastest one is searched for
	connQueue      = 4                     // datagrams that may wait inside a QUIC connection for its congestion window
	laneControl    = 32                    // control frames that may wait on a lane
	laneStalled    = 20 * time.Millisecond // a lane whose SendDatagram blocks longer gets no more packets
	SafeDatagram   = 1160                  // size of a datagram that fits any lane
)

// controlFrame is a NACK, probe, answer or report that waits to be sent.
type controlFrame struct {
	n int
	b [wire.MaxControlFrame]byte
}

// Lane is one media connection of a link. With QUIC datagrams it has a send loop, the only caller of SendDatagram,
// which may block, and a receive loop, which parses frames and hands them on. A direct lane has neither: see
// lane_direct.go.
type Lane struct {
	Index  int
	Conn   carrier.MediaConn
	Direct carrier.Direct // conn, if it is a carrier.Direct
	Wake   chan struct{}  // capacity 1: something is queued, or the lane broke
	Done   chan struct{}  // closed when the lane has ended

	gathered datagram // of a direct lane: the datagram that is being filled; guarded by Sender.mu

	urgent   rtpstream.Ring[item]         // audio, which is sent first; guarded by Sender.mu
	queue    rtpstream.Ring[item]         // other packets; guarded by Sender.mu
	control  rtpstream.Ring[controlFrame] // guarded by Sender.mu
	maxBytes int                          // largest datagram, bytes; guarded by Sender.mu

	Retired      atomic.Bool  // about to be closed: it gets no more packets
	Broken       atomic.Bool  // of a direct lane: its connection has failed
	blockedSince atomic.Int64 // since when SendDatagram has been blocked, 0 if it is not
	Heard        atomic.Int64 // time of the last datagram
	Probed       atomic.Int64 // time of the first probe since then
	RTT          atomic.Int64 // smoothed round trip, 0 before the first answer
	Jitter       atomic.Int64 // its mean deviation
}

// NewLane returns a lane on a connection. index is its place among the lanes of the link.
func NewLane(index int, conn carrier.MediaConn, now time.Duration) *Lane {
	l := &Lane{
		Index:    index,
		Conn:     conn,
		Wake:     make(chan struct{}, 1),
		Done:     make(chan struct{}),
		urgent:   rtpstream.NewRing[item](laneQueue + 1), // the second half of a packet may follow a full queue
		queue:    rtpstream.NewRing[item](laneQueue + 1),
		control:  rtpstream.NewRing[controlFrame](laneControl),
		maxBytes: datagramBytes(conn),
	}
	if d, ok := conn.(carrier.Direct); ok {
		l.Direct = d
	}
	l.Heard.Store(int64(now))
	return l
}

func datagramBytes(conn carrier.MediaConn) int {
	if n := conn.MaxDatagramBytes(); n > 0 {
		return n
	}
	return SafeDatagram
}

func (l *Lane) signal() {
	select {
	case l.Wake <- struct{}{}:
	default:
	}
}

// usable reports whether the lane takes packets.
func (l *Lane) usable(now time.Duration) bool {
	return !l.Retired.Load() && !l.Broken.Load() && !l.stalled(now)
}

// Silent reports whether nothing has arrived for a given time after a probe was sent.
func (l *Lane) Silent(now, after time.Duration) bool {
	probed := l.Probed.Load()
	return probed > l.Heard.Load() && now-time.Duration(probed) > after
}

// Unlimited reports whether the lane has no congestion window of its own.
func (l *Lane) Unlimited() bool { return unlimited(l.Conn) }

func unlimited(conn carrier.MediaConn) bool {
	u, ok := conn.(interface{ Unlimited() bool })
	return ok && u.Unlimited()
}

// ring returns the queue for urgent items or for others.
func (l *Lane) ring(urgent bool) *rtpstream.Ring[item] {
	if urgent {
		return &l.urgent
	}
	return &l.queue
}

// next returns the queue to send from, nil if both are empty.
func (l *Lane) next() *rtpstream.Ring[item] {
	switch {
	case l.urgent.Len() > 0:
		return &l.urgent
	case l.queue.Len() > 0:
		return &l.queue
	default:
		return nil
	}
}

func (l *Lane) waiting() int { return l.urgent.Len() + l.queue.Len() }

// clear drops the packets that wait and returns their number.
func (l *Lane) clear() (n int) {
	for q := l.next(); q != nil; q = l.next() {
		it := q.Pop()
		it.pkt.Release()
		n++
	}
	return n + l.gathered.clear()
}

// stalled reports whether the send loop has been blocked for a while.
func (l *Lane) stalled(now time.Duration) bool {
	since := l.blockedSince.Load()
	return since != 0 && now-time.Duration(since) > laneStalled
}

// AddRTT updates the smoothed round trip (RFC 6298 §2).
func (l *Lane) AddRTT(rtt time.Duration) {
	old := time.Duration(l.RTT.Load())
	if old == 0 {
		old = rtt
	}
	deviation := max(rtt-old, old-rtt)
	jitter := time.Duration(l.Jitter.Load())
	l.Jitter.Store(int64(jitter + (deviation-jitter)/16))
	l.RTT.Store(int64(max(1, old+(rtt-old)/8)))
}
