package calls

import (
	"context"
	"log/slog"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/cluster/db"
)

// clusterOf returns Deps.Cluster, or else a private one on the deprecated fields, with the function that runs it.
func clusterOf(deps *Deps, log *slog.Logger) (c *cluster.Cluster, run func(context.Context)) {
	if deps.Cluster != nil {
		return deps.Cluster, func(context.Context) {}
	}
	c = cluster.NewPrivate("calls", deps.Net, deps.Members, deps.Quorum, log)
	return c, func(ctx context.Context) { _ = c.Run(ctx) } // It ends only with ctx.
}

// databaseOf returns Deps.Database, or else a private one, with the function that runs it.
func databaseOf(cfg *Config, deps *Deps, c *cluster.Cluster, log *slog.Logger) (d *db.DB, run func(context.Context)) {
	if deps.Database != nil {
		return deps.Database, func(context.Context) {}
	}
	d = db.New(cfg.database(deps.Dir), db.Deps{Cluster: c, Joined: deps.Joined, ClockBehind: deps.ClockBehind, Dial: deps.DialDatabase}, log)
	return d, func(ctx context.Context) { _ = d.Run(ctx) } // It ends only with ctx.
}
