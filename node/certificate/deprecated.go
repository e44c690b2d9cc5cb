package certificate

import (
	"context"
	"log/slog"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
)

// Network is the part of meshnet.Network that Challenges uses.
//
// Deprecated: use SharedChallenges.
type Network interface {
	HandleService(name string, h func(peer mesh.NodeID, s *meshnet.Stream))
	OpenService(ctx context.Context, peer mesh.NodeID, name string) (*meshnet.Stream, error)
}

// NewChallenges is SharedChallenges with a cluster of its own, which is not run. others returns the other live nodes. net is nil for a node without
// others.
//
// Deprecated: use SharedChallenges.
func NewChallenges(net Network, others func() []mesh.NodeID, log *slog.Logger) *Challenges {
	if net == nil {
		return SharedChallenges(nil, log)
	}
	c := SharedChallenges(cluster.NewPrivate(shareService, cluster.OverStreams(net), nil, nil, log), log)
	c.others = others
	return c
}

// Keeper is the former name of Manager.
//
// Deprecated: use Manager.
type Keeper = Manager
