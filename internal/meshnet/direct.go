package meshnet

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"
)

// Errors of direct media.
var (
	// ErrNoDirect: one of the two nodes does not support direct media. Datagrams of the connection still work.
	ErrNoDirect = errors.New("no direct media on this connection")
	// ErrExhausted: the session has used all its packet numbers. A new connection is needed.
	ErrExhausted = errors.New("packet numbers of the session are used up")
)

// Direct carries datagrams outside of QUIC, but on the same UDP socket and encrypted with keys from the connection's handshake.
// This costs a fraction of a QUIC datagram. Congestion control is left to the caller. Datagrams may be lost or reordered, but never
// repeated, modified or forged. A Direct ends with its connection. It is safe for concurrent use.
type Direct struct {
	conn    *Conn
	socket  runWriter
	metrics *metrics
	pause   chan struct{} // capacity 1; signalled when Send or Flush leaves packets in the batch
	sendID  uint64        // session ID in sent packets
	recvID  uint64        // session ID in received packets
	local   netip.Addr

	maxBytes atomic.Int64 // of a payload
	sizes    sizeFinder
	stats    directCounters

	mu      sync.Mutex // guards the next nine fields, which belong to the sending side
	ended   bool
	next    uint64 // packet number
	keys    epochCiphers
	batch   batch
	to      netip.AddrPort // the peer's verified address
	spare   batch          // takes the place of batch while Flush writes that; it has a buffer only if packets were added meanwhile
	writing bool           // Flush is writing a batch, without mu
	overdue bool           // Flush was called meanwhile
	written sync.Cond      // signalled when writing ends

	in      opener
	handler atomic.Pointer[Handler]
	queue   directQueue
}

// DirectStats counts packets and bytes of UDP payload.
type DirectStats struct {
	PacketsSent, BytesSent         uint64
	PacketsReceived, BytesReceived uint64
	SendLost                       uint64 // packets the socket did not accept
	ReceiveLost                    uint64 // packets evicted because they were not received in time
	Refused                        uint64 // packets that were replayed, too old or not authentic
	Moved                          uint64 // changes of the peer's address
}

type directCounters struct {
	packetsSent, bytesSent, packetsReceived, bytesReceived, sendLost, receiveLost, refused, moved atomic.Uint64
}

// Direct returns the connection's direct session. It returns ErrNoDirect for any ALPN other than ALPNMedia, and if one side does
// not offer direct media (Config.Direct).
func (c *Conn) Direct() (*Direct, error) {
	if c.direct == nil {
		return nil, fmt.Errorf("meshnet: %w (to %s for %s)", ErrNoDirect, c.peer, c.alpn)
	}
	return c.direct, nil
}

// MaxDatagramBytes returns the largest payload known to pass the path, at least 1180. It changes with the path, so callers should
// refresh it from time to time.
func (d *Direct) MaxDatagramBytes() int { return int(d.maxBytes.Load()) }

// Stats returns the counters.
func (d *Direct) Stats() DirectStats {
	s := &d.stats
	return DirectStats{
		PacketsSent: s.packetsSent.Load(), BytesSent: s.bytesSent.Load(),
		PacketsReceived: s.packetsReceived.Load(), BytesReceived: s.bytesReceived.Load(),
		SendLost: s.sendLost.Load(), ReceiveLost: s.receiveLost.Load(), Refused: s.refused.Load(), Moved: s.moved.Load(),
	}
}

// newDirect creates the session of a connection whose handshake is complete.
func newDirect(c *Conn, n *Network) (*Direct, error) {
	cs := c.qc.ConnectionState().TLS
	k, err := exportKeys(&cs)
	if err != nil {
		return nil, err
	}
	d := &Direct{conn: c, metrics: n.metrics, pause: make(chan struct{}, 1), to: c.RemoteAddr(), queue: newDirectQueue()}
	if c.Incoming() {
		d.sendID, d.keys.secret = k.serverID, k.server
		d.recvID, d.in.keys.secret = k.clientID, k.client
	} else {
		d.sendID, d.keys.secret = k.clientID, k.client
		d.recvID, d.in.keys.secret = k.serverID, k.server
	}
	d.in.from, d.socket, d.written.L = d.to, n.direct.writerFor(d.sendID), &d.mu
	if n.LocalAddr().Addr().IsUnspecified() { // reply from the address that the peer knows
		if l := addrPort(c.qc.LocalAddr()).Addr(); l.IsValid() && !l.IsUnspecified() {
			d.local = l
		}
	}
	d.sizes.search = newSizeSearch(time.Now().Add(n.cfg.sizesAfter))
	d.limit(initialPacketSize)
	return d, nil
}

// end releases the session after its connection has ended.
func (d *Direct) end() {
	d.mu.Lock()
	d.ended = true
	d.batch, d.spare, d.keys = batch{}, batch{}, epochCiphers{}
	d.mu.Unlock()
	d.queue.close()
}

// closedErr returns why the session ended.
func (d *Direct) closedErr() error {
	if err := d.conn.Err(); err != nil {
		return err
	}
	return ErrClosed
}

// Receive waits for a datagram, which the caller then owns. At most 1024 datagrams are queued; the oldest are dropped and counted.
// After Handle it returns nothing.
func (d *Direct) Receive(ctx context.Context) ([]byte, error) {
	for {
		b, open := d.queue.pop()
		if b != nil {
			return b, nil
		}
		if !open {
			return nil, d.closedErr()
		}
		select {
		case <-d.queue.wake:
		case <-d.queue.done:
		case <-ctx.Done():
			return nil, connError(ctx.Err())
		}
	}
}

// Handler receives a session's datagrams instead of Receive. Both functions run on the goroutine that reads the peer's packets,
// one call at a time. They must never block, because other peers share this goroutine; the metric direct_read_seconds measures it.
// A call may be in progress when the connection ends.
type Handler struct {
	// Each is called for every datagram, without a copy: b is valid only during the call and may be modified. at is the time when
	// the system call that read b returned; all datagrams of one read share it.
	Each func(b []byte, at time.Time)
	// End, if not nil, is called after the last datagram of each read.
	End func()
}

// Handle makes h receive all further datagrams. It returns those that arrived earlier and were not received.
func (d *Direct) Handle(h Handler) (before [][]byte) {
	d.handler.Store(&h)
	for {
		b, _ := d.queue.pop()
		if b == nil {
			return before
		}
		before = append(before, b)
	}
}
