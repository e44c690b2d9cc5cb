package cluster

import (
	"context"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

const (
	idleAfter = time.Minute // A connection that has not been used for this long is closed.

	// The windows are fixed, which saves the pings by which gRPC would measure the path. They allow 100 Mbit/s at a round trip of 300 ms.
	streamWindow = 4 << 20
	connWindow   = 16 << 20
	readBuffer   = 4 << 10
)

// client is the gRPC connection of a service to a peer. It is used for one stream of the network: when that ends, the next request makes a new client,
// and so does not wait for gRPC's pauses between attempts.
type client struct {
	conn   *grpc.ClientConn
	broken atomic.Bool
	users  int       // guarded by Service.mu
	usedAt time.Time // guarded by Service.mu
}

// open begins a request or a stream, which ends with ctx. The caller has to end ctx.
func (s *Service) open(ctx context.Context, peer mesh.NodeID, r Route) (Pipe, error) {
	if b := s.cluster.deps.Previous; b != nil && b.Needs(peer) {
		return b.Open(ctx, peer, r)
	}
	c, err := s.use(peer)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { s.release(c) })
	stream, err := c.conn.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, r.path())
	if err != nil {
		return nil, fromStatus(ctx, err)
	}
	return grpcPipe{ctx, stream}, nil
}

// invoke sends one message, and returns the one that answers it.
func (s *Service) invoke(ctx context.Context, peer mesh.NodeID, r Route, request []byte) (answer []byte, err error) {
	if b := s.cluster.deps.Previous; b != nil && b.Needs(peer) {
		p, err := b.Open(ctx, peer, r)
		if err == nil {
			err = p.Send(request)
		}
		if err != nil {
			return nil, err
		}
		return p.Receive()
	}
	c, err := s.use(peer)
	if err != nil {
		return nil, err
	}
	defer s.release(c)
	err = c.conn.Invoke(ctx, r.path(), &request, &answer)
	return answer, fromStatus(ctx, err)
}

func (r Route) path() string { return "/" + r.Service + "/" + r.Method }

// use returns the client for a peer, which it makes if there is none. Call release afterwards.
func (s *Service) use(peer mesh.NodeID) (*client, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.cluster.ctx.Err() != nil {
		return nil, fmt.Errorf("%w: this node stops", ErrDown)
	}
	c := s.clients[peer]
	if c != nil && c.broken.Load() {
		s.retireLocked(peer)
		c = nil
	}
	if c == nil {
		var err error
		if c, err = s.newClient(peer); err != nil {
			return nil, err
		}
		s.clients[peer] = c
	}
	c.users++
	return c, nil
}

func (s *Service) newClient(peer mesh.NodeID) (_ *client, err error) {
	c := new(client)
	dial := func(ctx context.Context, _ string) (net.Conn, error) {
		stream, err := s.cluster.deps.Net.OpenService(ctx, peer, streamPrefix+s.name)
		if err != nil {
			c.broken.Store(true)
			return nil, err
		}
		return &peerConn{ReadWriteCloser: stream, peer: peer, preface: []byte(emptySettings), closed: func() { c.broken.Store(true) }}, nil
	}
	c.conn, err = grpc.NewClient("passthrough:///node",
		grpc.WithContextDialer(dial), grpc.WithTransportCredentials(insecure.NewCredentials()), // The network has mutual TLS.
		grpc.WithNoProxy(), grpc.WithDisableServiceConfig(), grpc.WithDisableRetry(), grpc.WithIdleTimeout(0), grpc.WithMaxHeaderListSize(16<<10),
		grpc.WithStaticStreamWindowSize(streamWindow), grpc.WithStaticConnWindowSize(connWindow), grpc.WithReadBufferSize(readBuffer),
		grpc.WithDefaultCallOptions(grpc.ForceCodecV2(rawCodec{}), grpc.MaxCallSendMsgSize(s.limits.RequestBytes), grpc.MaxCallRecvMsgSize(s.limits.AnswerBytes)),
	)
	return c, err
}

func (s *Service) release(c *client) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c.users--
	c.usedAt = time.Now()
}

// retire makes later requests to a peer take a new connection. The streams on the present one go on.
func (s *Service) retire(peer mesh.NodeID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.retireLocked(peer)
}

func (s *Service) retireLocked(peer mesh.NodeID) {
	if c := s.clients[peer]; c != nil {
		delete(s.clients, peer)
		s.retired[c] = struct{}{}
	}
}

// closeIdle closes the connections that are retired or have long been unused.
func (s *Service) closeIdle(now time.Time) {
	var idle []*client
	s.mu.Lock()
	for peer, c := range s.clients {
		if c.users == 0 && (c.broken.Load() || now.Sub(c.usedAt) > idleAfter) {
			s.retireLocked(peer)
		}
	}
	for c := range s.retired {
		if c.users == 0 {
			delete(s.retired, c)
			idle = append(idle, c)
		}
	}
	s.mu.Unlock()
	for _, c := range idle {
		if !s.cluster.spawn(func() { _ = c.conn.Close() }) { // Close can wait for a peer that does not read.
			_ = c.conn.Close()
		}
	}
}

// emptySettings is a SETTINGS frame of HTTP/2 that changes nothing. gRPC sends no request before it has read one from the server, although RFC 9113 §3.4
// allows that. Reading this one first saves a round trip for each new connection.
const emptySettings = "\x00\x00\x00\x04\x00\x00\x00\x00\x00"

// peerConn is a stream of the network as the net.Conn that gRPC needs.
type peerConn struct {
	io.ReadWriteCloser
	peer    mesh.NodeID
	preface []byte // It is read before the stream.
	closed  func()
	closing sync.Once
}

func (c *peerConn) Read(b []byte) (int, error) {
	if len(c.preface) > 0 {
		n := copy(b, c.preface)
		c.preface = c.preface[n:]
		return n, nil
	}
	return c.ReadWriteCloser.Read(b)
}

func (c *peerConn) Close() error {
	c.closing.Do(c.closed)
	return c.ReadWriteCloser.Close()
}

func (*peerConn) LocalAddr() net.Addr    { return nodeAddr("") }
func (c *peerConn) RemoteAddr() net.Addr { return nodeAddr(c.peer) }

// The deadlines do nothing. A peer has only a few connections, so one that stalls holds little.
func (*peerConn) SetDeadline(time.Time) error      { return nil }
func (*peerConn) SetReadDeadline(time.Time) error  { return nil }
func (*peerConn) SetWriteDeadline(time.Time) error { return nil }

// nodeAddr is the ID of a node as a net.Addr.
type nodeAddr mesh.NodeID

func (nodeAddr) Network() string  { return "mesh" }
func (a nodeAddr) String() string { return string(a) }

// grpcPipe is either end of a gRPC stream as a Pipe.
type grpcPipe struct {
	ctx    context.Context //nolint:containedctx // It is that of the stream.
	stream interface {
		SendMsg(m any) error
		RecvMsg(m any) error
	}
}

func (p grpcPipe) Send(b []byte) error { return fromStatus(p.ctx, p.stream.SendMsg(&b)) }

func (p grpcPipe) Receive() (b []byte, err error) {
	err = p.stream.RecvMsg(&b)
	return b, fromStatus(p.ctx, err)
}

// CloseSend does nothing at the server's end, which closes when its handler returns.
func (p grpcPipe) CloseSend() error {
	if c, ok := p.stream.(grpc.ClientStream); ok {
		return c.CloseSend()
	}
	return nil
}
