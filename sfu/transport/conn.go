package transport

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/prefetch"
)

// maxKeptPaths bounds the paths of a client from before an ICE restart on which its media is still received.
const maxKeptPaths = 8

// Receiver takes the RTP and RTCP of one connection.
type Receiver interface {
	// Receive handles a packet from the client. It returns false if the packet is for Pion: STUN or DTLS.
	Receive(packet []byte, now time.Duration) bool
}

// Filter takes what Pion sends on a connection, and returns the packet to send in its place, or nil. It must not change or keep the packet.
// reply passes a packet to Pion as if the client had sent it; it never blocks, and may be kept.
type Filter func(packet []byte, reply func([]byte)) []byte

// Conn is the transport of one connection of a client. All packets of the client reach its Receiver before Pion. It is
// safe for concurrent use.
type Conn struct {
	LastUDPAt atomic.Int64 // when the latest packet arrived over UDP, by the clock of Flusher; 0 is never
	lastTCPAt atomic.Int64

	// Heard is called for the first packet in each quarter of a second. It must not block. It may be nil, and is set before the first packet.
	Heard func()

	// WorkingSets has the memory that the Receiver touches for a packet, which is loaded ahead: by SSRC, or under ReportsKey.
	WorkingSets    prefetch.Table
	receiverMemory prefetch.Region

	receiver     Receiver
	onPathChange func()
	filter       atomic.Pointer[Filter]
	awaitsCheck  atomic.Bool
	consent      *consent // a pointer, because Conn is loaded for each packet

	mu        sync.Mutex
	keptPaths []Path // guarded by mu; where the client was before an ICE restart
	closed    bool   // guarded by mu
}

// NewConn returns the transport of a connection. onPathChange is called when the client's packets arrive at another
// local address.
func NewConn(r Receiver, onPathChange func()) *Conn {
	return &Conn{receiver: r, receiverMemory: prefetch.Behind(r), onPathChange: onPathChange, consent: new(consent)}
}

// heardShift divides the time into steps of about a quarter of a second.
const heardShift = 28

// noteArrival stores the time of a packet in latest, and calls Heard if that is due.
func (c *Conn) noteArrival(latest *atomic.Int64, now time.Duration) {
	if before := latest.Swap(int64(now)); before>>heardShift != int64(now)>>heardShift && c.Heard != nil {
		c.Heard()
	}
}

// receive passes a packet to the Receiver. It returns false if the packet is for Pion, and may have changed it then.
func (c *Conn) receive(b []byte, now time.Duration) bool {
	if c.receiver.Receive(b, now) {
		return true
	}
	if isAnswer(b) {
		c.consent.takeAnswer(b, now)
	}
	return false
}

// SetFilter lets all that Pion sends from now on pass through f.
func (c *Conn) SetFilter(f Filter) { c.filter.Store(&f) }

// AwaitCheck drops Pion's connectivity checks over UDP until it has answered one of the client's.
//
// It is for a client that restarts ICE. If a check reaches Chromium before the answer does, it takes the sender for a candidate of the first
// generation. From the second restart on that pair is no newer than the one in use, so it is pruned, and not tried until the old path has been
// silent for seconds (libwebrtc: P2PTransportChannel::OnUnknownAddress, BasicIceController::PruneConnections).
func (c *Conn) AwaitCheck() { c.awaitsCheck.Store(true) }

// withholds reports whether a packet of Pion's for a path is dropped because of AwaitCheck.
func (c *Conn) withholds(b []byte, p Path) bool {
	if !c.awaitsCheck.Load() {
		return false
	}
	if isAnswer(b) {
		c.awaitsCheck.Store(false)
	}
	return isCheck(b) && !p.isHeld()
}

// keepPath records a path on which media is still received although no ICE session uses it. It returns false if the
// path must not be kept.
func (c *Conn) keepPath(p Path) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed || len(c.keptPaths) == maxKeptPaths {
		return false
	}
	c.keptPaths = append(c.keptPaths, p)
	return true
}

// ReleasePaths ends the reception on earlier paths. It is called when the client has a new path, or none.
func (c *Conn) ReleasePaths() {
	c.mu.Lock()
	kept := c.keptPaths
	c.keptPaths = nil
	c.mu.Unlock()
	for _, p := range kept {
		p.socket.byClient.update(p.addressPair, func(r route) route {
			if r == (route{to: c}) {
				return route{}
			}
			return r
		})
	}
}

// Close ends the reception on all paths that no ICE session uses.
func (c *Conn) Close() {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.consent.end()
	c.ReleasePaths()
}
