package meshnet

import (
	"context"
	"fmt"
	"io"
	"net/netip"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

const (
	serviceVersion    = 1
	maxServiceName    = 64              // bytes
	headerTimeout     = 5 * time.Second // a stream without a header by then is reset
	maxServiceRetries = 2
	doubtfulDial      = 1500 * time.Millisecond // handshake timeout for a peer that has stopped answering
	redialAfter       = time.Second             // age of a dial that Doubt repeats: QUIC retransmits after 0.2, 0.6 and 1.4 s, and then not before 3 s
)

// ServiceHandler answers a stream that another node opened for a service. It runs in its own goroutine and must close the stream,
// which it may also do after returning.
type ServiceHandler func(peer mesh.NodeID, s *Stream)

// HandleService registers h for streams to the service name (1 to 64 bytes). Call it before Run. It panics for a second handler of
// the same name.
func (n *Network) HandleService(name string, h func(peer mesh.NodeID, s *Stream)) {
	if name == "" || len(name) > maxServiceName {
		panic("meshnet: service names have 1 to 64 bytes: " + name)
	}
	n.configure("HandleService", func() {
		if _, dup := n.services[name]; dup {
			panic("meshnet: second handler for service " + name)
		}
		n.services[name] = h
	})
}

// OpenService opens a stream to the service name on peer, which may be this node itself. It dials only if there is no live control
// connection. The peer sees the stream at once. If the peer has no such service, the first Read returns ErrUnknownService. Errors:
// ErrUnknownNode if the resolver has no address, otherwise those of Dial.
func (n *Network) OpenService(ctx context.Context, peer mesh.NodeID, name string) (*Stream, error) {
	if name == "" || len(name) > maxServiceName {
		return nil, fmt.Errorf("meshnet: service name %q must have 1 to %d bytes", name, maxServiceName)
	}
	var last error
	for range maxServiceRetries {
		c, err := n.pool.get(ctx, peer)
		if err != nil {
			return nil, fmt.Errorf("meshnet: open %s on %s: %w", name, peer, err)
		}
		s, err := c.OpenStream(ctx)
		if err == nil {
			if _, err = s.Write(appendHeader(nil, name)); err == nil {
				n.metrics.services.WithLabelValues(dirOut).Inc()
				c.countService(s)
				n.provoke(c)
				return s, nil
			}
			s.Reset(CodeBadHeader)
		}
		last = err
		if ctx.Err() != nil || c.alive() {
			break // the error is not the connection's
		}
	}
	return nil, fmt.Errorf("meshnet: open %s on %s: %w", name, peer, last)
}

// countService counts a stream until this side can no longer write to it.
func (c *Conn) countService(s *Stream) {
	c.services.Add(1)
	context.AfterFunc(s.qs.Context(), func() { c.services.Add(-1) })
}

// Doubt reports that peer has stopped answering. OpenService then ignores the current control connections and dials a new one,
// until a packet arrives on them again. Their open streams continue.
func (n *Network) Doubt(peer mesh.NodeID) { n.pool.doubt(peer) }

// provoke sends a datagram that the peer ignores, so that a restarted peer reveals itself. A node answers packets of unknown
// connections with a stateless reset (RFC 9000 §10.3), but quic-go does so only for packets of more than 42 bytes
// (protocol.MinStatelessResetSize), and a small request is shorter.
func (n *Network) provoke(c *Conn) {
	if !c.provoking.CompareAndSwap(false, true) {
		return
	}
	n.spawn(func() { // SendDatagram blocks while others are queued
		defer c.provoking.Store(false)
		_ = c.qc.SendDatagram(make([]byte, 42))
	})
}

func appendHeader(b []byte, name string) []byte {
	b = append(b, serviceVersion, byte(len(name)))
	return append(b, name...)
}

// readHeader reads a service stream's header:
//
//	+-------------+-------------+----------------------+
//	| version = 1 | name length | name (1 to 64 bytes) |
//	+-------------+-------------+----------------------+
func readHeader(r io.Reader) (string, error) {
	var b [2 + maxServiceName]byte
	if _, err := io.ReadFull(r, b[:2]); err != nil {
		return "", err
	}
	if b[0] != serviceVersion {
		return "", fmt.Errorf("service header version %d, want %d", b[0], serviceVersion)
	}
	n := int(b[1])
	if n == 0 || n > maxServiceName {
		return "", fmt.Errorf("service name of %d bytes, want 1 to %d", n, maxServiceName)
	}
	if _, err := io.ReadFull(r, b[2:2+n]); err != nil {
		return "", err
	}
	return string(b[2 : 2+n]), nil
}

// serveControl accepts service streams until the connection ends. Each has its own goroutine, so a slow service does not delay
// others. Their number is limited by Config.MaxStreams.
func (n *Network) serveControl(c *Conn) {
	defer n.pool.remove(c)
	for {
		s, err := c.AcceptStream(n.ctx)
		if err != nil {
			return
		}
		c.countService(s)
		n.wg.Go(func() { n.serveStream(c.peer, s) })
	}
}

func (n *Network) serveStream(peer mesh.NodeID, s *Stream) {
	_ = s.SetReadDeadline(time.Now().Add(headerTimeout))
	name, err := readHeader(s)
	if err != nil {
		n.metrics.refused.WithLabelValues(refusedHeader).Inc()
		n.log.Debug("service stream refused", "node", peer, "err", err)
		s.Reset(CodeBadHeader)
		return
	}
	h, ok := n.services[name]
	if !ok {
		n.metrics.refused.WithLabelValues(refusedUnknown).Inc()
		n.log.Debug("unknown service requested", "node", peer, "service", name)
		s.Reset(CodeUnknownService)
		return
	}
	_ = s.SetReadDeadline(time.Time{})
	n.metrics.services.WithLabelValues(dirIn).Inc()
	h(peer, s)
}

// selfAddr returns the address at which this node reaches itself.
func (n *Network) selfAddr() netip.AddrPort {
	a := n.LocalAddr()
	if !a.Addr().IsUnspecified() {
		return a
	}
	if a.Addr().Is4() {
		return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), a.Port())
	}
	return netip.AddrPortFrom(netip.IPv6Loopback(), a.Port())
}
