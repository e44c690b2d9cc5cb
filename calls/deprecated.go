package calls

import (
	"context"
	"log/slog"

	"github.com/meridian-sfu/meridian/internal/cluster"
)

// clusterOf returns Deps.Cluster, or else a private one on the deprecated fields, with the function that runs it.
func clusterOf(deps *Deps, log *slog.Logger) (c *cluster.Cluster, run func(context.Context)) {
	if deps.Cluster != nil {
		return deps.Cluster, func(context.Context) {}
	}
	c = cluster.NewPrivate("calls", deps.Net, deps.Members, deps.Quorum, log)
	return c, func(ctx context.Context) { _ = c.Run(ctx) } // It ends only with ctx.
}
