package cluster

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

const (
	// ChunkBytes is the size of the largest message of a ConnMethod. The limits of its service must allow that.
	ChunkBytes = 16 << 10
	// linger is how long a connection that was closed waits for the other node to take what was written.
	linger = 10 * time.Second
)

// ConnMethod opens streams of bytes, for protocols that need a net.Conn, such as HTTP. Deadlines work, and a Write waits while the other end is
// Limits.WindowBytes behind.
type ConnMethod struct{ streams *StreamMethod[[]byte, []byte] }

// NewConnMethod adds a method for streams of bytes to a service. serve has to close conn, which it may also do after returning.
func NewConnMethod(s *Service, name string, serve func(peer mesh.NodeID, conn net.Conn)) *ConnMethod {
	return &ConnMethod{NewStreamMethod(s, name, func(ctx context.Context, peer mesh.NodeID, stream *Stream[[]byte, []byte]) error {
		ctx, end := context.WithCancel(ctx)
		defer end()
		c := s.cluster.newConn(ctx, peer, stream.pipe)
		serve(peer, c)
		c.await(ctx, c.sent)
		return nil
	})}
}

// Dial connects to another node without waiting for its answer, so a refusal shows in the first Read. ctx limits only the dialling.
func (m *ConnMethod) Dial(ctx context.Context, peer mesh.NodeID) (net.Conn, error) {
	cluster := m.streams.service.cluster
	life, end := context.WithCancelCause(cluster.ctx)
	stop := context.AfterFunc(ctx, func() { end(context.Cause(ctx)) })
	stream, err := m.streams.Open(life, peer)
	if !stop() && err == nil {
		err = context.Cause(ctx)
	}
	if err != nil {
		end(err)
		return nil, err
	}
	c := cluster.newConn(life, peer, stream.pipe)
	if !cluster.spawn(func() { c.await(life, c.received); end(nil) }) {
		end(errStopping)
	}
	return c, nil
}

// conn is a Pipe as a net.Conn. A net.Pipe for each direction gives it deadlines.
type conn struct {
	local, remote  nodeAddr
	in, out        net.Conn
	cause          atomic.Pointer[error] // why nothing more is received
	sent, received chan struct{}         // Each is closed when its direction has ended.
	closed         chan struct{}
	closing        sync.Once
}

// newConn starts a goroutine for each direction. Both end with the stream, and the connection fails when ctx ends.
func (c *Cluster) newConn(ctx context.Context, peer mesh.NodeID, p Pipe) *conn {
	in, toReader := net.Pipe()
	out, fromWriter := net.Pipe()
	n := &conn{
		local: nodeAddr(c.self), remote: nodeAddr(peer), in: in, out: out,
		sent: make(chan struct{}), received: make(chan struct{}), closed: make(chan struct{}),
	}
	context.AfterFunc(ctx, func() {
		n.cause.CompareAndSwap(nil, new(context.Cause(ctx)))
		_, _ = toReader.Close(), fromWriter.Close()
	})
	c.spawn(func() { n.receive(p, toReader) })
	c.spawn(func() { n.send(p, fromWriter) })
	return n
}

func (c *conn) receive(p Pipe, to net.Conn) {
	defer close(c.received)
	for {
		b, err := p.Receive()
		if err != nil {
			c.cause.CompareAndSwap(nil, &err)
			_ = to.Close()
			return
		}
		if len(b) > 0 {
			_, _ = to.Write(b) // After Close, what arrives is dropped.
		}
	}
}

func (c *conn) send(p Pipe, from net.Conn) {
	defer close(c.sent)
	defer func() { _ = from.Close() }()
	for b := make([]byte, ChunkBytes); ; {
		n, err := from.Read(b)
		if err != nil {
			_ = p.CloseSend() // Receive notices the end of the stream.
			return
		}
		if p.Send(bytes.Clone(b[:n])) != nil {
			return
		}
	}
}

// await waits for the end of a direction, but only for linger after Close.
func (c *conn) await(ctx context.Context, ended <-chan struct{}) {
	var late <-chan time.Time
	for closed := c.closed; ; {
		select {
		case <-closed:
			closed, late = nil, time.After(linger)
			continue
		case <-ended:
		case <-late:
		case <-ctx.Done():
		}
		return
	}
}

func (c *conn) Read(b []byte) (int, error) {
	n, err := c.in.Read(b)
	if errors.Is(err, io.EOF) {
		err = *c.cause.Load()
	}
	return n, err
}

func (c *conn) Write(b []byte) (int, error) { return c.out.Write(b) }

// Close does not wait. What was written still arrives.
func (c *conn) Close() error {
	c.closing.Do(func() { close(c.closed) })
	return errors.Join(c.in.Close(), c.out.Close())
}

func (c *conn) LocalAddr() net.Addr                { return c.local }
func (c *conn) RemoteAddr() net.Addr               { return c.remote }
func (c *conn) SetReadDeadline(t time.Time) error  { return c.in.SetReadDeadline(t) }
func (c *conn) SetWriteDeadline(t time.Time) error { return c.out.SetWriteDeadline(t) }

func (c *conn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}
