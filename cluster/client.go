package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/grpclog"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
)

const (
	idleAfter = time.Minute // A connection that has not been used for this long is closed.

	// The windows are fixed, which saves the pings by which gRPC would measure the path. They allow 100 Mbit/s at a round trip of 300 ms.
	streamWindow = 4 << 20
	connWindow   = 16 << 20
	readBuffer   = 4 << 10
)

// init keeps gRPC from writing lines of its own to standard error, which a peer could provoke. Its errors reach the callers. The variable with which
// gRPC's log is turned on keeps its effect.
func init() {
	if os.Getenv("GRPC_GO_LOG_SEVERITY_LEVEL") == "" {
		grpclog.SetLoggerV2(grpclog.NewLoggerV2(io.Discard, io.Discard, io.Discard))
	}
}

// client is the gRPC connection of a service to a peer. It has one stream of the network and never dials again: when that ends, the next request makes a
// new client, and so does not wait for gRPC's pauses between attempts.
type client struct {
	conn    *grpc.ClientConn
	dialled atomic.Bool
	stream  atomic.Pointer[peerConn]
	cause   atomic.Pointer[error] // first reason why the stream is of no use, or nil
	discard func()
	users   int       // guarded by Service.mu
	usedAt  time.Time // guarded by Service.mu
}

func (c *client) fail(cause error) {
	if c.cause.CompareAndSwap(nil, &cause) {
		go c.discard() // The caller may be a goroutine that gRPC waits for when it closes.
	}
}

func (c *client) broken() bool { return c.cause.Load() != nil }

// close does not wait. The stream is closed first, because gRPC would wait for a peer that does not read.
func (c *client) close() {
	if stream := c.stream.Load(); stream != nil {
		_ = stream.Close()
	}
	_ = c.conn.Close()
}

// explain is fromStatus, with the network's reason for a connection that has failed. c may be nil.
func (c *client) explain(ctx context.Context, err error) error {
	if err = fromStatus(ctx, err); c == nil || !c.broken() || !errors.Is(err, ErrDown) || ctx.Err() != nil {
		return err
	}
	cause := *c.cause.Load()
	if errors.Is(cause, meshnet.ErrUnknownService) {
		return fmt.Errorf("%w (%w)", ErrUnknown, cause)
	}
	if errors.Is(cause, io.EOF) { // Callers take io.EOF for the orderly end of a stream.
		cause = errors.New("it has closed the connection")
	}
	return fmt.Errorf("%w (%w)", ErrDown, cause)
}

// open begins a stream, which ends with ctx. The caller has to end ctx.
func (s *Service) open(ctx context.Context, peer mesh.NodeID, r Route) (Pipe, error) {
	c, err := s.use(peer)
	if err != nil {
		return nil, err
	}
	stream, err := c.conn.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, r.path())
	if err != nil {
		s.release(c)
		return nil, c.explain(ctx, err)
	}
	context.AfterFunc(ctx, func() { s.release(c) })
	return grpcPipe{ctx, stream, c}, nil
}

// invoke sends one message, and returns the one that answers it.
func (s *Service) invoke(ctx context.Context, peer mesh.NodeID, r Route, request []byte) (answer []byte, err error) {
	began := time.Now()
	answer, err = s.invokeOnce(ctx, peer, r, request)
	// The connection was one with an earlier process. A process that has got the request forgets its connection so soon only if it has closed
	// that, and the packet that says so was lost.
	if errors.Is(err, meshnet.ErrForgotten) && time.Since(began) < goneAfter {
		return s.invokeOnce(ctx, peer, r, request)
	}
	return answer, err
}

func (s *Service) invokeOnce(ctx context.Context, peer mesh.NodeID, r Route, request []byte) (answer []byte, err error) {
	c, err := s.use(peer)
	if err != nil {
		return nil, err
	}
	defer s.release(c)
	err = c.conn.Invoke(ctx, r.path(), &request, &answer)
	return answer, c.explain(ctx, err)
}

func (r Route) path() string { return "/" + r.Service + "/" + r.Method }

// use returns the client for a peer, which it makes if there is none. Call release afterwards.
func (s *Service) use(peer mesh.NodeID) (*client, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() != nil {
		return nil, errStopping
	}
	c := s.clients[peer]
	if c != nil && c.broken() {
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
	c.discard = func() { s.discard(peer, c) }
	dial := func(ctx context.Context, _ string) (net.Conn, error) {
		if c.dialled.Swap(true) {
			c.fail(net.ErrClosed)
			return nil, net.ErrClosed
		}
		stream, err := s.cluster.deps.Net.OpenService(ctx, peer, streamPrefix+s.name)
		if err != nil {
			c.fail(err)
			return nil, err
		}
		conn := &peerConn{ReadWriteCloser: stream, peer: peer, preface: []byte(emptySettings), failed: c.fail, closed: func() { c.fail(net.ErrClosed) }}
		c.stream.Store(conn)
		return conn, nil
	}
	c.conn, err = grpc.NewClient("passthrough:///node",
		grpc.WithContextDialer(dial), grpc.WithTransportCredentials(insecure.NewCredentials()), // The network has mutual TLS.
		grpc.WithNoProxy(), grpc.WithDisableServiceConfig(), grpc.WithDisableRetry(), grpc.WithIdleTimeout(0), grpc.WithMaxHeaderListSize(16<<10),
		grpc.WithStaticStreamWindowSize(s.limits.window()), grpc.WithStaticConnWindowSize(connWindow), grpc.WithReadBufferSize(readBuffer),
		grpc.WithDefaultCallOptions(grpc.ForceCodecV2(rawCodec{}), grpc.MaxCallSendMsgSize(s.limits.RequestBytes), grpc.MaxCallRecvMsgSize(s.limits.AnswerBytes)),
	)
	return c, err
}

func (s *Service) release(c *client) {
	s.mu.Lock()
	c.users--
	c.usedAt = time.Now()
	s.mu.Unlock()
	if c.broken() {
		s.closeRetired()
	}
}

// discard closes a broken client as soon as it is unused.
func (s *Service) discard(peer mesh.NodeID, c *client) {
	s.mu.Lock()
	if s.clients[peer] == c {
		s.retireLocked(peer)
	}
	s.mu.Unlock()
	s.closeRetired()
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
	s.mu.Lock()
	for peer, c := range s.clients {
		if c.users == 0 && now.Sub(c.usedAt) > idleAfter {
			s.retireLocked(peer)
		}
	}
	s.mu.Unlock()
	s.closeRetired()
}

// closeRetired closes the retired connections that are no longer in use.
func (s *Service) closeRetired() {
	var idle []*client
	s.mu.Lock()
	for c := range s.retired {
		if c.users == 0 {
			delete(s.retired, c)
			idle = append(idle, c)
		}
	}
	s.mu.Unlock()
	for _, c := range idle {
		c.close()
	}
}

// emptySettings is a SETTINGS frame of HTTP/2 that changes nothing. gRPC sends no request before it has read one from the server, although RFC 9113 §3.4
// allows that. Reading this one first saves a round trip for each new connection.
const emptySettings = "\x00\x00\x00\x04\x00\x00\x00\x00\x00"

// peerConn is a stream of the network as the net.Conn that gRPC needs.
type peerConn struct {
	io.ReadWriteCloser
	peer    mesh.NodeID
	preface []byte      // read before the stream
	failed  func(error) // gets the errors of the stream, and may be nil
	closed  func()
	closing sync.Once

	requests atomic.Int32 // requests that this node is serving
}

func (c *peerConn) Read(b []byte) (int, error) {
	if len(c.preface) > 0 {
		n := copy(b, c.preface)
		c.preface = c.preface[n:]
		return n, nil
	}
	return c.note(c.ReadWriteCloser.Read(b))
}

func (c *peerConn) Write(b []byte) (int, error) { return c.note(c.ReadWriteCloser.Write(b)) }

func (c *peerConn) note(n int, err error) (int, error) {
	if err != nil && c.failed != nil {
		c.failed(err)
	}
	return n, err
}

func (c *peerConn) Close() error {
	c.closing.Do(c.closed)
	return c.ReadWriteCloser.Close()
}

func (*peerConn) LocalAddr() net.Addr { return nodeAddr("") }

// RemoteAddr returns the connection itself, because the address is all that gRPC shows a handler of it.
func (c *peerConn) RemoteAddr() net.Addr { return c }
func (c *peerConn) Network() string      { return nodeAddr(c.peer).Network() }
func (c *peerConn) String() string       { return string(c.peer) }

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
	ctx    context.Context //nolint:containedctx // the stream's context
	stream interface {
		SendMsg(m any) error
		RecvMsg(m any) error
	}
	client *client // nil at the server's end
}

func (p grpcPipe) Send(b []byte) error { return p.client.explain(p.ctx, p.stream.SendMsg(&b)) }

func (p grpcPipe) Receive() (b []byte, err error) {
	err = p.stream.RecvMsg(&b)
	return b, p.client.explain(p.ctx, err)
}

// CloseSend does nothing at the server's end, which closes when its handler returns.
func (p grpcPipe) CloseSend() error {
	if c, ok := p.stream.(grpc.ClientStream); ok {
		return c.CloseSend()
	}
	return nil
}
