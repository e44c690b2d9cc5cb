package cluster

import (
	"context"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// maxFanOut limits the nodes that one CallAll asks at a time.
const maxFanOut = 64

// Method is a request of type Q that nodes answer with an A.
type Method[Q, A any] struct {
	service *Service
	route   Route
	timeout time.Duration
	answer  func(ctx context.Context, peer mesh.NodeID, q *Q) (*A, error)
}

// NewMethod adds a method to a service. timeout limits each request on both sides; the context of answer also has the caller's deadline. The caller
// gets the text of answer's error, so that must contain no secret. A nil answer is an empty one.
//
// A request is sent once more if the node turns out to have forgotten the connection, as after a restart. It may have executed the first, so what
// answer stores must bear a repetition.
func NewMethod[Q, A any](s *Service, name string, timeout time.Duration, answer func(ctx context.Context, peer mesh.NodeID, q *Q) (*A, error)) *Method[Q, A] {
	m := &Method[Q, A]{service: s, timeout: timeout, answer: answer}
	m.route = s.handle(name, true, timeout, m.serve)
	return m
}

// Call asks a node, and fails with ErrDown as soon as that is silent. A request to this node is a call of the handler, without a copy of q.
func (m *Method[Q, A]) Call(ctx context.Context, peer mesh.NodeID, q *Q) (*A, error) {
	c := m.service.cluster
	if peer == c.self {
		return m.call(ctx, peer, q)
	}
	p, heard := c.watch(peer)
	defer c.unwatch(p)
	if heard.Err() != nil {
		m.service.out.count(ErrDown)
		return nil, fmt.Errorf("node %s: %w", peer, ErrDown)
	}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	defer context.AfterFunc(heard, func() { fail(ErrDown) })()
	return m.call(ctx, peer, q)
}

// CallPatiently is Call for a request that no other node could answer: it waits for a silent node until its deadline.
func (m *Method[Q, A]) CallPatiently(ctx context.Context, peer mesh.NodeID, q *Q) (*A, error) {
	return m.call(ctx, peer, q)
}

func (m *Method[Q, A]) call(ctx context.Context, peer mesh.NodeID, q *Q) (*A, error) {
	ctx, cancel := context.WithTimeout(ctx, m.timeout)
	defer cancel()
	if peer == m.service.cluster.self {
		return m.answerOrEmpty(ctx, peer, q)
	}
	b, err := encode(q)
	if err == nil {
		b, err = m.service.invoke(ctx, peer, m.route, b)
	}
	var a *A
	if err == nil {
		m.service.cluster.hear(peer, true)
		a, err = decode[A](b)
	}
	if m.service.out.count(err); err != nil {
		return nil, fmt.Errorf("node %s: %w", peer, err)
	}
	return a, nil
}

// Result is the answer of one node, or the reason why there is none.
type Result[A any] struct {
	Node   mesh.NodeID
	Answer *A
	Err    error
}

// CallAll asks several nodes at once, and returns their results in the same order.
func (m *Method[Q, A]) CallAll(ctx context.Context, nodes []mesh.NodeID, q *Q) []Result[A] {
	results := make([]Result[A], len(nodes))
	var asking errgroup.Group
	asking.SetLimit(maxFanOut)
	for i, node := range nodes {
		asking.Go(func() error {
			a, err := m.Call(ctx, node, q)
			results[i] = Result[A]{node, a, err}
			return nil
		})
	}
	_ = asking.Wait() // The errors are in the results.
	return results
}

func (m *Method[Q, A]) serve(ctx context.Context, peer mesh.NodeID, p Pipe) error {
	stream := Stream[A, Q]{p}
	q, err := stream.Receive()
	if err != nil {
		return err
	}
	a, err := m.answerOrEmpty(ctx, peer, q)
	if err != nil {
		return err
	}
	return stream.Send(a)
}

func (m *Method[Q, A]) answerOrEmpty(ctx context.Context, peer mesh.NodeID, q *Q) (*A, error) {
	a, err := m.answer(ctx, peer, q)
	if a == nil && err == nil {
		a = new(A)
	}
	return a, err
}

// MemberIDs returns the nodes that gossip lists, sorted, with this one. A request to all of them also names those that are silent.
func (c *Cluster) MemberIDs() []mesh.NodeID {
	ids := []mesh.NodeID{c.self}
	for _, m := range c.Members() {
		ids = append(ids, m.ID)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}
