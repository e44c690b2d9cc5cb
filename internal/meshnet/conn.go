package meshnet

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/quic-go/quic-go"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Conn is a QUIC connection with another node of the mesh, whose certificate has been verified. It is safe for concurrent use.
type Conn struct {
	qc   *quic.Conn
	peer mesh.NodeID
	alpn ALPN
	dir  string // dirIn or dirOut

	since time.Time // end of the handshake

	direct *Direct // nil if one side does not support it

	traffic traffic // used by Network.closeUnanswered only

	provoking atomic.Bool  // a datagram of Network.provoke is queued
	services  atomic.Int32 // number of open streams of services

	trustedFrom atomic.Uint64 // number of received packets at which the connection is trusted again after Network.Doubt; 0 if never doubted
}

// ConnStats holds the measurements of a connection. Counters start at zero with the connection.
type ConnStats struct {
	SmoothedRTT     time.Duration
	LatestRTT       time.Duration
	MinRTT          time.Duration
	RTTVariation    time.Duration
	CongestionBytes uint64 // congestion window
	PacketsSent     uint64
	PacketsReceived uint64
	PacketsLost     uint64 // decreases when a packet declared lost is acknowledged late
	BytesSent       uint64 // UDP payload
	BytesReceived   uint64 // UDP payload
}

// Peer returns the node at the other end, as named by its certificate.
func (c *Conn) Peer() mesh.NodeID { return c.peer }

// PeerRegion returns the region that the peer's certificate binds it to, or "".
func (c *Conn) PeerRegion() mesh.Region {
	return certRegion(c.qc.ConnectionState().TLS.PeerCertificates[0]) // no connection is made without one
}

// ALPN returns the service that the connection belongs to.
func (c *Conn) ALPN() ALPN { return c.alpn }

// Incoming reports whether the peer opened the connection.
func (c *Conn) Incoming() bool { return c.dir == dirIn }

// RemoteAddr returns the peer's UDP address. IPv4 addresses have their 4-byte form.
func (c *Conn) RemoteAddr() netip.AddrPort { return addrPort(c.qc.RemoteAddr()) }

// OpenStream opens a stream. It waits while the peer's limit of open streams is reached.
func (c *Conn) OpenStream(ctx context.Context) (*Stream, error) {
	qs, err := c.qc.OpenStreamSync(ctx)
	if err != nil {
		return nil, fmt.Errorf("meshnet: open stream to %s: %w", c.peer, connError(err))
	}
	return &Stream{qs: qs, conn: c}, nil
}

// AcceptStream waits for a stream that the peer opened and wrote to.
func (c *Conn) AcceptStream(ctx context.Context) (*Stream, error) {
	qs, err := c.qc.AcceptStream(ctx)
	if err != nil {
		return nil, fmt.Errorf("meshnet: accept stream of %s: %w", c.peer, connError(err))
	}
	return &Stream{qs: qs, conn: c}, nil
}

// SendDatagram queues a copy of b. It blocks while 32 datagrams are queued, in the worst case until the connection ends, so only
// goroutines that may wait should call it. It returns ErrDatagramTooLarge if b exceeds MaxDatagramBytes.
func (c *Conn) SendDatagram(b []byte) error {
	err := c.qc.SendDatagram(b)
	if err == nil {
		return nil
	}
	if tl, ok := errors.AsType[*quic.DatagramTooLargeError](err); ok {
		return fmt.Errorf("meshnet: %w: %d bytes, at most %d", ErrDatagramTooLarge, len(b), tl.MaxDatagramPayloadSize)
	}
	return connError(err)
}

// ReceiveDatagram waits for a datagram, which the caller then owns. QUIC queues at most 128 datagrams and silently drops further
// ones, so the calling goroutine should do nothing else.
func (c *Conn) ReceiveDatagram(ctx context.Context) ([]byte, error) {
	b, err := c.qc.ReceiveDatagram(ctx)
	return b, connError(err)
}

// oversized is larger than any datagram QUIC can carry.
var oversized [1 << 16]byte

// MaxDatagramBytes returns the current maximum size of a datagram. It changes with the path MTU: call it again after
// ErrDatagramTooLarge. It is 0 after the connection has ended.
func (c *Conn) MaxDatagramBytes() int {
	if !c.alive() {
		return 0
	}
	// quic-go reports the limit only in this error, which it returns before it copies or queues anything.
	if tl, ok := errors.AsType[*quic.DatagramTooLargeError](c.qc.SendDatagram(oversized[:])); ok {
		return int(tl.MaxDatagramPayloadSize)
	}
	return 0
}

// Stats returns the connection's measurements.
func (c *Conn) Stats() ConnStats {
	s := c.qc.ConnectionStats()
	return ConnStats{
		SmoothedRTT: s.SmoothedRTT, LatestRTT: s.LatestRTT, MinRTT: s.MinRTT, RTTVariation: s.MeanDeviation,
		CongestionBytes: s.CongestionWindow,
		PacketsSent:     s.PacketsSent, PacketsReceived: s.PacketsReceived, PacketsLost: s.PacketsLost,
		BytesSent: s.BytesSent, BytesReceived: s.BytesReceived,
	}
}

// Close ends the connection and all its streams, and sends code and reason to the peer. It is idempotent and does not wait.
func (c *Conn) Close(code uint64, reason string) error {
	return c.qc.CloseWithError(quic.ApplicationErrorCode(code), reason)
}

// Done returns a channel that is closed when the connection has ended.
func (c *Conn) Done() <-chan struct{} { return c.qc.Context().Done() }

// Err returns why the connection ended, or nil while it is open.
func (c *Conn) Err() error {
	return connError(context.Cause(c.qc.Context()))
}

// trusted reports whether the peer has sent anything since Network.Doubt was last called for it.
func (c *Conn) trusted() bool {
	doubt := c.trustedFrom.Load()
	return doubt == 0 || c.qc.ConnectionStats().PacketsReceived >= doubt
}

func (c *Conn) alive() bool { return c.qc.Context().Err() == nil }
