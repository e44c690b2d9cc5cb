package meshnet

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/quic-go/quic-go"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// ALPN identifies the service of a connection (RFC 7301).
type ALPN string

// The services between nodes.
const (
	ALPNControl ALPN = "meridian-ctl/1"
	ALPNMedia   ALPN = "meridian-media/1"
	ALPNRaft    ALPN = "meridian-raft/1"
	ALPNGossip  ALPN = "meridian-gossip/1"
	// ALPNObserve is for one question of package cluster, which asks for the address of its sender.
	ALPNObserve ALPN = "meridian-observe/1"
	// ALPNJoin is for nodes without a certificate; see DialJoin.
	ALPNJoin ALPN = "meridian-join/1"
)

// alpnMediaDirect stands for ALPNMedia between two nodes that both support direct media. TLS negotiates it, so nobody on the path
// can prevent it. Conn.ALPN returns ALPNMedia. The suffix is the version of the direct packets.
const alpnMediaDirect = "meridian-media/1+direct3"

// Network is a node's connection to the mesh: one UDP port and one identity. Dial and OpenService work immediately; peers are
// answered while Run runs. It is safe for concurrent use.
type Network struct {
	cfg       Config
	id        mesh.NodeID
	identity  atomic.Pointer[Identity] // the identity for new connections
	log       *slog.Logger
	pc        net.PacketConn
	direct    directSocket // pc as a directSocket; nil without Config.Direct
	sessions  *sessions
	transport *quic.Transport
	metrics   *metrics
	conns     *registry
	pool      *pool

	handlers map[ALPN]func(*Conn) // written before Run only
	join     JoinHandler          // written before Run only; nil rejects nodes without a certificate
	door     *joinLimiter
	services map[string]ServiceHandler
	resolve  func(mesh.NodeID) (netip.AddrPort, bool)

	wg     sync.WaitGroup
	ctx    context.Context // ends with Run or Close
	cancel context.CancelFunc
	mu     sync.Mutex
	state  runState // guarded by mu
}

type runState int

const (
	stateNew runState = iota
	stateRunning
	stateClosed
)

// New opens the socket, so that it fails at once if the port is in use. pc may be any packet connection; if nil, a socket is opened
// on cfg.Listen. Run and Close close it. Callers that do not call Run must call Close.
func New(cfg Config, id *Identity, pc net.PacketConn, log *slog.Logger, reg prometheus.Registerer) (*Network, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if id == nil {
		return nil, errors.New("meshnet: no identity")
	}
	conns := newRegistry()
	m, err := newMetrics(reg, []ALPN{ALPNControl, ALPNMedia, ALPNRaft, ALPNGossip, ALPNObserve}, conns)
	if err != nil {
		return nil, fmt.Errorf("meshnet: metrics: %w", err)
	}
	if pc == nil {
		if pc, err = net.ListenUDP("udp", net.UDPAddrFromAddrPort(cfg.Listen)); err != nil {
			return nil, fmt.Errorf("meshnet: listen on UDP %s: %w", cfg.Listen, err)
		}
	}
	ctx, cancel := context.WithCancel(context.Background())
	ss := newSessions(m)
	var direct directSocket
	if cfg.Direct {
		direct = newSocket(pc, ss)
		pc = direct
	}
	n := &Network{
		cfg: cfg, id: id.id, log: log, pc: pc, direct: direct, sessions: ss, metrics: m, conns: conns,
		transport: &quic.Transport{Conn: pc, StatelessResetKey: &id.reset, Tracer: strayRecorder{m}},
		handlers:  make(map[ALPN]func(*Conn)),
		services:  make(map[string]ServiceHandler),
		resolve:   func(mesh.NodeID) (netip.AddrPort, bool) { return netip.AddrPort{}, false },
		door:      newJoinLimiter(),
		ctx:       ctx, cancel: cancel,
	}
	n.identity.Store(id)
	n.pool = newPool(n)
	n.handlers[ALPNControl] = func(c *Conn) { n.pool.add(c); n.serveControl(c) }
	return n, nil
}

// NodeID returns this node's ID.
func (n *Network) NodeID() mesh.NodeID { return n.id }

// Identity returns the identity used for new connections.
func (n *Network) Identity() *Identity { return n.identity.Load() }

// SetIdentity sets the identity for new connections. It must belong to the same node (else ErrWrongNode). Open connections with
// peers that id does not trust are closed; the others continue.
func (n *Network) SetIdentity(id *Identity) error {
	if id.id != n.id {
		return fmt.Errorf("meshnet: %w: certificate of %s on node %s", ErrWrongNode, id.id, n.id)
	}
	n.identity.Store(id)
	for _, c := range n.conns.snapshot() {
		n.recheck(c)
	}
	return nil
}

// recheck closes c if its peer is no longer trusted. Expiry does not matter: a certificate that was valid in the handshake stays
// valid for the connection.
func (n *Network) recheck(c *Conn) {
	usage := x509.ExtKeyUsageServerAuth
	if c.Incoming() {
		usage = x509.ExtKeyUsageClientAuth
	}
	if _, err := n.identity.Load().verify(c.qc.ConnectionState().TLS.PeerCertificates, usage, c.since); err != nil {
		n.log.Warn("mesh connection closed", "node", c.peer, "alpn", c.alpn, "err", err)
		_ = c.Close(CodeUntrusted, "certificate is no longer trusted")
	}
}

// Moved reports that this node has lost its public address. It closes the connections that peers have dialled to there, so that neither side waits
// for their timeout. Those that this node has dialled move with it (RFC 9000 §9.3).
func (n *Network) Moved() {
	for _, c := range n.conns.snapshot() {
		if c.Incoming() && mesh.IsPublic(c.RemoteAddr().Addr()) {
			_ = c.Close(CodeOK, "the node has another address")
		}
	}
}

// LocalAddr returns the socket's address; its IP may be unspecified.
func (n *Network) LocalAddr() netip.AddrPort { return addrPort(n.pc.LocalAddr()) }

// Handle registers h for connections with the given ALPN. h runs in its own goroutine per connection, owns the connection, and must
// return soon after it ended. Call Handle before Run. It panics for ALPNControl and for a second handler.
func (n *Network) Handle(alpn ALPN, h func(*Conn)) {
	n.configure("Handle", func() {
		if _, dup := n.handlers[alpn]; dup {
			panic("meshnet: second handler for " + string(alpn))
		}
		n.handlers[alpn] = h
	})
}

// SetResolver sets the function that returns the address of a node, for OpenService. f must not block. Call it before Run.
func (n *Network) SetResolver(f func(mesh.NodeID) (netip.AddrPort, bool)) {
	n.configure("SetResolver", func() { n.resolve = f })
}

// OnControl has f called with each accepted control connection, before it is served. f must not block. Call OnControl before Run.
func (n *Network) OnControl(f func(*Conn)) {
	n.configure("OnControl", func() {
		serve := n.handlers[ALPNControl]
		n.handlers[ALPNControl] = func(c *Conn) { f(c); serve(c) }
	})
}

func (n *Network) configure(what string, f func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.state != stateNew {
		panic("meshnet: " + what + " after Run")
	}
	f()
}

// Dial connects to the node at addr for alpn. The certificate must name node want (else ErrWrongNode); an empty want accepts any
// node of the mesh. Further errors: ErrForeignCertificate, ErrExpiredCertificate, ErrALPN, ErrTimeout, ErrClosed. If the peer
// refuses our certificate, the connection ends shortly after, and its Err returns ErrCertificateRefused.
func (n *Network) Dial(ctx context.Context, addr netip.AddrPort, want mesh.NodeID, alpn ALPN) (*Conn, error) {
	if n.ctx.Err() != nil {
		return nil, ErrClosed
	}
	ctx, cancel := context.WithTimeout(ctx, 2*n.cfg.HandshakeTimeout)
	defer cancel()
	defer context.AfterFunc(n.ctx, cancel)()
	cfg := n.cfg.quic()
	if alpn.quiet() {
		cfg = n.cfg.quietQUIC()
	}
	qc, err := n.transport.Dial(ctx, net.UDPAddrFromAddrPort(addr), n.identity.Load().clientTLS(want, n.offer(alpn)), cfg)
	if err != nil {
		err = connError(err)
		if n.ctx.Err() != nil {
			return nil, ErrClosed
		}
		// Canceling by the caller is not a failure, and neither is a question to an address at which a node only may be.
		if !errors.Is(err, context.Canceled) && alpn != ALPNObserve {
			n.metrics.failures.WithLabelValues(dirOut, failureReason(err)).Inc()
		}
		return nil, fmt.Errorf("meshnet: dial %s at %s for %s: %w", want, addr, alpn, err)
	}
	return n.wrap(qc, dirOut)
}

// offer returns the protocol names for alpn in TLS, the preferred first.
func (n *Network) offer(alpn ALPN) []string {
	if alpn == ALPNMedia && n.cfg.Direct {
		return []string{alpnMediaDirect, string(alpn)}
	}
	return []string{string(alpn)}
}

// wrap creates the Conn of a verified connection and counts it.
func (n *Network) wrap(qc *quic.Conn, dir string) (*Conn, error) {
	cs := qc.ConnectionState().TLS
	peer, err := certNodeID(cs.PeerCertificates[0]) // verified in the handshake
	if err != nil {
		_ = qc.CloseWithError(CodeBadHeader, "certificate names no node")
		return nil, fmt.Errorf("meshnet: %w", err)
	}
	c := &Conn{qc: qc, peer: peer, alpn: ALPN(cs.NegotiatedProtocol), dir: dir, since: time.Now()}
	if c.alpn == alpnMediaDirect {
		c.alpn = ALPNMedia
		if err := n.openDirect(c); err != nil {
			_ = qc.CloseWithError(CodeBusy, "no direct session")
			return nil, err
		}
	}
	n.metrics.conns.WithLabelValues(string(c.alpn), dir).Inc()
	n.metrics.open.WithLabelValues(string(c.alpn)).Inc()
	n.conns.add(c)
	n.recheck(c) // the identity may have changed since the handshake
	context.AfterFunc(qc.Context(), func() {
		n.conns.remove(c)
		n.metrics.open.WithLabelValues(string(c.alpn)).Dec()
		n.log.Debug("mesh connection ended", "node", c.peer, "alpn", c.alpn, "direction", dir, "err", c.Err())
	})
	n.log.Debug("mesh connection up", "node", c.peer, "alpn", c.alpn, "direction", dir, "addr", c.RemoteAddr())
	return c, nil
}

// openDirect creates c's direct session, which ends with the connection.
func (n *Network) openDirect(c *Conn) error {
	d, err := newDirect(c, n)
	if err != nil {
		return err
	}
	if err := n.sessions.add(d); err != nil {
		return err
	}
	if !n.spawn(d.flushPauses) {
		n.sessions.remove(d)
		return ErrClosed
	}
	c.direct = d
	context.AfterFunc(c.qc.Context(), func() {
		n.sessions.remove(d)
		d.end()
	})
	return nil
}

func addrPort(a net.Addr) netip.AddrPort {
	ua, ok := a.(*net.UDPAddr)
	if !ok {
		ap, err := netip.ParseAddrPort(a.String()) // a custom packet connection, as in tests
		if err != nil {
			return netip.AddrPort{}
		}
		return ap
	}
	ap := ua.AddrPort()
	return netip.AddrPortFrom(ap.Addr().Unmap(), ap.Port())
}
