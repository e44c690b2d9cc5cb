package cluster

import (
	"context"
	"fmt"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// StreamMethod opens streams on which the caller sends messages of type Q, and the other node messages of type A.
type StreamMethod[Q, A any] struct {
	service *Service
	route   Route
}

// NewStreamMethod adds a method for streams to a service. A stream ends when serve returns, and the caller receives its error, or io.EOF.
func NewStreamMethod[Q, A any](s *Service, name string, serve func(ctx context.Context, peer mesh.NodeID, s *Stream[A, Q]) error) *StreamMethod[Q, A] {
	return NewTimedStreamMethod(s, name, 0, serve)
}

// NewTimedStreamMethod is NewStreamMethod for streams that the serving node ends after timeout, such as a request with an answer in many parts.
func NewTimedStreamMethod[Q, A any](s *Service, name string, timeout time.Duration, serve func(ctx context.Context, peer mesh.NodeID, s *Stream[A, Q]) error) *StreamMethod[Q, A] {
	route := s.handle(name, false, timeout, func(ctx context.Context, peer mesh.NodeID, p Pipe) error {
		return serve(ctx, peer, &Stream[A, Q]{p})
	})
	return &StreamMethod[Q, A]{s, route}
}

// Open opens a stream to another node without waiting for its answer. The stream lasts until ctx ends, which the caller has to bring about, and
// outlasts a silence of the node that the network outlasts.
func (m *StreamMethod[Q, A]) Open(ctx context.Context, peer mesh.NodeID) (*Stream[Q, A], error) {
	p, err := m.service.open(ctx, peer, m.route)
	if err != nil {
		return nil, fmt.Errorf("node %s: %w", peer, err)
	}
	return &Stream[Q, A]{p}, nil
}

// Stream is one end of a stream. One goroutine may send while another receives.
type Stream[Out, In any] struct{ pipe Pipe }

// Send waits while the other end is too far behind. If the stream has ended it fails, and Receive returns the reason. A message of type []byte must
// not be changed afterwards.
func (s *Stream[Out, In]) Send(m *Out) error {
	b, err := encode(m)
	if err != nil {
		return err
	}
	return s.pipe.Send(b)
}

// Receive returns the next message, or io.EOF after the last.
func (s *Stream[Out, In]) Receive() (*In, error) {
	b, err := s.pipe.Receive()
	if err != nil {
		return nil, err
	}
	return decode[In](b)
}

// CloseSend tells the node that serves the stream that no further messages come.
func (s *Stream[Out, In]) CloseSend() error { return s.pipe.CloseSend() }
