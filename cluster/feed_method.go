package cluster

import (
	"context"
	"fmt"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/clusterpb"
)

// OrderedMethod is a Method whose requests and answers do not overtake the messages of a feed. Each names the messages that were on their way, and
// the other end waits for those, so the order costs no round trip.
type OrderedMethod[Q, A any] struct {
	method *Method[pb.Ordered, pb.Ordered]
	wrap   func(peer mesh.NodeID, m any) (*pb.Ordered, error)
	await  func(ctx context.Context, peer mesh.NodeID, at position)
}

// NewOrderedMethod is NewMethod on the service of a feed. The feed's Receive must not wait for a call of the method.
func NewOrderedMethod[M, Q, A any](f *Feed[M], name string, timeout time.Duration, answer func(ctx context.Context, peer mesh.NodeID, q *Q) (*A, error)) *OrderedMethod[Q, A] {
	method := NewMethod(f.service, name, timeout, func(ctx context.Context, peer mesh.NodeID, m *pb.Ordered) (*pb.Ordered, error) {
		q, err := decode[Q](m.GetMessage())
		if err != nil {
			return nil, err
		}
		if f.await(ctx, peer, positionOf(m)); ctx.Err() != nil {
			return nil, ctx.Err()
		}
		a, err := answer(ctx, peer, q)
		if err != nil {
			return nil, err
		}
		return f.wrap(peer, a)
	})
	return &OrderedMethod[Q, A]{method, f.wrap, f.await}
}

// Call is Method.Call. If the answer arrives but the messages before it do not, it returns the answer when the time is over.
func (m *OrderedMethod[Q, A]) Call(ctx context.Context, peer mesh.NodeID, q *Q) (*A, error) {
	ctx, cancel := context.WithTimeout(ctx, m.method.timeout)
	defer cancel()
	request, err := m.wrap(peer, q)
	if err != nil {
		return nil, fmt.Errorf("node %s: %w", peer, err)
	}
	answer, err := m.method.Call(ctx, peer, request)
	if err != nil {
		return nil, err
	}
	m.await(ctx, peer, positionOf(answer))
	return decode[A](answer.GetMessage())
}

// wrap encodes a message with the position after those that are on their way to a peer.
func (f *Feed[M]) wrap(peer mesh.NodeID, m any) (*pb.Ordered, error) {
	b, err := encode(m)
	if err != nil {
		return nil, err
	}
	o := f.outFor(peer)
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.queue.list) == 0 {
		return &pb.Ordered{Message: b}, nil
	}
	return &pb.Ordered{Message: b, Session: o.session, Next: o.endLocked()}, nil
}

func positionOf(m *pb.Ordered) position { return position{m.GetSession(), m.GetNext()} }

// awaitReplies keeps an acknowledgement from overtaking the replies that it names, for as long as a silent node counts as live.
func (f *Feed[M]) awaitReplies(ctx context.Context, peer mesh.NodeID, ack *pb.Ack) {
	if ack.GetRepliesSession() != 0 {
		ctx, cancel := context.WithTimeout(ctx, goneAfter)
		defer cancel()
		f.await(ctx, peer, position{ack.GetRepliesSession(), ack.GetRepliesNext()})
	}
}

// await returns when a peer's messages before a position have been handled or were dropped, or when ctx ends.
func (f *Feed[M]) await(ctx context.Context, peer mesh.NodeID, at position) {
	for in := f.inFor(peer); at.session != 0 && ctx.Err() == nil; {
		in.mu.Lock()
		if in.at.session == at.session && in.at.next >= at.next || follows(in.at.session, at.session) {
			in.mu.Unlock()
			return
		}
		if in.moved == nil {
			in.moved = make(chan struct{})
		}
		moved := in.moved
		in.mu.Unlock()
		select {
		case <-moved:
		case <-ctx.Done():
		}
	}
}
