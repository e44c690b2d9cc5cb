package peerstream

import (
	"context"
	"io"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
)

// Mesh opens and serves streams of a mesh network.
type Mesh struct{ n *meshnet.Network }

// OverMeshnet returns the streams of a mesh network.
func OverMeshnet(n *meshnet.Network) Mesh { return Mesh{n} }

// NodeID returns the name of this node.
func (o Mesh) NodeID() mesh.NodeID { return o.n.NodeID() }

// OpenService opens a stream to a peer.
func (o Mesh) OpenService(ctx context.Context, peer mesh.NodeID, name string) (io.ReadWriteCloser, error) {
	s, err := o.n.OpenService(ctx, peer, name)
	if err != nil {
		return nil, err // not s: a nil *Stream in the interface would not be nil
	}
	return s, nil
}

// HandleService calls h for each stream that a peer opens.
func (o Mesh) HandleService(name string, h func(peer mesh.NodeID, s io.ReadWriteCloser)) {
	o.n.HandleService(name, func(peer mesh.NodeID, s *meshnet.Stream) { h(peer, s) })
}
