package agents

import (
	"context"
	"io"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
)

// Network opens streams to the services of other nodes.
//
// Deprecated: set Deps.Cluster.
type Network interface {
	NodeID() mesh.NodeID
	OpenService(ctx context.Context, peer mesh.NodeID, name string) (io.ReadWriteCloser, error)
	HandleService(name string, h func(peer mesh.NodeID, s io.ReadWriteCloser))
}

// OverMeshnet returns a Network that uses the streams of a mesh network.
//
// Deprecated: set Deps.Cluster.
func OverMeshnet(n *meshnet.Network) Network { return meshnet.Services{Network: n} }

// alive returns the function that says whether a node can be reached.
func (d *Deps) alive(c *cluster.Cluster) func(mesh.NodeID) bool {
	if d.Cluster == nil && d.Alive != nil {
		return d.Alive
	}
	return c.Alive
}
