package webhook

import (
	"context"
	"io"
	"log/slog"
	"slices"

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

// clusterOf returns the cluster. Without Deps.Cluster it makes one, which Webhooks.Run has to run.
func clusterOf(deps Deps, log *slog.Logger) *cluster.Cluster {
	if deps.Cluster != nil {
		return deps.Cluster
	}
	return cluster.NewPrivate("webhook", deps.Net, func() []mesh.NodeID {
		return slices.DeleteFunc(slices.Clone(deps.Members()), func(id mesh.NodeID) bool { return !deps.Alive(id) })
	}, nil, log)
}
