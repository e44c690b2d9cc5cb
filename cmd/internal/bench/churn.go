package bench

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/bench/churn"
	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/devmesh"
)

func newChurnCommand() *cobra.Command {
	cfg := churn.DefaultConfig()
	regions, port, asJSON := "us-east", 0, false
	cmd := &cobra.Command{
		Use:   "churn",
		Short: "Check whether nodes leak memory while clients join, leave, mute and change what they watch",
		Long: `Starts a mesh on this machine ('meridian dev') with publishers and subscribers who constantly join, leave, mute and change sizes. From
time to time everybody leaves. In these pauses it compares goroutines, file descriptors, memory, flows and rooms. It fails if something is
left over, or grows from pause to pause.`,
		Example: `  meridian bench churn
  meridian bench churn --duration 30m --regions us-east,eu-west --json`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return benchChurn(cmd, cfg, regions, port, asJSON)
		},
	}
	fl := cmd.Flags()
	cli.DurationVar(fl, &cfg.Duration, "duration", cfg.Duration, "total time under load, without the pauses of up to half a minute each")
	fl.IntVar(&cfg.Turns, "turns", cfg.Turns, "how often everybody leaves")
	fl.Float64Var(&cfg.Load.Churn, "churn", cfg.Load.Churn, "changes per second")
	fl.IntVar(&cfg.Load.Rooms, "rooms", cfg.Load.Rooms, "number of rooms")
	fl.IntVar(&cfg.Load.Publishers, "publishers", cfg.Load.Publishers, "total number of publishers")
	fl.IntVar(&cfg.Load.Subscribers, "subscribers", cfg.Load.Subscribers, "total number of subscribers")
	fl.StringVar(&regions, "regions", regions, "regions of the mesh, one node each: us-east,eu-west*2")
	fl.IntVar(&port, "port", devmesh.BasePort+1000, "HTTP port of the first node")
	fl.BoolVar(&asJSON, "json", false, "print one JSON object with all samples")
	return cmd
}

func benchChurn(cmd *cobra.Command, cfg churn.Config, regions string, port int, asJSON bool) (err error) {
	ctx, cancel := context.WithCancel(cmd.Context())
	defer cancel()
	mesh, err := devmesh.Start(ctx, cmd.ErrOrStderr(), []string{cli.Executable()}, regions, port)
	if err != nil {
		return err
	}
	defer mesh.Stop()
	cfg.Load.Key, cfg.Load.Secret, cfg.Load.URLs, cfg.Metrics = devmesh.Key, devmesh.Secret, mesh.URLs, mesh.Metrics
	if err := cfg.Validate(); err != nil {
		return cli.UsageError("%w\nsee 'meridian bench churn --help'", err)
	}
	lines := cmd.OutOrStdout()
	if asJSON {
		lines = cmd.ErrOrStderr()
	}
	res, err := churn.Run(ctx, cfg, func(s churn.Sample) { _, _ = fmt.Fprintln(lines, s) })
	_, _ = fmt.Fprintf(lines, "about %d changes, %d joined, %d failed to join\n", res.Changes, res.Joined, res.Failed)
	if !asJSON {
		return err
	}
	return errors.Join(err, cli.PrintJSON(cmd.OutOrStdout(), res))
}
