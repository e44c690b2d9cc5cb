package survey

import (
	"context"
	"io"
	"log/slog"

	"github.com/meridian-sfu/meridian/internal/cluster"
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

// cluster returns Deps.Cluster, or one on Deps.Net. That one is not run, so it notices no silent node before the timeout.
func (d *Deps) cluster(log *slog.Logger) *cluster.Cluster {
	if d.Cluster != nil {
		return d.Cluster
	}
	return cluster.NewPrivate(service, d.Net, d.Members, nil, log)
}
