package directory

import (
	"context"
	"io"
	"log/slog"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
)

// Network opens ordered byte streams to authenticated peers.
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

// clusterOf returns Deps.Cluster, or else a cluster for the deprecated fields, which Run has to run.
func clusterOf(deps Deps, log *slog.Logger) (c *cluster.Cluster, alive func(mesh.NodeID) bool) {
	if deps.Cluster != nil {
		return deps.Cluster, deps.Cluster.Alive
	}
	return cluster.NewPrivate(Service, deps.Net, deps.Members, deps.Quorum, log), deps.Alive
}

// Keeper is the former name of SettingsStore.
//
// Deprecated: use SettingsStore.
type Keeper = SettingsStore
