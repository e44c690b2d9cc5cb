package peers

import (
	"log/slog"

	"github.com/meridian-sfu/meridian/internal/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/previous"
)

// ErrDown means that a peer is not up, or went down before it answered. It may have executed the request.
var ErrDown = cluster.ErrDown

// Network opens streams to other nodes.
type Network = cluster.Network

type (
	// Handler receives what peers send.
	Handler = previous.Handler
	// Encoder is a message that makes its JSON itself.
	Encoder = previous.Encoder
	// Peers exchanges messages with the other nodes.
	Peers = previous.Peers
)

// New is NewService for the streams of calls.
func New(net Network, members func() []mesh.NodeID, h Handler, log *slog.Logger) *Peers {
	return NewService("calls", net, members, h, log)
}

// NewService registers a service with the network. members returns the nodes of the mesh, with or without this one, and must not block.
func NewService(service string, net Network, members func() []mesh.NodeID, h Handler, log *slog.Logger) *Peers {
	return previous.NewPeers(service, net, members, h, log)
}
