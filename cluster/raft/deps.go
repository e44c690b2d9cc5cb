package raft

import (
	"context"
	"errors"
	"net"
	"net/netip"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/trace"
)

// Deps holds what a node provides to this package.
type Deps struct {
	// Net carries Raft and the control service. OverMeshnet creates one from a meshnet.Network.
	Net Net
	// Members returns the live members of the mesh according to gossip, which may include this node. It is called concurrently,
	// must not block, and its result is not modified.
	Members func() []mesh.NodeInfo
	// Alive reports whether a node is alive by everything this node knows (gossip and links). The leader asks before a room is
	// taken from its owner. It is not called concurrently and must not block.
	Alive func(mesh.NodeID) bool
	// AnnounceCluster sets the group's ID in this node's gossip metadata (mesh.NodeInfo.RaftCluster). It must not block.
	AnnounceCluster func(clusterID string)
	// Awaits describes the nodes that this node must hear from before it may found a group, because it knows they exist but they do
	// not answer. Empty if there are none. It must not block. Nil awaits no nodes.
	Awaits func() string
	// Dismissed reports whether an operator has removed a node from the mesh for good. It must not block. Nil means none.
	Dismissed func(mesh.NodeID) bool
	// AwaitsRelease04 reports whether a node of release 0.4 may belong to the mesh although it is no live member. It
	// must not block. Nil means no.
	AwaitsRelease04 func() bool
	// MultiTenant reports whether the mesh has projects besides the default one, which then has to leave them space. It
	// must not block. Nil means no.
	MultiTenant func() bool
	// Trace records what the leader does for other nodes' joins. Nil records nothing.
	Trace *trace.Tracer
}

func (d Deps) validate() error {
	if d.Net == nil || d.Members == nil || d.Alive == nil || d.AnnounceCluster == nil {
		return errors.New("ownership: Deps has an empty field")
	}
	return nil
}

// Net is the part of the mesh network used by this package.
type Net interface {
	NodeID() mesh.NodeID
	// HandleRaft registers the handler of accepted Raft connections, which runs in one goroutine per connection.
	HandleRaft(h func(Conn))
	// DialRaft opens a Raft connection to the node want at addr.
	DialRaft(ctx context.Context, addr netip.AddrPort, want mesh.NodeID) (Conn, error)
	// HandleService registers the handler of a control service's streams. h runs in one goroutine per stream and owns the stream.
	HandleService(name string, h func(peer mesh.NodeID, s net.Conn))
	// OpenService opens a stream of a control service on a peer.
	OpenService(ctx context.Context, peer mesh.NodeID, name string) (net.Conn, error)
}

// Conn is a connection to a peer with a verified identity. It carries many streams.
type Conn interface {
	Peer() mesh.NodeID
	OpenStream(ctx context.Context) (net.Conn, error)
	AcceptStream(ctx context.Context) (net.Conn, error)
	Close(code uint64, reason string) error
	Done() <-chan struct{}
}
