package turn

import (
	"context"
	"crypto/tls"
	"net"
	"slices"
	"sync"
	"time"
)

const (
	// firstBytesTimeout is the time for the TLS handshake and the first bytes of a connection.
	firstBytesTimeout = 10 * time.Second
	// firstBytes is how much is read to recognize the protocol.
	firstBytes = 512
	// alpn is the TLS protocol name of TURN (RFC 7443), which browsers do not send.
	alpn = "stun.turn"
	// recordTLS is the first byte of a TLS connection: a handshake record (RFC 8446 §5.1).
	recordTLS = 22
)

// Listener accepts the HTTP connections of a port, and passes those of TURN clients on.
type Listener struct {
	net.Listener
	tls      *tls.Config // nil: no TLS
	take     func(net.Conn)
	accepted chan net.Conn
	once     sync.Once

	mu      sync.Mutex
	pending map[net.Conn]struct{} // guarded by mu; their protocol is not known yet
	err     error                 // guarded by mu; why no more connections are accepted
	done    chan struct{}         // closed when err is set
}

// Listen returns a listener for the HTTP server. TLS, if any, ends here. take gets the connections of TURN clients; it must not block.
func Listen(l net.Listener, config *tls.Config, take func(net.Conn)) *Listener {
	if config != nil {
		config = config.Clone()
		config.NextProtos = append(slices.Clone(config.NextProtos), alpn)
	}
	return &Listener{
		Listener: l, tls: config, take: take, accepted: make(chan net.Conn), pending: map[net.Conn]struct{}{}, done: make(chan struct{}),
	}
}

// Accept implements net.Listener. HTTP over TLS arrives as *tls.Conn, which net/http needs for HTTP/2.
func (l *Listener) Accept() (net.Conn, error) {
	l.once.Do(func() { go l.acceptAll() })
	select {
	case c := <-l.accepted:
		return c, nil
	case <-l.done:
		l.mu.Lock()
		defer l.mu.Unlock()
		return nil, l.err
	}
}

// Close implements net.Listener. It also closes the connections whose protocol is not known yet.
func (l *Listener) Close() error {
	err := l.Listener.Close()
	l.fail(net.ErrClosed)
	return err
}

func (l *Listener) fail(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err != nil {
		return
	}
	l.err = err
	close(l.done)
	for c := range l.pending {
		_ = c.Close()
	}
}

func (l *Listener) acceptAll() {
	for {
		c, err := l.Listener.Accept()
		if err == nil {
			l.mu.Lock()
			ended := l.err != nil
			if !ended {
				l.pending[c] = struct{}{}
			}
			l.mu.Unlock()
			if ended {
				_ = c.Close()
				return
			}
			go l.sort(c)
			continue
		}
		if temporary, ok := err.(interface{ Temporary() bool }); ok && temporary.Temporary() {
			time.Sleep(10 * time.Millisecond) // too many open files, for example
			continue
		}
		l.fail(err)
		return
	}
}

// sort finds out the protocol of a connection, and passes it on.
func (l *Listener) sort(c net.Conn) {
	_ = c.SetDeadline(time.Now().Add(firstBytesTimeout))
	known, isTURN := l.recognize(c)
	l.mu.Lock()
	delete(l.pending, c)
	l.mu.Unlock()
	if known == nil {
		_ = c.Close()
		return
	}
	_ = c.SetDeadline(time.Time{})
	if isTURN {
		l.take(known)
		return
	}
	select {
	case l.accepted <- known:
	case <-l.done:
		_ = c.Close()
	}
}

// recognize returns the connection as its server needs it, or nil if the client is silent.
func (l *Listener) recognize(raw net.Conn) (c net.Conn, isTURN bool) {
	begun, first, err := peek(raw)
	if err != nil {
		return nil, false
	}
	if isSTUN(first) || l.tls == nil {
		return begun, isSTUN(first)
	}
	secure := tls.Server(begun, l.tls)
	if first != recordTLS {
		return secure, false // net/http tells clients without TLS that they need it
	}
	ctx, cancel := context.WithTimeout(context.Background(), firstBytesTimeout)
	defer cancel()
	if err := secure.HandshakeContext(ctx); err != nil {
		return secure, false // net/http gets the same error and logs it
	}
	switch secure.ConnectionState().NegotiatedProtocol {
	case alpn:
		return secure, true
	case "": // neither a browser's HTTP nor a new TURN client
		c, first, err := peek(secure)
		if err != nil {
			return nil, false
		}
		return c, isSTUN(first)
	}
	return secure, false
}

// isSTUN reports whether a connection that begins with this byte is one of TURN. HTTP begins with a letter.
func isSTUN(first byte) bool { return first <= 1 }

// peek waits for the first bytes of a connection, and returns the first one and a connection that still has all.
func peek(c net.Conn) (*begunConn, byte, error) {
	b := make([]byte, firstBytes)
	n, err := c.Read(b)
	if n == 0 {
		return nil, 0, err
	}
	return &begunConn{Conn: c, begin: b[:n]}, b[0], nil
}

// begunConn is a connection whose first bytes were already read.
type begunConn struct {
	net.Conn
	begin []byte // not yet returned by Read
}

// Read implements net.Conn.
func (c *begunConn) Read(b []byte) (int, error) {
	if len(c.begin) == 0 {
		return c.Conn.Read(b)
	}
	n := copy(b, c.begin)
	if c.begin = c.begin[n:]; len(c.begin) == 0 {
		c.begin = nil // releases the memory
	}
	return n, nil
}
