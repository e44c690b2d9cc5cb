package bench

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/cmd/internal/bench/replay"
	"github.com/meridian-sfu/meridian/cmd/internal/cli"
)

func newEdgesCommand() *cobra.Command {
	cfg := replay.DefaultConfig()
	figure, asJSON := "", false
	cmd := &cobra.Command{
		Use:   "edges",
		Short: "Compare how well GeoIP, learned RTTs and probing choose the edges of people around the world",
		Long: `Replays calls from the world's cities, weighted by population, against meshes in Azure's regions. The code that nodes run chooses each
edge by GeoIP and by what it has learned from the network's earlier calls, and names the edges that a client probes. The result is the share
of people whose edge is more than 20 ms slower than their best one, and the RTTs of all, for the second half of each network's calls.
Calls that the mesh sends to another region as a trial count against learning.

A city reaches the nearest of Azure's regions in the time that its distance suggests, and the others from there in the time that Azure has
published. A node measures that plus 10 ms on average, and a probe adds 5 ms. GeoIP knows each city's true location. Time is simulated and
nothing is sent, so it takes some seconds, and a seed always gives the same result.

The RTTs are from Microsoft's "Azure network round-trip latency statistics", and the cities from GeoNames. Both are under CC BY 4.0.`,
		Example: `  meridian bench edges
  meridian bench edges --interval 24h --figure edges.svg
  meridian bench edges --regions eastus,westeurope,uaenorth,southeastasia --json`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			err := cfg.Validate()
			if fl := cmd.Flags(); fl.Changed("regions") && (len(cfg.Regions) == 0 || fl.Changed("sizes") || cfg.Anywhere) {
				err = errors.Join(err, errors.New("--regions needs the names of a mesh's regions, and neither --sizes nor --anywhere"))
			}
			if err != nil {
				return cli.UsageError("%w\nsee 'meridian bench edges --help'", err)
			}
			report, err := replay.Run(cmd.Context(), cfg)
			if err != nil {
				return err
			}
			return errors.Join(cli.PrintAs(cmd.OutOrStdout(), asJSON, report, replay.WriteTable), cli.SaveResult(figure, report, replay.WriteFigure))
		},
	}
	fl := cmd.Flags()
	fl.IntSliceVar(&cfg.Sizes, "sizes", cfg.Sizes, "numbers of regions in a mesh")
	fl.IntVar(&cfg.Meshes, "meshes", cfg.Meshes, "number of random meshes of each size")
	fl.BoolVar(&cfg.Anywhere, "anywhere", false, "draw regions from anywhere, not from the four parts of the world in turn")
	fl.StringSliceVar(&cfg.Regions, "regions", nil, "Azure's names of the regions that all meshes have, instead of random ones")
	fl.IntVar(&cfg.Networks, "networks", cfg.Networks, "number of client networks that call each mesh")
	fl.IntVar(&cfg.Calls, "calls", cfg.Calls, "number of calls of each network")
	cli.DurationVar(fl, &cfg.Interval, "interval", cfg.Interval, "mean time between two calls of a network")
	fl.Uint64Var(&cfg.Seed, "seed", cfg.Seed, "seed of the meshes, the callers and the noise")
	fl.StringVar(&figure, "figure", "", "file for a figure of the results, as SVG")
	fl.BoolVar(&asJSON, "json", false, "print one JSON object")
	return cmd
}
