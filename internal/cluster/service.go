package cluster

import (
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"

	"google.golang.org/grpc"
	grpcpeer "google.golang.org/grpc/peer"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

const (
	streamPrefix = "rpc." // It precedes the name of a service on the network.
	connsPerPeer = 4      // A peer has one connection to a service, and for a while those that it has retired.
)

// Limits are those of a service, for each peer.
type Limits struct {
	RequestBytes int // It limits each message to the node that serves.
	AnswerBytes  int // It limits each message from it.
	Parallel     int // It limits the requests and streams that are served at once. Further ones get ErrLimit.
}

// Service has the methods of one feature. Each has a connection of its own to a peer, so a service that sends much does not delay the others.
type Service struct {
	cluster *Cluster
	name    string
	limits  Limits

	mu       sync.Mutex
	handlers map[string]Handler          // guarded by mu; by method
	server   *grpc.Server                // guarded by mu; nil until a peer connects
	accepted chan net.Conn               // It passes connections to server.
	incoming map[mesh.NodeID][]*peerConn // guarded by mu; oldest first
	serving  map[mesh.NodeID]int         // guarded by mu
	clients  map[mesh.NodeID]*client     // guarded by mu
	retired  map[*client]struct{}        // guarded by mu; still in use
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

// Route names a method, and has what a Bridge needs to carry it.
type Route struct {
	Service, Method string
	Limits          Limits
	Unary           bool // The handler receives one message, and sends one.
}

// Bridge carries methods to and from the nodes of a release that has other protocols for them.
type Bridge interface {
	// Needs reports whether a node is of that release.
	Needs(peer mesh.NodeID) bool
	// Open calls a method of such a node. The pipe ends with ctx.
	Open(ctx context.Context, peer mesh.NodeID, r Route) (Pipe, error)
	// Handle lets such nodes call a method until ctx ends.
	Handle(ctx context.Context, r Route, h Handler)
}

// Service registers a service. Call it, and add the methods, before the network runs.
func (c *Cluster) Service(name string, limits Limits) *Service {
	s := &Service{
		cluster: c, name: name, limits: limits, handlers: map[string]Handler{}, accepted: make(chan net.Conn),
		incoming: map[mesh.NodeID][]*peerConn{}, serving: map[mesh.NodeID]int{}, clients: map[mesh.NodeID]*client{}, retired: map[*client]struct{}{},
	}
	c.deps.Net.HandleService(streamPrefix+name, s.accept)
	c.everyTick(s.closeIdle)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.services = append(c.services, s)
	return s
}

// Cluster returns the cluster of the service.
func (s *Service) Cluster() *Cluster { return s.cluster }

func (s *Service) handle(method string, unary bool, h Handler) Route {
	route := Route{Service: s.name, Method: method, Limits: s.limits, Unary: unary}
	limited := func(ctx context.Context, peer mesh.NodeID, p Pipe) error {
		if !s.admit(peer) {
			return fmt.Errorf("%w: node %s serves %d requests to %s of each node at once", ErrLimit, s.cluster.self, s.limits.Parallel, s.name)
		}
		defer s.dismiss(peer)
		s.cluster.hear(peer, false)
		return h(ctx, peer, p)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.handlers[method] != nil {
		panic("cluster: second handler for " + s.name + "/" + method)
	}
	s.handlers[method] = limited
	if b := s.cluster.deps.Previous; b != nil {
		b.Handle(s.cluster.ctx, route, limited)
	}
	return route
}

func (s *Service) admit(peer mesh.NodeID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.serving[peer] >= s.limits.Parallel || s.cluster.ctx.Err() != nil {
		return false
	}
	s.serving[peer]++
	s.cluster.wg.Add(1)
	return true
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
	if s.server == nil && s.cluster.ctx.Err() == nil {
		s.startServerLocked()
	}
	s.incoming[peer] = append(s.incoming[peer], conn)
	surplus := slices.Clone(s.incoming[peer][:max(len(s.incoming[peer])-connsPerPeer, 0)])
	s.mu.Unlock()
	for _, old := range surplus {
		_ = old.Close()
	}
	select {
	case s.accepted <- conn:
	case <-s.cluster.ctx.Done():
		_ = conn.Close()
	}
}

func (s *Service) forget(conn *peerConn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.incoming[conn.peer] = slices.DeleteFunc(s.incoming[conn.peer], func(c *peerConn) bool { return c == conn }); len(s.incoming[conn.peer]) == 0 {
		delete(s.incoming, conn.peer)
	}
}

func (s *Service) startServerLocked() {
	server := grpc.NewServer(
		grpc.UnknownServiceHandler(s.serve), grpc.ForceServerCodecV2(rawCodec{}),
		grpc.MaxRecvMsgSize(s.limits.RequestBytes), grpc.MaxSendMsgSize(s.limits.AnswerBytes), grpc.MaxHeaderListSize(4<<10),
		grpc.StaticStreamWindowSize(streamWindow), grpc.StaticConnWindowSize(connWindow), grpc.ReadBufferSize(readBuffer),
	)
	s.server = server
	s.cluster.wg.Go(func() { _ = server.Serve(listener{s}) }) // It fails only when the cluster stops.
}

func (s *Service) serve(_ any, stream grpc.ServerStream) error {
	ctx := stream.Context()
	path, _ := grpc.Method(ctx)
	from, _ := grpcpeer.FromContext(ctx)
	s.mu.Lock()
	h := s.handlers[strings.TrimPrefix(path, "/"+s.name+"/")]
	s.mu.Unlock()
	if h == nil {
		return toStatus(fmt.Errorf("%w: %.80q", ErrUnknown, path))
	}
	return toStatus(h(ctx, mesh.NodeID(from.Addr.String()), grpcPipe{ctx, stream}))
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
		_ = c.conn.Close()
	}
	if server != nil {
		server.Stop()
	}
}

// listener is the net.Listener of a service's server.
type listener struct{ s *Service }

func (l listener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.s.accepted:
		return conn, nil
	case <-l.s.cluster.ctx.Done():
		return nil, net.ErrClosed
	}
}

func (listener) Close() error     { return nil }
func (l listener) Addr() net.Addr { return nodeAddr(l.s.cluster.self) }
