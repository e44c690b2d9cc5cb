package transport

import (
	"bytes"
	"net"
	"sync"
	"time"

	"github.com/pion/ice/v4"
)

// tcpMux wraps Pion's demultiplexer of ICE-TCP connections. It remembers the packet connections of each ICE session, as
// the node writes its encrypted media to them directly.
type tcpMux struct {
	ice.TCPMux

	mu    sync.Mutex
	conns map[string][]net.PacketConn // guarded by mu; by local user name fragment, at most one for each address family
}

func newTCPMux(m ice.TCPMux) *tcpMux {
	return &tcpMux{TCPMux: m, conns: map[string][]net.PacketConn{}}
}

// GetConnByUfrag implements ice.TCPMux. The connection for the first offered address of a family receives all packets
// of that family.
func (m *tcpMux) GetConnByUfrag(ufrag string, isIPv6 bool, _ net.IP) (net.PacketConn, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, c := range m.conns[ufrag] {
		if local, ok := c.LocalAddr().(*net.TCPAddr); ok && (local.IP.To4() == nil) == isIPv6 {
			return &idleConn{local: local, done: make(chan struct{})}, nil
		}
	}
	c, err := m.TCPMux.GetConnByUfrag(ufrag, isIPv6, anyAddress(isIPv6))
	if err == nil {
		m.conns[ufrag] = append(m.conns[ufrag], c)
	}
	return c, err
}

// RemoveConnByUfrag implements ice.TCPMux. Pion calls it when an ICE session ends or restarts.
func (m *tcpMux) RemoveConnByUfrag(ufrag string) {
	m.mu.Lock()
	delete(m.conns, ufrag)
	m.mu.Unlock()
	m.TCPMux.RemoveConnByUfrag(ufrag)
}

// of returns the packet connections of an ICE session.
func (m *tcpMux) of(ufrag string) []net.PacketConn {
	m.mu.Lock()
	defer m.mu.Unlock()
	return append([]net.PacketConn(nil), m.conns[ufrag]...)
}

// anyAddressListener reports the unspecified address as the local address of every connection. Behind a NAT, the real
// one does not tell which address the client was offered.
type anyAddressListener struct{ net.Listener }

// Accept implements net.Listener.
func (l anyAddressListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return anyAddressConn{c}, nil
}

type anyAddressConn struct{ net.Conn }

// LocalAddr implements net.Conn.
func (c anyAddressConn) LocalAddr() net.Addr {
	a, ok := c.Conn.LocalAddr().(*net.TCPAddr)
	if !ok {
		return c.Conn.LocalAddr()
	}
	return &net.TCPAddr{IP: anyAddress(a.IP.To4() == nil), Port: a.Port}
}

func anyAddress(isIPv6 bool) net.IP {
	if isIPv6 {
		return net.IPv6unspecified
	}
	return net.IPv4zero
}

// idleConn is the packet connection of an offered address whose packets another connection receives.
type idleConn struct {
	net.PacketConn // nil: it only knows its address
	local          net.Addr
	done           chan struct{}
	once           sync.Once
}

// LocalAddr implements net.PacketConn.
func (c *idleConn) LocalAddr() net.Addr { return c.local }

// ReadFrom implements net.PacketConn.
func (c *idleConn) ReadFrom([]byte) (int, net.Addr, error) {
	<-c.done
	return 0, nil, net.ErrClosed
}

// WriteTo implements net.PacketConn. It always fails.
func (c *idleConn) WriteTo([]byte, net.Addr) (int, error) { return 0, net.ErrClosed }

// Close implements net.PacketConn.
func (c *idleConn) Close() error {
	c.once.Do(func() { close(c.done) })
	return nil
}

// SetDeadline implements net.PacketConn.
func (c *idleConn) SetDeadline(time.Time) error { return nil }

// SetReadDeadline implements net.PacketConn.
func (c *idleConn) SetReadDeadline(time.Time) error { return nil }

// SetWriteDeadline implements net.PacketConn.
func (c *idleConn) SetWriteDeadline(time.Time) error { return nil }

// connTCPMux is a tcpMux for one connection, whose packets reach to before Pion.
type connTCPMux struct {
	*tcpMux
	to  *Conn
	now func() time.Duration
}

// GetConnByUfrag implements ice.TCPMux.
func (m connTCPMux) GetConnByUfrag(ufrag string, isIPv6 bool, local net.IP) (net.PacketConn, error) {
	c, err := m.tcpMux.GetConnByUfrag(ufrag, isIPv6, local)
	if err != nil {
		return nil, err
	}
	return &tcpConn{PacketConn: c, mux: m}, nil
}

type tcpConn struct {
	net.PacketConn
	mux connTCPMux

	mu      sync.Mutex
	replies []tcpReply // guarded by mu; of the Filter
}

type tcpReply struct {
	packet []byte
	from   net.Addr
}

// maxTCPReplies is more than the packets of a handshake.
const maxTCPReplies = 16

// WriteTo passes Pion's packets through the Filter.
func (c *tcpConn) WriteTo(b []byte, to net.Addr) (n int, err error) {
	c.mux.to.consent.pionSends(b)
	filter := c.mux.to.filter.Load()
	if filter == nil {
		return c.PacketConn.WriteTo(b, to)
	}
	filtered := (*filter)(b, func(packet []byte) {
		c.mu.Lock()
		defer c.mu.Unlock()
		if len(c.replies) < maxTCPReplies {
			c.replies = append(c.replies, tcpReply{bytes.Clone(packet), to})
		}
	})
	if filtered != nil {
		_, err = c.PacketConn.WriteTo(filtered, to)
	}
	return len(b), err
}

func (c *tcpConn) nextReply() (r tcpReply, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if ok = len(c.replies) > 0; ok {
		r, c.replies = c.replies[0], c.replies[1:]
	}
	return r, ok
}

// ReadFrom returns the packets that the Receiver leaves to Pion. A reply of the Filter waits for the client's next packet of any kind.
func (c *tcpConn) ReadFrom(b []byte) (int, net.Addr, error) {
	for {
		if r, ok := c.nextReply(); ok {
			return copy(b, r.packet), r.from, nil
		}
		n, from, err := c.PacketConn.ReadFrom(b)
		if err != nil {
			return n, from, err
		}
		to, now := c.mux.to, c.mux.now()
		if to.noteArrival(&to.lastTCPAt, now); !to.receive(b[:n], now) {
			return n, from, nil
		}
	}
}
