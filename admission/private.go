package admission

import (
	"context"
	"log/slog"

	"github.com/meridian-sfu/meridian/internal/cluster"
	"github.com/meridian-sfu/meridian/internal/meshnet"
)

// cluster returns Deps.Cluster, or one on Deps.Net. run runs that one until ctx ends.
func (d *Deps) cluster(log *slog.Logger) (c *cluster.Cluster, run func(ctx context.Context)) {
	if d.Cluster != nil {
		return d.Cluster, func(context.Context) {}
	}
	c = cluster.NewPrivate(serviceName, meshnet.Services{Network: d.Net}, nil, nil, log)
	return c, func(ctx context.Context) { _ = c.Run(ctx) } // It never fails.
}
