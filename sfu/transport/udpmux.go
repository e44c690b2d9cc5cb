package transport

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/pion/ice/v4"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

// Bounds on the state of one client.
const (
	maxPionPackets = 512 // packets that wait for Pion
	maxAddresses   = 64  // addresses of a client that are in use; the oldest is dropped
)

// udpMux implements ice.UDPMux with the node's sockets. The client's packets reach to before Pion.
type udpMux struct {
	sockets *Sockets
	to      *Conn
}

var _ ice.UDPMux = udpMux{}

var errNoSocket = errors.New("transport: no socket with this address")

// GetConn implements ice.UDPMux. It returns the packet connection of an ICE session for one offered address.
func (m udpMux) GetConn(ufrag string, addr net.Addr) (net.PacketConn, error) {
	a, ok := addr.(*net.UDPAddr)
	if !ok {
		return nil, fmt.Errorf("%w: %s", errNoSocket, addr)
	}
	return m.sockets.sessions.newConn(ufrag, a.AddrPort().Addr().Unmap(), m.sockets.udpPort, m.to), nil
}

// RemoveConnByUfrag implements ice.UDPMux. The session accepts no new addresses of the client afterwards.
func (m udpMux) RemoveConnByUfrag(ufrag string) { m.sockets.sessions.remove(ufrag) }

// GetListenAddresses implements ice.UDPMux. It returns the addresses to offer.
func (m udpMux) GetListenAddresses() (out []net.Addr) {
	for _, a := range m.sockets.offered.now() {
		out = append(out, net.UDPAddrFromAddrPort(netip.AddrPortFrom(a, uint16(m.sockets.udpPort))))
	}
	return out
}

// Close implements ice.UDPMux. The sockets remain open for others.
func (m udpMux) Close() error { return nil }

// muxConn is the packet connection of an ICE session for one offered address. It is safe for concurrent use, except
// that only one goroutine may read.
type muxConn struct {
	sessions *iceSessions
	name     string
	offered  netip.Addr
	port     int
	to       *Conn
	wake     chan struct{} // capacity 1
	done     chan struct{}

	mu          sync.Mutex
	pionPackets []pionPacket // guarded by mu; to be read by Pion, from next on
	next        int          // guarded by mu
	lastRead    Path         // guarded by mu; path of the packet that was read last
	paths       []Path       // guarded by mu; in use; for each client address the last one is current
	closed      bool         // guarded by mu
}

// pionPacket is a packet for Pion.
type pionPacket struct {
	by     Path
	packet *rtpstream.Packet
	size   int
}

var (
	_ net.PacketConn           = (*muxConn)(nil)
	_ ice.AddrPortReaderWriter = (*muxConn)(nil)
)

// push queues a packet for Pion. It drops the packet if that is too long or the queue is full. It never blocks.
func (c *muxConn) push(b []byte, by Path) {
	if len(b) > rtpstream.MaxPacketBytes {
		return
	}
	c.mu.Lock()
	if c.closed || len(c.pionPackets)-c.next >= maxPionPackets {
		c.mu.Unlock()
		return
	}
	p := by.socket.pionPackets.Get()
	c.pionPackets = append(c.pionPackets, pionPacket{by, p, copy(p.Buffer(), b)})
	c.mu.Unlock()
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

func (c *muxConn) pop() (l pionPacket, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.next == len(c.pionPackets) {
		return pionPacket{}, false
	}
	l = c.pionPackets[c.next]
	c.lastRead = l.by
	c.pionPackets[c.next] = pionPacket{}
	if c.next++; c.next == len(c.pionPackets) {
		if c.pionPackets, c.next = c.pionPackets[:0], 0; cap(c.pionPackets) > 16 {
			c.pionPackets = nil
		}
	}
	return l, true
}

// ReadFromAddrPort implements ice.AddrPortReaderWriter. It fails once the connection is closed.
func (c *muxConn) ReadFromAddrPort(b []byte) (int, netip.AddrPort, error) {
	for {
		if l, ok := c.pop(); ok {
			n := copy(b, l.packet.Buffer()[:l.size])
			l.packet.Release()
			return n, l.by.client, nil
		}
		select {
		case <-c.wake:
		case <-c.done:
			return 0, netip.AddrPort{}, net.ErrClosed
		}
	}
}

// ReadFrom implements net.PacketConn.
func (c *muxConn) ReadFrom(b []byte) (int, net.Addr, error) {
	n, from, err := c.ReadFromAddrPort(b)
	if err != nil {
		return n, nil, err
	}
	return n, net.UDPAddrFromAddrPort(from), nil
}

// WriteToAddrPort implements ice.AddrPortReaderWriter. From now on the connection receives the packets from that
// address.
func (c *muxConn) WriteToAddrPort(b []byte, to netip.AddrPort) (int, error) {
	p, moved, err := c.pathTo(netip.AddrPortFrom(to.Addr().Unmap(), to.Port()), isAnswer(b))
	if err != nil {
		return 0, err
	}
	if moved && c.to.onPathChange != nil {
		c.to.onPathChange()
	}
	c.to.consent.pionSends(b)
	if c.to.withholds(b, p) {
		return len(b), nil
	}
	filter := c.to.filter.Load()
	if filter == nil {
		return p.socket.send(b, p.addressPair)
	}
	if filtered := (*filter)(b, c.replyOn(p)); filtered != nil {
		_, err = p.socket.send(filtered, p.addressPair)
	}
	return len(b), err
}

func (c *muxConn) replyOn(p Path) func([]byte) {
	return func(b []byte) { c.push(b, p) }
}

// isAnswer reports whether a packet is a binding success response (RFC 8489 §5).
func isAnswer(b []byte) bool { return len(b) >= 20 && b[0] == 1 && b[1] == 1 }

// isCheck reports whether a packet is a binding request.
func isCheck(b []byte) bool { return len(b) >= 20 && b[0] == 0 && b[1] == 1 }

// WriteTo implements net.PacketConn.
func (c *muxConn) WriteTo(b []byte, to net.Addr) (int, error) {
	a, ok := to.(*net.UDPAddr)
	if !ok {
		return 0, fmt.Errorf("%w: %s", errNoSocket, to)
	}
	return c.WriteToAddrPort(b, a.AddrPort())
}

// pathTo returns the path to an address of the client, and adds it to the connection. A response to a check takes the
// path of the packet that was read last, as Pion answers before it reads on. All other packets take the path of the
// latest response; moved reports that this has changed. It returns an error if the connection is closed.
func (c *muxConn) pathTo(to netip.AddrPort, answers bool) (p Path, moved bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return Path{}, false, net.ErrClosed
	}
	used, known := c.currentPath(to)
	switch {
	case answers && c.lastRead.client == to:
		p = c.lastRead
	case known:
		p = used
	default:
		if p, err = c.sessions.newPath(c.offered, to); err != nil {
			return p, false, err
		}
	}
	if p != used {
		c.add(p)
	}
	return p, known && p != used, nil
}

// currentPath returns the latest path to an address of the client. The caller holds mu.
func (c *muxConn) currentPath(to netip.AddrPort) (p Path, ok bool) {
	for _, p := range slices.Backward(c.paths) {
		if p.client == to {
			return p, true
		}
	}
	return Path{}, false
}

// add makes a path the current one to its client address. The caller holds mu.
func (c *muxConn) add(p Path) {
	if i := slices.Index(c.paths, p); i >= 0 {
		c.paths = append(slices.Delete(c.paths, i, i+1), p)
		return
	}
	c.sessions.claim(c, p)
	if len(c.paths) == maxAddresses {
		c.drop(c.paths[0], false)
		c.paths = slices.Delete(c.paths, 0, 1)
	}
	c.paths = append(c.paths, p)
	p.socket.byClient.update(p.addressPair, func(had route) route {
		// Two offered addresses may lead to the same local one, whose packets remain with the session's first connection.
		if had.conn != nil && had.conn.name == c.name {
			return had
		}
		return route{c, c.to}
	})
}

// drop removes a path. With keep, media from there is still received. The caller holds mu.
func (c *muxConn) drop(p Path, keep bool) {
	p.socket.byClient.update(p.addressPair, func(had route) route {
		switch {
		case had.conn != c:
			return had
		case keep && c.to.keepPath(p):
			return route{to: c.to}
		}
		return route{}
	})
}

// Close implements net.PacketConn. Media is still received on the connection's paths until the Conn closes, as ICE
// may only be restarting.
func (c *muxConn) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil
	}
	c.closed = true
	close(c.done)
	for _, l := range c.pionPackets[c.next:] {
		l.packet.Release()
	}
	c.pionPackets, c.next = nil, 0
	c.sessions.removeConn(c)
	for _, p := range c.paths {
		c.drop(p, true)
	}
	return nil
}

// LocalAddr implements net.PacketConn.
func (c *muxConn) LocalAddr() net.Addr {
	return net.UDPAddrFromAddrPort(netip.AddrPortFrom(c.offered, uint16(c.port)))
}

// SetDeadline implements net.PacketConn. It does nothing: Pion sets a deadline only right before it closes the
// connection.
func (c *muxConn) SetDeadline(time.Time) error { return nil }

// SetReadDeadline implements net.PacketConn, see SetDeadline.
func (c *muxConn) SetReadDeadline(time.Time) error { return nil }

// SetWriteDeadline implements net.PacketConn, see SetDeadline.
func (c *muxConn) SetWriteDeadline(time.Time) error { return nil }
