package reachability

import (
	"context"
	"log/slog"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
)

// Network is the part of meshnet.Network that a Checker uses.
//
// Deprecated: use NewChecker.
type Network interface {
	HandleService(name string, h func(peer mesh.NodeID, s *meshnet.Stream))
	OpenService(ctx context.Context, peer mesh.NodeID, name string) (*meshnet.Stream, error)
}

// New returns a Checker with a cluster of its own. That is not run, so it notices no silent node before the timeout.
//
// Deprecated: use NewChecker.
func New(net Network, log *slog.Logger) *Checker {
	return NewChecker(cluster.NewPrivate(service, cluster.OverStreams(net), nil, nil, log), log)
}
