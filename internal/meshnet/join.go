package meshnet

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"time"

	"github.com/quic-go/quic-go"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// joinTimeout is the maximum duration of a connection without a certificate.
const joinTimeout = 20 * time.Second

// JoinHandler answers a node that has no certificate yet. Only its address is known: it may be anybody. The stream ends when the
// handler returns, or after 20 s.
type JoinHandler func(ctx context.Context, from netip.AddrPort, s net.Conn)

// HandleJoin accepts nodes without a certificate, one stream each, and passes them to h. Call it before Run.
func (n *Network) HandleJoin(h JoinHandler) {
	n.configure("HandleJoin", func() { n.join = h })
}

// joinTLS returns the TLS configuration for joining nodes. It sends the mesh CAs along with the node's certificate, because joining
// nodes do not have them, and requests no client certificate.
func (i *Identity) joinTLS() *tls.Config {
	cert := i.cert
	cert.Certificate = append([][]byte{}, cert.Certificate...)
	for _, c := range i.rootCerts {
		cert.Certificate = append(cert.Certificate, c.Raw)
	}
	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		Certificates:           []tls.Certificate{cert},
		NextProtos:             []string{string(ALPNJoin)},
		SessionTicketsDisabled: true,
	}
}

// admit serves a connection without a certificate if the limits allow it. It does not block.
func (n *Network) admit(qc *quic.Conn) {
	from := addrPort(qc.RemoteAddr())
	verdict := n.door.enter(from.Addr(), time.Now())
	n.metrics.visitors.WithLabelValues(verdict).Inc()
	if verdict != joinServed {
		_ = qc.CloseWithError(CodeBusy, "too many nodes join from this address: try again later")
		return
	}
	n.wg.Go(func() {
		defer n.door.leave(from.Addr())
		ctx, cancel := context.WithTimeout(n.ctx, joinTimeout)
		defer cancel()
		defer func() { _ = qc.CloseWithError(CodeOK, "") }()
		qs, err := qc.AcceptStream(ctx)
		if err != nil {
			return
		}
		deadline, _ := ctx.Deadline()
		_ = qs.SetDeadline(deadline)
		s := &joinStream{Stream: qs, qc: qc}
		n.join(ctx, from, s)
		_ = qs.Close()
		select { // the answer must arrive before the connection is closed
		case <-qc.Context().Done():
		case <-ctx.Done():
		}
	})
}

// JoinConn is a connection with a member of the mesh, verified by the fingerprint of its CA only.
type JoinConn struct {
	net.Conn
	// Peer is the member's node ID.
	Peer mesh.NodeID
	// Untimely is ErrExpiredCertificate, wrapped, if the member's certificate is not valid by this machine's clock. Send no secrets
	// to such a member: either the clock is wrong, or somebody uses an old key.
	Untimely error
}

const (
	// maxPathBytes is the packet size at which the search ends: quic-go stops 21 bytes below its maximum, which is maxDirect.
	maxPathBytes = maxDirect - 21
	// packetMargin is the difference between the packet size that quic-go has confirmed and its limit for datagrams: a type byte,
	// the longest connection ID and a tag (estimateMaxPayloadSize in its connection.go).
	packetMargin = 1 + 20 + 16
)

// PathBytes returns the largest packet size confirmed for the path to the member when ctx ends, in bytes of UDP payload. It returns
// earlier once the size is as large as links use.
func (c *JoinConn) PathBytes(ctx context.Context) int {
	s, ok := c.Conn.(*joinStream)
	if !ok {
		return 0
	}
	look := time.NewTicker(10 * time.Millisecond)
	defer look.Stop()
	for {
		_ = s.qc.SendDatagram([]byte{0}) // larger packets are only probed while others are sent; the member ignores this datagram
		proven := 0
		if tl, ok := errors.AsType[*quic.DatagramTooLargeError](s.qc.SendDatagram(oversized[:])); ok {
			proven = int(tl.MaxDatagramPayloadSize) + packetMargin
		}
		select {
		case <-ctx.Done():
			return proven
		case <-s.qc.Context().Done():
			return proven
		case <-look.C:
		}
		if proven >= maxPathBytes {
			return proven
		}
	}
}

// joinStream is the only stream of its connection.
type joinStream struct {
	*quic.Stream
	qc *quic.Conn
}

var _ net.Conn = (*joinStream)(nil)

// LocalAddr implements net.Conn.
func (s *joinStream) LocalAddr() net.Addr { return s.qc.LocalAddr() }

// RemoteAddr implements net.Conn.
func (s *joinStream) RemoteAddr() net.Addr { return s.qc.RemoteAddr() }

// Close ends the connection.
func (s *joinStream) Close() error { return s.qc.CloseWithError(CodeOK, "") }

// DialJoin connects to any member at addr without a client certificate, from a socket of its own. The member must prove to belong
// to the mesh whose CA has the given fingerprint (else ErrForeignCertificate). Further errors: ErrTimeout; ErrALPN from nodes of
// earlier releases. The caller must close the connection, which ends with ctx at the latest.
func DialJoin(ctx context.Context, addr netip.AddrPort, ca Fingerprint) (*JoinConn, error) {
	return DialJoinFrom(ctx, nil, addr, ca)
}

// DialJoinFrom is DialJoin from a packet connection, which the caller closes. With nil it opens a socket.
func DialJoinFrom(ctx context.Context, pc net.PacketConn, addr netip.AddrPort, ca Fingerprint) (*JoinConn, error) {
	c := &JoinConn{}
	conf := &tls.Config{
		MinVersion:             tls.VersionTLS13,
		InsecureSkipVerify:     true, // VerifyConnection checks the chain up to the given CA
		NextProtos:             []string{string(ALPNJoin)},
		SessionTicketsDisabled: true,
		VerifyConnection: func(cs tls.ConnectionState) (err error) {
			c.Peer, c.Untimely, err = verifyMember(cs.PeerCertificates, ca, time.Now())
			return err
		},
	}
	cfg := DefaultConfig()
	cfg.IdleTimeout, cfg.KeepAlive = joinTimeout, joinTimeout/4
	cfg.Direct = false // QUIC itself determines the maximum packet size, for PathBytes
	var qc *quic.Conn
	var err error
	if pc == nil {
		qc, err = quic.DialAddr(ctx, addr.String(), conf, cfg.quic())
	} else {
		qc, err = quic.Dial(ctx, pc, net.UDPAddrFromAddrPort(addr), conf, cfg.quic())
	}
	if err != nil {
		return nil, fmt.Errorf("meshnet: join by %s: %w", addr, connError(err))
	}
	context.AfterFunc(ctx, func() { _ = qc.CloseWithError(CodeOK, "") })
	qs, err := qc.OpenStreamSync(ctx)
	if err != nil {
		_ = qc.CloseWithError(CodeOK, "")
		return nil, fmt.Errorf("meshnet: join by %s: %w", addr, connError(err))
	}
	c.Conn = &joinStream{Stream: qs, qc: qc}
	return c, nil
}

// verifyMember finds the CA in the member's chain and verifies the rest against it.
func verifyMember(shown []*x509.Certificate, ca Fingerprint, now time.Time) (peer mesh.NodeID, untimely, err error) {
	member := Identity{roots: x509.NewCertPool()}
	found := false
	for _, c := range shown {
		if FingerprintOf(c) == ca && c.IsCA {
			member.roots.AddCert(c)
			found = true
		}
	}
	if !found {
		return "", nil, fmt.Errorf("%w: its CA is not the one with fingerprint %s", ErrForeignCertificate, ca)
	}
	peer, err = member.verify(shown, x509.ExtKeyUsageServerAuth, now)
	if errors.Is(err, ErrExpiredCertificate) {
		untimely = err
		// Verify the chain at a time when all of it was valid. If that succeeds, the error is about this machine's clock.
		peer, err = member.verify(shown, x509.ExtKeyUsageServerAuth, shown[0].NotBefore.Add(clockSkew))
	}
	return peer, untimely, err
}
