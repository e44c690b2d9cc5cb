package transport

import (
	"errors"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/media/udpbatch"
)

// Some clients reach the node only through its TURN server. Their packets go to and from the media port inside this process:
//
//	client ═TURN═▶ package turn ─ RelayedConn.WriteTo ─▶ Socket.receive ─▶ as from any client
//	client ◀═TURN═ package turn ◀ RelayedConn.ReadFrom ◀ queue ◀─ Socket.Write
//
// So a relayed client needs no port, and its packets can reach nothing but media. Each connection has an address that stands for it
// in ICE, and that no packet on a network can come from.

// Addresses of relayed clients: the IPv4 dummy address (RFC 7600) and one of the discard-only prefix (RFC 6666). The port tells them
// apart.
var (
	relayed4 = netip.AddrFrom4([4]byte{192, 0, 0, 8})
	relayed6 = netip.MustParseAddr("100::8")
)

const (
	// maxRelayed bounds the relayed connections. A browser has one for each peer connection and TURN address.
	maxRelayed = 20000
	// relayedPackets is how many packets may wait for a relayed client. The oldest are dropped.
	relayedPackets = 512
)

var (
	// ErrNotMedia is returned for packets of a relayed client to anything but the media port.
	ErrNotMedia = errors.New("transport: not a media address of this node")
	// ErrTooManyRelayed is returned when too many clients are relayed.
	ErrTooManyRelayed = errors.New("transport: too many relayed clients")
)

// relay has the connections of relayed clients. It stands in for the UDP sockets of its Socket.
type relay struct {
	sockets *Sockets
	socket  *Socket

	byPort table[relayPort, *RelayedConn] // changed under mu

	mu    sync.Mutex
	count int    // guarded by mu; connections in byPort
	next  uint16 // guarded by mu; where to look for a free port
}

// relayPort is the port that stands for a relayed client.
type relayPort uint16

func (p relayPort) hash() uint16 { return uint16(p) }

func newRelay(s *Sockets) *relay {
	r := &relay{sockets: s}
	r.socket = &Socket{
		relay: r, sessions: s.sessions, held: map[addressPair]heldPath{}, noSegmentation: func() {},
	}
	return r
}

// IsRelayed reports whether an address stands for a relayed client.
func IsRelayed(a netip.Addr) bool { return a == relayed4 || a == relayed6 }

// write passes messages to the relayed clients. It never blocks.
func (r *relay) write(ms []udpbatch.Message) (sent int) {
	for _, m := range ms {
		c := r.byPort.get(relayPort(m.To.Port()))
		run := udpbatch.Run{Data: m.Data, Segment: m.Segment}
		if m.Segment == 0 {
			run.Segment = len(m.Data)
		}
		for b := run.Next(); b != nil; b = run.Next() {
			if c != nil && c.push(b, m.From) {
				sent++
			}
		}
	}
	return sent
}

// RelayedConn exchanges the packets of one relayed client with the media port. It is safe for concurrent use, except that only one
// goroutine may read and one write.
type RelayedConn struct {
	relay *relay
	addr  netip.AddrPort
	queue *rtpstream.Queue[relayedPacket]
	done  chan struct{}
	once  sync.Once
	valid netip.Addr // the latest destination, which is offered to clients; owned by the writer
}

type relayedPacket struct {
	from   netip.Addr
	packet *rtpstream.Packet
	size   int
}

var _ net.PacketConn = (*RelayedConn)(nil)

// Relay connects another relayed client with the media port. It returns ErrTooManyRelayed if there are too many.
func (s *Sockets) Relay(ipv6 bool) (*RelayedConn, error) {
	r := s.relay
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.count >= maxRelayed {
		return nil, ErrTooManyRelayed
	}
	for r.next++; r.next == 0 || r.byPort.get(relayPort(r.next)) != nil; r.next++ {
	}
	c := &RelayedConn{
		relay: r, addr: netip.AddrPortFrom(relayed4, r.next), queue: rtpstream.NewQueue[relayedPacket](relayedPackets), done: make(chan struct{}),
	}
	if ipv6 {
		c.addr = netip.AddrPortFrom(relayed6, r.next)
	}
	r.byPort.set(relayPort(r.next), c)
	r.count++
	return c, nil
}

func (c *RelayedConn) push(b []byte, from netip.Addr) bool {
	if len(b) > rtpstream.MaxPacketBytes {
		return false
	}
	p := c.relay.socket.pionPackets.GetFor(len(b))
	old, evicted := c.queue.Push(relayedPacket{from, p, copy(p.Buffer(), b)})
	if evicted {
		old.packet.Release()
	}
	return !evicted
}

// WriteTo implements net.PacketConn: it takes a packet of the client. It returns ErrNotMedia unless to is a media address that clients
// are offered.
func (c *RelayedConn) WriteTo(b []byte, to net.Addr) (int, error) {
	udp, ok := to.(*net.UDPAddr)
	if !ok {
		return 0, ErrNotMedia
	}
	at := udp.AddrPort().Addr().Unmap()
	s := c.relay.sockets
	if udp.Port != s.udpPort || at != c.valid && !s.offered.has(at) {
		return 0, ErrNotMedia
	}
	c.valid = at
	select {
	case <-c.done:
		return 0, net.ErrClosed
	default:
	}
	if len(b) > 0 {
		c.relay.socket.receive(udpbatch.Run{From: c.addr, At: at, Data: b, Segment: len(b)}, s.flusher.Now())
	}
	return len(b), nil
}

// ReadFrom implements net.PacketConn: it returns the next packet for the client.
func (c *RelayedConn) ReadFrom(b []byte) (int, net.Addr, error) {
	for {
		if p, ok := c.queue.Pop(); ok {
			n := copy(b, p.packet.Buffer()[:p.size])
			p.packet.Release()
			return n, &net.UDPAddr{IP: p.from.AsSlice(), Port: c.relay.sockets.udpPort}, nil
		}
		select {
		case <-c.queue.Wake():
		case <-c.done:
			return 0, nil, net.ErrClosed
		}
	}
}

// Waiting returns the number of packets that wait for the client.
func (c *RelayedConn) Waiting() int { return c.queue.Len() }

// LocalAddr implements net.PacketConn. It returns the address that stands for the client in ICE.
func (c *RelayedConn) LocalAddr() net.Addr { return net.UDPAddrFromAddrPort(c.addr) }

// Close implements net.PacketConn.
func (c *RelayedConn) Close() error {
	c.once.Do(func() {
		c.relay.mu.Lock()
		c.relay.byPort.set(relayPort(c.addr.Port()), nil)
		c.relay.count--
		c.relay.mu.Unlock()
		c.queue.Close()
		close(c.done)
		for p, ok := c.queue.Pop(); ok; p, ok = c.queue.Pop() {
			p.packet.Release()
		}
	})
	return nil
}

// SetDeadline implements net.PacketConn. It does nothing: Close ends ReadFrom, and WriteTo does not block.
func (c *RelayedConn) SetDeadline(time.Time) error { return nil }

// SetReadDeadline implements net.PacketConn, see SetDeadline.
func (c *RelayedConn) SetReadDeadline(time.Time) error { return nil }

// SetWriteDeadline implements net.PacketConn, see SetDeadline.
func (c *RelayedConn) SetWriteDeadline(time.Time) error { return nil }
