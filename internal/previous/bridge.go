package previous

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/meridian-sfu/meridian/internal/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
)

// requestTimeout limits the wait for a request on a stream that a peer has opened.
const requestTimeout = 10 * time.Second

// protocol is how the previous release carries one method.
type protocol struct {
	stream string // It is the name of the stream on the network.
	alias  string // It is a second name under which the method is served, or empty.
	// outgoing means that another method serves the stream.
	outgoing bool

	// client and server make the pipes of both ends. If they are nil, the method's own messages are sent, each after its length.
	client, server func(ctx context.Context, s io.ReadWriteCloser, r cluster.Route) cluster.Pipe
}

// protocols are by service and method. The previous release has no counterpart of the other methods.
var protocols = map[string]protocol{
	"webhook/exchange": webhookExchanges,
	"webhook/copies":   webhookCopies,
}

// Bridge implements cluster.Bridge.
type Bridge struct {
	net    cluster.Network
	lookup func(mesh.NodeID) (mesh.NodeInfo, bool)

	carriers map[string]carrier // It is by service, and filled before the network runs.
}

// carrier carries all methods of a service whose former protocol has them on one stream.
type carrier interface {
	open(ctx context.Context, peer mesh.NodeID, r cluster.Route) (cluster.Pipe, error)
	handle(r cluster.Route, h cluster.Handler)
}

// NewBridge returns a bridge. lookup returns what gossip says of a member.
func NewBridge(net cluster.Network, lookup func(mesh.NodeID) (mesh.NodeInfo, bool)) *Bridge {
	return &Bridge{net: net, lookup: lookup, carriers: map[string]carrier{}}
}

// Needs reports whether a node is of the previous release.
func (b *Bridge) Needs(peer mesh.NodeID) bool {
	info, member := b.lookup(peer)
	return member && info.Incarnation == 0
}

// Open calls a method in the protocol of the previous release.
func (b *Bridge) Open(ctx context.Context, peer mesh.NodeID, r cluster.Route) (cluster.Pipe, error) {
	if c := b.carriers[r.Service]; c != nil {
		return c.open(ctx, peer, r)
	}
	p, known := protocols[r.Service+"/"+r.Method]
	if r.Service == "cluster" && r.Method == "probe" {
		p, known = probeProtocol, true
	}
	if !known {
		return nil, fmt.Errorf("%w: upgrade it", cluster.ErrUnknown)
	}
	s, err := b.net.OpenService(ctx, peer, p.stream)
	if err != nil {
		return nil, explain(ctx, err)
	}
	context.AfterFunc(ctx, func() { _ = s.Close() })
	if p.client != nil {
		return p.client(ctx, s, r), nil
	}
	return &framed{ctx, s, r.Limits.RequestBytes, r.Limits.AnswerBytes}, nil
}

// Handle serves a method in the protocol of the previous release, if it has one. A stream may have several requests, one after the other.
func (b *Bridge) Handle(ctx context.Context, r cluster.Route, h cluster.Handler) {
	if c := b.carriers[r.Service]; c != nil {
		c.handle(r, h)
		return
	}
	p, known := protocols[r.Service+"/"+r.Method]
	if !known || p.outgoing {
		return
	}
	serve := func(peer mesh.NodeID, s io.ReadWriteCloser) {
		ctx, cancel := context.WithCancel(cluster.WithStream(ctx, s))
		defer cancel()
		context.AfterFunc(ctx, func() { _ = s.Close() })
		var pipe cluster.Pipe = &framed{ctx, s, r.Limits.AnswerBytes, r.Limits.RequestBytes}
		if p.server != nil {
			pipe = p.server(ctx, s, r)
		}
		if !r.Unary {
			if r.Timeout > 0 {
				defer time.AfterFunc(r.Timeout, cancel).Stop()
			}
			_ = h(ctx, peer, pipe) // The protocol has no errors but the end of the stream.
			return
		}
		for patience := min(r.Timeout, requestTimeout); ; patience = requestTimeout {
			late := time.AfterFunc(patience, cancel)
			request, err := pipe.Receive()
			if !late.Stop() || err != nil {
				return
			}
			serving, served := context.WithTimeout(ctx, r.Timeout)
			stop := context.AfterFunc(serving, cancel) // It ends the wait for a peer that does not read the answer.
			err = h(serving, peer, received{pipe, request})
			stop()
			if served(); err != nil {
				return
			}
		}
	}
	b.net.HandleService(p.stream, serve)
	if p.alias != "" {
		b.net.HandleService(p.alias, serve)
	}
}

// received is a pipe whose request has been read.
type received struct {
	cluster.Pipe
	request []byte
}

func (p received) Receive() ([]byte, error) { return p.request, nil }

// explain turns an error of the network into one of package cluster.
func explain(ctx context.Context, err error) error {
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case errors.Is(err, io.EOF):
		return err
	case errors.Is(err, meshnet.ErrUnknownService):
		return fmt.Errorf("%w (%w)", cluster.ErrUnknown, err)
	case errors.Is(err, meshnet.ErrMessageTooLarge):
		return fmt.Errorf("%w: %w", cluster.ErrLimit, err)
	}
	return fmt.Errorf("%w (%w)", cluster.ErrDown, err)
}
