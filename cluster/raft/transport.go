package raft

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/internal/meshpb/ownershippb"
)

const (
	helloTimeout    = 5 * time.Second
	maxHelloBytes   = 1 << 10
	acceptQueue     = 16
	maxInboundRaft  = 256 // Raft streams that other nodes may have open to this node
	closeNormal     = 0   // application error code for connections and streams closed normally
	raftPoolPerPeer = 3
)

// streamLayer carries Raft over the mesh network: one connection per dialled peer, and one stream per connection requested by Raft.
// A server's address is its node ID; gossip provides the network address at each dial. Each stream starts with a RaftHello, so that
// nodes of different groups never exchange Raft messages.
type streamLayer struct {
	net     dialer
	members func() []mesh.NodeInfo
	cluster func() string         // the group this node belongs to or wants to join
	join    func(id string) error // assigns the data folder to the group, before the first Raft message
	refused func(reason string)   // counts refused streams
	heard   func(from mesh.NodeID, cluster string)
	silent  func(from mesh.NodeID, report *ownershippb.Silence)
	fence   helloFence
	accept  chan net.Conn      // streams with a valid hello
	ctx     context.Context    // ends with close
	cancel  context.CancelFunc // ends ctx
	wg      sync.WaitGroup     // goroutines of accepted connections

	mu      sync.Mutex
	peers   map[mesh.NodeID]*raftPeer // guarded by mu
	inbound map[io.Closer]struct{}    // guarded by mu; accepted connections and streams
	closed  bool                      // guarded by mu
}

// raftPeer is the pooled connection to a node.
type raftPeer struct {
	lock chan struct{}  // capacity 1; held while dialling
	conn Conn           // guarded by lock
	addr netip.AddrPort // guarded by lock; the node's last address, for when gossip has forgotten it before Raft has
}

var _ raft.StreamLayer = (*streamLayer)(nil)

// dialer is the part of a Net that opens Raft's connections.
type dialer interface {
	NodeID() mesh.NodeID
	DialRaft(ctx context.Context, addr netip.AddrPort, want mesh.NodeID) (Conn, error)
}

func newStreamLayer(n dialer, members func() []mesh.NodeInfo) *streamLayer {
	l := &streamLayer{
		net: n, members: members, heard: func(mesh.NodeID, string) {}, silent: func(mesh.NodeID, *ownershippb.Silence) {},
		accept:  make(chan net.Conn, acceptQueue),
		peers:   make(map[mesh.NodeID]*raftPeer),
		inbound: make(map[io.Closer]struct{}),
	}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	return l
}

// Dial implements raft.StreamLayer.
func (l *streamLayer) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	if id := mesh.NodeID(address); id != l.net.NodeID() {
		return l.open(id, nil, timeout)
	}
	here, there := net.Pipe() // Raft takes the order to stand for election only as a message
	t := &trackedConn{Conn: there, layer: l, peer: l.net.NodeID()}
	if !l.pass(t) {
		return nil, net.ErrClosed
	}
	return here, nil
}

// report tells a voter that this node does not hear the leader. Reports are repeated, so one may be lost.
func (l *streamLayer) report(id mesh.NodeID, silence *ownershippb.Silence, timeout time.Duration) {
	if s, err := l.open(id, silence, timeout); err == nil {
		_ = s.Close()
	}
}

// open opens a stream to a node and sends the hello. silence may be nil.
func (l *streamLayer) open(id mesh.NodeID, silence *ownershippb.Silence, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(l.ctx, timeout)
	defer cancel()
	conn, err := l.connect(ctx, id)
	if err != nil {
		return nil, fmt.Errorf("ownership: raft dial %s: %w", id, err)
	}
	s, err := conn.OpenStream(ctx)
	if err != nil {
		_ = conn.Close(closeNormal, "no stream") // the next dial opens a new connection
		return nil, fmt.Errorf("ownership: raft stream to %s: %w", id, err)
	}
	deadline, _ := ctx.Deadline()
	err = errors.Join(
		s.SetDeadline(deadline),
		meshnet.WriteMessage(s, l.fence.stamp(&ownershippb.RaftHello{ClusterId: l.cluster(), Silence: silence})),
		s.SetDeadline(time.Time{}))
	if err != nil {
		_ = s.Close() // the first error is more informative
		return nil, fmt.Errorf("ownership: raft hello to %s: %w", id, err)
	}
	return s, nil
}

// connect returns the pooled connection to a node and dials if there is none.
func (l *streamLayer) connect(ctx context.Context, id mesh.NodeID) (Conn, error) {
	l.mu.Lock()
	p := l.peers[id]
	if p == nil {
		p = &raftPeer{lock: make(chan struct{}, 1)}
		l.peers[id] = p
	}
	l.mu.Unlock()

	select {
	case p.lock <- struct{}{}:
		defer func() { <-p.lock }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if p.conn != nil {
		select {
		case <-p.conn.Done():
			l.untrack(closer{p.conn})
			p.conn = nil
		default:
			return p.conn, nil
		}
	}
	for _, m := range l.members() {
		if m.ID == id {
			p.addr = m.MeshAddr
		}
	}
	if !p.addr.IsValid() {
		return nil, errors.New("no member of the mesh has this ID")
	}
	conn, err := l.net.DialRaft(ctx, p.addr, id)
	if err != nil {
		return nil, err
	}
	if !l.track(closer{conn}) {
		_ = conn.Close(closeNormal, "closed")
		return nil, net.ErrClosed
	}
	p.conn = conn
	return conn, nil
}

// warm opens the connection to a node in advance, so that an election does not have to wait for a handshake.
func (l *streamLayer) warm(ctx context.Context, id mesh.NodeID) {
	_, _ = l.connect(ctx, id) // the next round retries, and so does Raft
}

// Accept implements raft.StreamLayer.
func (l *streamLayer) Accept() (net.Conn, error) {
	select {
	case s := <-l.accept:
		return s, nil
	case <-l.ctx.Done():
		return nil, net.ErrClosed
	}
}

// Addr implements raft.StreamLayer.
func (l *streamLayer) Addr() net.Addr { return nodeAddr(l.net.NodeID()) }

// Close implements raft.StreamLayer. It closes every connection and returns after the last goroutine.
func (l *streamLayer) Close() error {
	l.cancel()
	l.mu.Lock()
	l.closed = true
	all := l.inbound
	l.inbound = nil
	l.mu.Unlock()
	for c := range all {
		_ = c.Close() // the peer needs no further information
	}
	l.wg.Wait()
	return nil
}

// track registers a connection or stream to be closed with the layer. It returns false if the layer is already closed.
func (l *streamLayer) track(c io.Closer) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed || len(l.inbound) >= maxInboundRaft {
		return false
	}
	l.inbound[c] = struct{}{}
	return true
}

func (l *streamLayer) untrack(c io.Closer) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.inbound, c)
}

// handle serves an accepted connection and returns when that has ended.
func (l *streamLayer) handle(conn Conn) {
	defer func() { _ = conn.Close(closeNormal, "done") }()
	c := closer{conn}
	if !l.addGoroutine() {
		l.refused(refusedClosed)
		return
	}
	defer l.wg.Done()
	if !l.track(c) {
		l.refused(refusedBusy)
		return
	}
	defer l.untrack(c)
	for {
		s, err := conn.AcceptStream(l.ctx)
		if err != nil {
			return
		}
		l.wg.Go(func() { l.acceptStream(conn.Peer(), s) })
	}
}

// addGoroutine counts a new goroutine of the layer. It returns false if the layer is closed.
func (l *streamLayer) addGoroutine() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return false
	}
	l.wg.Add(1)
	return true
}

// acceptStream reads the hello of a stream and passes the stream to Raft.
func (l *streamLayer) acceptStream(peer mesh.NodeID, s net.Conn) {
	hello := &ownershippb.RaftHello{}
	err := errors.Join(s.SetReadDeadline(time.Now().Add(helloTimeout)), meshnet.ReadMessage(s, maxHelloBytes, hello))
	_ = s.SetReadDeadline(time.Time{}) // fails if the peer has closed the stream, as after a report
	id := l.cluster()
	l.heard(peer, hello.GetClusterId())
	switch {
	case err != nil || !l.fence.admits(hello):
		l.refused(refusedBad)
	case id == "" || hello.GetClusterId() != id:
		l.refused(refusedForeign)
	case hello.GetSilence() != nil:
		l.silent(peer, hello.GetSilence())
	case l.join(id) != nil:
		l.refused(refusedClosed)
	case l.pass(&trackedConn{Conn: s, layer: l, peer: peer}):
		return
	}
	_ = s.Close() // the peer sees the end of the stream
}

// pass gives a stream to Raft. It returns false if there are too many, or the layer is closed.
func (l *streamLayer) pass(t *trackedConn) bool {
	if !l.track(t) {
		l.refused(refusedBusy)
		return false
	}
	select {
	case l.accept <- t:
		return true
	case <-l.ctx.Done():
		l.untrack(t)
		return false
	}
}

// trackedConn is an accepted stream that is closed together with the layer.
type trackedConn struct {
	net.Conn
	layer *streamLayer
	peer  mesh.NodeID
}

// Close closes the stream.
func (c *trackedConn) Close() error {
	c.layer.untrack(c)
	return c.Conn.Close()
}

// RemoteAddr returns the peer's node ID as an address.
func (c *trackedConn) RemoteAddr() net.Addr { return nodeAddr(c.peer) }

// closer adapts a Conn to io.Closer.
type closer struct{ conn Conn }

// Close closes the connection.
func (c closer) Close() error { return c.conn.Close(closeNormal, "closed") }

// nodeAddr is a node ID as a net.Addr, for Raft.
type nodeAddr mesh.NodeID

// Network implements net.Addr.
func (nodeAddr) Network() string { return "meridian" }

// String implements net.Addr.
func (a nodeAddr) String() string { return string(a) }
