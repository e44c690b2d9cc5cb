package testnet

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"syscall"
)

// Host is a machine on a Switch, with UDP and TCP. Links, blocks and partitions apply to UDP only: TCP has neither delay nor loss. It is safe
// for concurrent use.
type Host struct {
	net  *Switch
	addr netip.Addr
	life *life
}

// Host returns the machine with an address.
func (s *Switch) Host(addr netip.Addr) *Host {
	return &Host{net: s, addr: addr.Unmap(), life: new(life)}
}

// Addr returns the machine's only address.
func (h *Host) Addr() netip.Addr { return h.addr }

// ListenUDP is Switch.Listen at the machine's address.
func (h *Host) ListenUDP(port uint16) (*Endpoint, error) {
	if h.life.crashed.Load() {
		return nil, syscall.ENETDOWN
	}
	e, err := h.net.listen(netip.AddrPortFrom(h.addr, port), h.life)
	if err == nil {
		h.life.own(e)
	}
	return e, err
}

// ListenPacket is ListenUDP for callers that take any socket.
func (h *Host) ListenPacket(port uint16) (net.PacketConn, error) {
	e, err := h.ListenUDP(port)
	if err != nil {
		return nil, err
	}
	return e, nil
}

// ListenTCP opens a TCP port. Port 0 selects a free one. The error wraps ErrAddrInUse.
func (h *Host) ListenTCP(port uint16) (net.Listener, error) {
	s := h.net
	s.mu.Lock()
	defer s.mu.Unlock()
	if port == 0 {
		port = s.nextPortLocked()
	}
	l := &listener{net: s, life: h.life, addr: netip.AddrPortFrom(h.addr, port), incoming: make(chan net.Conn), closed: make(chan struct{})}
	if s.listeners[l.addr] != nil {
		return nil, fmt.Errorf("testnet: listen %s: %w", l.addr, ErrAddrInUse)
	}
	s.listeners[l.addr] = l
	h.life.own(l)
	return l, nil
}

// DialContext connects by "tcp" or "udp" like net.Dialer, but resolves no names. If nothing listens at a TCP address, the error wraps
// syscall.ECONNREFUSED.
func (h *Host) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, fmt.Errorf("testnet: dial: %w", err)
	}
	if to = canonical(to); strings.HasPrefix(network, "udp") {
		e, err := h.ListenUDP(0)
		if err != nil {
			return nil, err
		}
		return connectedEndpoint{e, net.UDPAddrFromAddrPort(to)}, nil
	}
	select {
	case <-h.life.running():
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	h.net.mu.Lock()
	l, from := h.net.listeners[netip.AddrPortFrom(cmp.Or(h.net.behind[to.Addr()], to.Addr()), to.Port())], netip.AddrPortFrom(h.addr, h.net.nextPortLocked())
	h.net.mu.Unlock()
	err = syscall.ECONNREFUSED
	if l != nil && !h.life.crashed.Load() {
		dialled, accepted := newTCPConns(from, to)
		dialled.life, accepted.life = h.life, l.life
		select {
		case l.incoming <- accepted:
			h.life.own(dialled)
			l.life.own(accepted)
			return dialled, nil
		case <-l.closed:
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	return nil, &net.OpError{Op: "dial", Net: network, Addr: net.TCPAddrFromAddrPort(to), Err: err}
}

// listener is a TCP port of a Host. It has no backlog, so a dial returns when its connection was accepted.
type listener struct {
	net      *Switch
	life     *life
	addr     netip.AddrPort
	incoming chan net.Conn
	closed   chan struct{}
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.incoming:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener. It is idempotent.
func (l *listener) Close() error {
	l.life.disown(l)
	l.net.mu.Lock()
	defer l.net.mu.Unlock()
	if l.net.listeners[l.addr] == l {
		delete(l.net.listeners, l.addr)
		close(l.closed)
	}
	return nil
}

// Addr implements net.Listener.
func (l *listener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.addr) }

// connectedEndpoint is an Endpoint that exchanges packets with one address.
type connectedEndpoint struct {
	*Endpoint
	remote *net.UDPAddr
}

// Read implements net.Conn. It drops the packets of other senders.
func (c connectedEndpoint) Read(b []byte) (int, error) {
	for {
		n, from, err := c.ReadFrom(b)
		if sender, _ := addrPort(from); err != nil || sender == canonical(c.remote.AddrPort()) {
			return n, err
		}
	}
}

// Write implements net.Conn.
func (c connectedEndpoint) Write(b []byte) (int, error) { return c.WriteTo(b, c.remote) }

// RemoteAddr implements net.Conn.
func (c connectedEndpoint) RemoteAddr() net.Addr { return c.remote }
