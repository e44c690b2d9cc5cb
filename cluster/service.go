package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	grpcpeer "google.golang.org/grpc/peer"
	"google.golang.org/grpc/tap"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
)

const streamPrefix = "rpc." // precedes the name of a service on the network

// Limits are those of a service, for each peer.
type Limits struct {
	RequestBytes int // limits each message to the node that serves
	AnswerBytes  int // limits each message from it
	Parallel     int // limits the requests and streams served at once; further ones get ErrLimit
	WindowBytes  int // limits what each stream holds unread, and so its bytes per RTT; at least 64 KiB, default 4 MiB
}

// Service has the methods of one feature. Each has a connection of its own to a peer, so a service that sends much does not delay the others.
type Service struct {
	*transport
	prefix  string              // precedes the names of a part's methods
	ctx     context.Context     //nolint:containedctx // ends with the cluster, or when a part is removed
	stop    func()              // nil unless the service is a part
	serving map[mesh.NodeID]int // guarded by mu
}

// transport is what a service shares with its parts.
type transport struct {
	cluster *Cluster
	name    string
	limits  Limits
	in, out counters
	sent    messageCounters

	mu       sync.Mutex
	methods  map[string]*endpoint        // guarded by mu; by path
	server   *grpc.Server                // guarded by mu; nil until a peer connects
	incoming map[mesh.NodeID][]*peerConn // guarded by mu; oldest first
	clients  map[mesh.NodeID]*client     // guarded by mu
	retired  map[*client]struct{}        // guarded by mu; still in use
}

// endpoint is the serving side of a method.
type endpoint struct {
	owner  *Service
	route  Route
	handle Handler
}

// Pipe carries the encoded messages of one request or stream. One goroutine may send while another receives.
type Pipe interface {
	Send(b []byte) error
	// Receive returns io.EOF after the last message.
	Receive() ([]byte, error)
	// CloseSend makes the other side receive io.EOF.
	CloseSend() error
}

// Handler serves one request or stream.
type Handler func(ctx context.Context, peer mesh.NodeID, p Pipe) error

// Route names a method, and has its limits.
type Route struct {
	Service, Method string
	Limits          Limits
	Unary           bool          // The handler receives one message, and sends one.
	Timeout         time.Duration // limits a request from its first byte to the end of its answer; optional for a stream
}

// Service registers a service. Call it, and add the methods, before the network runs.
func (c *Cluster) Service(name string, limits Limits) *Service {
	s := &Service{ctx: c.ctx, serving: map[mesh.NodeID]int{}, transport: &transport{
		cluster: c, name: name, limits: limits, methods: map[string]*endpoint{},
		sent: c.messages.of(name), in: c.requests.of(name, "in"), out: c.requests.of(name, "out"),
		incoming: map[mesh.NodeID][]*peerConn{}, clients: map[mesh.NodeID]*client{}, retired: map[*client]struct{}{},
	}}
	c.deps.Net.HandleService(streamPrefix+name, s.accept)
	s.everyTick(s.closeIdle)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.services = append(c.services, s)
	return s
}

func (s *Service) handle(method string, unary bool, timeout time.Duration, h Handler) Route {
	route := Route{Service: s.name, Method: s.prefix + method, Limits: s.limits, Unary: unary, Timeout: timeout}
	guarded := func(ctx context.Context, peer mesh.NodeID, p Pipe) (err error) {
		defer func() {
			if cause := recover(); cause != nil {
				s.cluster.log.Error("panic while serving another node", "node", string(peer), "method", route.path(), "err", cause, "stack", string(debug.Stack()))
				err = errors.New("the request met an internal error: see that node's log")
			}
			s.in.count(err)
		}()
		if err := s.admit(peer); err != nil {
			return err
		}
		defer s.dismiss(peer)
		s.cluster.hear(peer, false)
		if err := h(ctx, peer, p); err != io.EOF { //nolint:errorlint // Only the stream's own end is no failure.
			return err
		}
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.methods[route.path()] != nil {
		panic("cluster: second handler for " + route.path())
	}
	s.methods[route.path()] = &endpoint{s, route, guarded}
	return route
}

func (s *Service) admit(peer mesh.NodeID) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.ctx.Err() != nil:
		return errStopping
	case s.serving[peer] >= s.limits.Parallel:
		return fmt.Errorf("%w: node %s serves %d requests to %s of each node at once", ErrLimit, s.cluster.self, s.limits.Parallel, s.name)
	}
	s.serving[peer]++
	s.cluster.wg.Add(1)
	return nil
}

func (s *Service) dismiss(peer mesh.NodeID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.serving[peer]--; s.serving[peer] == 0 {
		delete(s.serving, peer)
	}
	s.cluster.wg.Done()
}

// accept gives a stream of a peer to the gRPC server.
func (s *Service) accept(peer mesh.NodeID, stream io.ReadWriteCloser) {
	conn := &peerConn{ReadWriteCloser: stream, peer: peer}
	conn.closed = func() { s.forget(conn) }
	s.mu.Lock()
	if s.cluster.ctx.Err() != nil {
		s.mu.Unlock()
		_ = stream.Close()
		return
	}
	if s.server == nil {
		s.server = s.newServer()
	}
	s.incoming[peer] = append(s.incoming[peer], conn)
	server, surplus := s.server, meshnet.Surplus(s.incoming[peer], func(c *peerConn) bool { return c.requests.Load() > 0 })
	s.mu.Unlock()
	if surplus != nil {
		_ = surplus.Close()
	}
	_ = server.Serve(&listener{conn}) // It returns at once, and the connection goes on. If the server has stopped, close has closed conn.
}

func (s *Service) forget(conn *peerConn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.incoming[conn.peer] = slices.DeleteFunc(s.incoming[conn.peer], func(c *peerConn) bool { return c == conn }); len(s.incoming[conn.peer]) == 0 {
		delete(s.incoming, conn.peer)
	}
}

func (s *Service) newServer() *grpc.Server {
	// An answer keeps its HTTP/2 stream until the peer has read it, so the limit on streams bounds what a peer that never reads can leave here. It is
	// above Parallel, because gRPC makes a caller wait at it, and a caller above Parallel is to be refused.
	streams := uint32(2*s.limits.Parallel + 16) // #nosec G115 -- a small number
	return grpc.NewServer(
		grpc.InTapHandle(s.begin), grpc.UnknownServiceHandler(s.serve), grpc.ForceServerCodecV2(rawCodec{}), grpc.MaxConcurrentStreams(streams),
		grpc.MaxRecvMsgSize(s.limits.RequestBytes), grpc.MaxSendMsgSize(s.limits.AnswerBytes), grpc.MaxHeaderListSize(4<<10),
		grpc.StaticStreamWindowSize(s.limits.window()), grpc.StaticConnWindowSize(connWindow), grpc.ReadBufferSize(readBuffer),
	)
}

func (l Limits) window() int32 {
	return int32(min(max(cmp.Or(l.WindowBytes, streamWindow), 64<<10), streamWindow)) // #nosec G115 -- at most streamWindow
}

// request is what begin leaves in the context for serve.
type request struct {
	*endpoint
	cancel func()
}

type requestKey struct{}

// begin finds the method of a request, and starts its timeout. Only a context that is set here ends gRPC's own waits for the peer.
func (s *Service) begin(ctx context.Context, info *tap.Info) (context.Context, error) {
	s.mu.Lock()
	r := request{s.methods[info.FullMethodName], func() {}}
	s.mu.Unlock()
	if r.endpoint == nil {
		s.in.count(ErrUnknown)
		return ctx, toStatus(fmt.Errorf("%w: %.80q", ErrUnknown, info.FullMethodName))
	}
	if r.route.Timeout > 0 {
		ctx, r.cancel = context.WithTimeout(ctx, r.route.Timeout)
	} else if r.owner.isPart() {
		ctx, r.cancel = context.WithCancel(ctx)
	}
	return context.WithValue(ctx, requestKey{}, r), nil
}

func (s *Service) serve(_ any, stream grpc.ServerStream) error {
	ctx := stream.Context()
	r := ctx.Value(requestKey{}).(request)
	defer r.cancel()
	if r.owner.isPart() {
		defer context.AfterFunc(r.owner.ctx, r.cancel)()
	}
	from, _ := grpcpeer.FromContext(ctx)
	conn := from.Addr.(*peerConn)
	conn.requests.Add(1)
	defer conn.requests.Add(-1)
	var p Pipe = grpcPipe{ctx: ctx, stream: stream}
	if r.route.Unary {
		p = unaryPipe{p}
	}
	return toStatus(r.handle(context.WithValue(ctx, streamKey{}, conn.ReadWriteCloser), conn.peer, p))
}

// unaryPipe refuses a request of several messages, which would wait in memory while the first is served.
type unaryPipe struct{ Pipe }

func (p unaryPipe) Receive() ([]byte, error) {
	b, err := p.Pipe.Receive()
	if err == nil {
		if _, err = p.Pipe.Receive(); errors.Is(err, io.EOF) {
			return b, nil
		}
	}
	if err == nil || errors.Is(err, io.EOF) {
		err = fmt.Errorf("%w: a request has exactly one message", ErrInvalid)
	}
	return nil, err
}

type streamKey struct{}

// PeerRegion returns the region in the certificate of the node that a handler serves. It is empty if the certificate names none.
func PeerRegion(ctx context.Context) mesh.Region {
	if s, ok := ctx.Value(streamKey{}).(interface{ PeerRegion() mesh.Region }); ok {
		return s.PeerRegion()
	}
	return ""
}

// close ends all connections. The cluster's context has ended.
func (s *Service) close() {
	s.mu.Lock()
	server, clients := s.server, s.retired
	for _, c := range s.clients {
		clients[c] = struct{}{}
	}
	s.clients, s.retired = map[mesh.NodeID]*client{}, map[*client]struct{}{}
	var incoming []*peerConn
	for _, conns := range s.incoming {
		incoming = append(incoming, conns...)
	}
	s.mu.Unlock()
	for _, conn := range incoming { // Stop would wait for a peer that stalls its handshake.
		_ = conn.Close()
	}
	for c := range clients {
		c.close()
	}
	if server != nil {
		server.Stop()
	}
}

// listener accepts one connection. So a service has no goroutine while it has no connection.
type listener struct{ conn net.Conn }

func (l *listener) Accept() (conn net.Conn, _ error) {
	if conn, l.conn = l.conn, nil; conn == nil {
		return nil, io.EOF
	}
	return conn, nil
}

func (*listener) Close() error   { return nil }
func (*listener) Addr() net.Addr { return nodeAddr("") }
