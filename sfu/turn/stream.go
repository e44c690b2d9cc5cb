package turn

import (
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"
)

const (
	// idleTimeout is how long a connection may be without an allocation. A browser allocates at once.
	idleTimeout = 15 * time.Second
	// maxIdle bounds the connections without an allocation.
	maxIdle = 2000
	// writeTimeout is how long a client may read nothing while packets wait for it.
	writeTimeout = 10 * time.Second
	// gathered is how many bytes of packets are written together: a TLS record has at most 16 kB.
	gathered = 16 << 10
)

// streams has the connections over TCP and TLS. It is the listener from which Pion gets them.
type streams struct {
	addresses func() []netip.Addr
	accepted  chan net.Conn
	done      chan struct{}
	once      sync.Once

	mu       sync.Mutex
	open     map[string]*stream     // guarded by mu; by the client's address
	idles    int                    // guarded by mu; connections without an allocation
	expected map[string]*allocation // guarded by mu; new ones by their relayed address, until their stream is known
}

func newStreams(addresses func() []netip.Addr) *streams {
	return &streams{
		addresses: addresses, accepted: make(chan net.Conn, 64), done: make(chan struct{}), open: map[string]*stream{}, expected: map[string]*allocation{},
	}
}

// take adds a connection. It returns false if there are too many without an allocation.
func (l *streams) take(c net.Conn) bool {
	s := &stream{Conn: c, list: l, local: localAddr(c.LocalAddr(), l.addresses), name: c.RemoteAddr().String(), idle: true}
	l.mu.Lock()
	if l.idles >= maxIdle || l.open[s.name] != nil {
		l.mu.Unlock()
		return false
	}
	l.idles++
	l.open[s.name] = s
	l.mu.Unlock()
	_ = c.SetDeadline(time.Now().Add(idleTimeout))
	select {
	case l.accepted <- s:
		return true
	case <-l.done:
	default:
	}
	l.remove(s)
	return false
}

func (l *streams) remove(s *stream) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.open[s.name] != s {
		return
	}
	delete(l.open, s.name)
	if s.idle {
		l.idles--
	}
}

// expect remembers a new allocation until allocated tells whose it is.
func (l *streams) expect(a *allocation) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.expected[a.LocalAddr().String()] = a
}

// allocated connects a new allocation with its stream, if the client uses one.
func (l *streams) allocated(from, relayed net.Addr) {
	l.mu.Lock()
	defer l.mu.Unlock()
	a := l.expected[relayed.String()]
	delete(l.expected, relayed.String())
	s := l.open[from.String()]
	if a == nil || s == nil || from.Network() != "tcp" {
		return
	}
	a.stream.Store(s)
	if s.idle {
		s.idle = false
		l.idles--
	}
	_ = s.SetDeadline(time.Time{})
}

// idle closes a stream soon whose allocation has ended.
func (l *streams) idle(from net.Addr) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s := l.open[from.String()]; s != nil && from.Network() == "tcp" {
		if !s.idle {
			s.idle = true
			l.idles++
		}
		_ = s.SetDeadline(time.Now().Add(idleTimeout))
	}
}

// Accept implements net.Listener.
func (l *streams) Accept() (net.Conn, error) {
	select {
	case c := <-l.accepted:
		return c, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener. It closes all streams.
func (l *streams) Close() error {
	l.once.Do(func() { close(l.done) })
	l.mu.Lock()
	all := slices.Collect(maps.Values(l.open))
	l.mu.Unlock()
	for _, s := range all {
		_ = s.Close()
	}
	return nil
}

// Addr implements net.Listener.
func (l *streams) Addr() net.Addr { return &net.TCPAddr{} }

// stream is a client's connection over TCP or TLS. Packets for the client are written together, see allocation.ReadFrom.
type stream struct {
	net.Conn
	list  *streams
	local net.Addr
	name  string // the client's address
	idle  bool   // guarded by list.mu; has no allocation

	mu      sync.Mutex
	packets []byte    // guarded by mu; not written yet
	renewAt time.Time // guarded by mu; when to extend the deadline for writes
}

// Write implements net.Conn. Pion writes one message at a time.
func (s *stream) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !isData(b) {
		if err := s.flushLocked(); err != nil {
			return 0, err
		}
		return s.writeLocked(b)
	}
	if len(s.packets)+len(b) > gathered {
		if err := s.flushLocked(); err != nil {
			return 0, err
		}
	}
	s.packets = append(s.packets, b...)
	return len(b), nil
}

// isData reports whether a message carries a packet: ChannelData, or a Data indication (RFC 8656 §12.4, §11.4).
func isData(b []byte) bool { return len(b) > 1 && (b[0] >= 0x40 || b[0] == 0 && b[1] == 0x17) }

// flush writes the packets.
func (s *stream) flush() {
	s.mu.Lock()
	defer s.mu.Unlock()
	_ = s.flushLocked()
}

func (s *stream) flushLocked() error {
	if len(s.packets) == 0 {
		return nil
	}
	_, err := s.writeLocked(s.packets)
	s.packets = s.packets[:0]
	return err
}

// writeLocked writes to the client. A failed connection is closed, which ends its reader.
func (s *stream) writeLocked(b []byte) (int, error) {
	if now := time.Now(); now.After(s.renewAt) {
		_ = s.SetWriteDeadline(now.Add(2 * writeTimeout))
		s.renewAt = now.Add(writeTimeout)
	}
	n, err := s.Conn.Write(b)
	if err != nil {
		_ = s.Conn.Close()
	}
	return n, err
}

// LocalAddr implements net.Conn.
func (s *stream) LocalAddr() net.Addr { return s.local }

// Close implements net.Conn.
func (s *stream) Close() error {
	s.list.remove(s)
	return s.Conn.Close()
}

// localAddr returns the local address of a connection, with an IP address of a family that media uses: from that family are the relayed
// addresses of clients that do not name one, as browsers do not.
func localAddr(a net.Addr, addresses func() []netip.Addr) net.Addr {
	list := addresses()
	if len(list) == 0 {
		return a
	}
	ip := list[0]
	if i := slices.IndexFunc(list, netip.Addr.Is4); i >= 0 {
		ip = list[i]
	}
	switch a := a.(type) {
	case *net.TCPAddr:
		return &net.TCPAddr{IP: ip.AsSlice(), Port: a.Port}
	case *net.UDPAddr:
		return &net.UDPAddr{IP: ip.AsSlice(), Port: a.Port}
	}
	return a
}

// familyConn is a UDP port with the local address of localAddr.
type familyConn struct {
	net.PacketConn
	addresses func() []netip.Addr
}

// LocalAddr implements net.PacketConn.
func (c familyConn) LocalAddr() net.Addr { return localAddr(c.PacketConn.LocalAddr(), c.addresses) }
