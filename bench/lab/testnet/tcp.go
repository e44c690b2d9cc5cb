package testnet

import (
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"
)

// TCPBufferBytes is the number of unread bytes in one direction of a TCP connection at which a write waits.
const TCPBufferBytes = 256 << 10

// pipe is one direction of a TCP connection.
type pipe struct {
	mu      sync.Mutex
	unread  []byte        // guarded by mu
	ended   bool          // guarded by mu; the writer has closed its end
	dropped bool          // guarded by mu; the reader has closed its end
	changed chan struct{} // guarded by mu; closed and replaced at every change
}

func newPipe() *pipe { return &pipe{changed: make(chan struct{})} }

func (p *pipe) notifyLocked() {
	close(p.changed)
	p.changed = make(chan struct{})
}

// read takes unread bytes. If there are none yet, it returns a channel to wait on.
func (p *pipe) read(b []byte) (n int, wait <-chan struct{}, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.dropped:
		return 0, nil, net.ErrClosed
	case len(p.unread) > 0 || len(b) == 0:
		n = copy(b, p.unread)
		p.unread = p.unread[n:]
		p.notifyLocked()
		return n, nil, nil
	case p.ended:
		return 0, nil, io.EOF
	}
	return 0, p.changed, nil
}

// write adds as many bytes as fit. If some are left, it returns a channel to wait on.
func (p *pipe) write(b []byte) (n int, wait <-chan struct{}, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.ended:
		return 0, nil, net.ErrClosed
	case p.dropped:
		return 0, nil, syscall.EPIPE
	}
	if n = min(len(b), TCPBufferBytes-len(p.unread)); n > 0 {
		p.unread = append(p.unread, b[:n]...)
		p.notifyLocked()
	}
	if n < len(b) {
		wait = p.changed
	}
	return n, wait, nil
}

// tcpConn is one end of a TCP connection.
type tcpConn struct {
	in, out       *pipe
	local, remote netip.AddrPort
	read, write   deadline
	life          *life
}

var _ net.Conn = (*tcpConn)(nil)

// newTCPConns returns both ends of a connection.
func newTCPConns(client, server netip.AddrPort) (dialled, accepted *tcpConn) {
	up, down := newPipe(), newPipe()
	return &tcpConn{down, up, client, server, newDeadline(), newDeadline(), nil}, &tcpConn{up, down, server, client, newDeadline(), newDeadline(), nil}
}

// Read implements net.Conn.
func (s *tcpConn) Read(b []byte) (int, error) {
	for {
		expired := s.read.expired()
		select {
		case <-s.life.running():
		case <-expired:
		}
		if isClosed(expired) {
			return 0, os.ErrDeadlineExceeded
		}
		n, wait, err := s.in.read(b)
		if wait == nil {
			return n, err
		}
		select {
		case <-wait:
		case <-expired:
		}
	}
}

// Write implements net.Conn.
func (s *tcpConn) Write(b []byte) (written int, err error) {
	for {
		expired := s.write.expired()
		if isClosed(expired) {
			return written, os.ErrDeadlineExceeded
		}
		n, wait, err := s.out.write(b[written:])
		if written += n; wait == nil {
			return written, err
		}
		select {
		case <-wait:
		case <-expired:
		}
	}
}

func isClosed(ch <-chan struct{}) bool {
	select {
	case <-ch:
		return true
	default:
		return false
	}
}

// Close implements net.Conn. The other end still reads what was written before.
func (s *tcpConn) Close() error {
	s.life.disown(s)
	s.in.mu.Lock()
	s.in.dropped, s.in.unread = true, nil
	s.in.notifyLocked()
	s.in.mu.Unlock()
	s.out.mu.Lock()
	s.out.ended = true
	s.out.notifyLocked()
	s.out.mu.Unlock()
	return s.SetDeadline(time.Time{})
}

// LocalAddr implements net.Conn.
func (s *tcpConn) LocalAddr() net.Addr { return net.TCPAddrFromAddrPort(s.local) }

// RemoteAddr implements net.Conn.
func (s *tcpConn) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(s.remote) }

// SetDeadline implements net.Conn.
func (s *tcpConn) SetDeadline(t time.Time) error {
	s.read.set(t)
	s.write.set(t)
	return nil
}

// SetReadDeadline implements net.Conn.
func (s *tcpConn) SetReadDeadline(t time.Time) error {
	s.read.set(t)
	return nil
}

// SetWriteDeadline implements net.Conn.
func (s *tcpConn) SetWriteDeadline(t time.Time) error {
	s.write.set(t)
	return nil
}
