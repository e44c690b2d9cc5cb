package clustertest

import (
	"context"
	"io"
	"log/slog"
	"net"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Alone returns the cluster of a node that has no network. It needs no bubble, and need not be run.
func Alone(id mesh.NodeID) *cluster.Cluster {
	members := func() []mesh.NodeInfo { return nil }
	deps := cluster.Deps{Net: noNetwork(id), Incarnation: cluster.NewIncarnation(), Members: members}
	return cluster.New(deps, slog.New(slog.DiscardHandler))
}

type noNetwork mesh.NodeID

func (n noNetwork) NodeID() mesh.NodeID { return mesh.NodeID(n) }

func (noNetwork) HandleService(string, func(mesh.NodeID, io.ReadWriteCloser)) {}

func (noNetwork) OpenService(context.Context, mesh.NodeID, string) (io.ReadWriteCloser, error) {
	return nil, net.ErrClosed
}
