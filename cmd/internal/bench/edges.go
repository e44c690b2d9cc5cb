package bench

import (
	"errors"
	"slices"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/bench/plan"
	"github.com/meridian-sfu/meridian/cmd/internal/bench/replay"
	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/plan/siting"
)

func newEdgesCommand() *cobra.Command {
	cfg := replay.DefaultConfig()
	figure, rttFile, asJSON := "", "", false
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

With --rtt, people call from the places from which your table measures, and meshes have the places to which it measures.

The built-in RTTs are from Microsoft's "Azure network round-trip latency statistics", and the cities from GeoNames. Both are under CC BY 4.0.`,
		Example: `  meridian bench edges
  meridian bench edges --interval 24h --figure edges.svg
  meridian bench edges --rtt pings.csv
  meridian bench edges --regions eastus,westeurope,uaenorth,southeastasia --json`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var err error
			if cfg.RTTs, err = siting.ReadRTTs(rttFile, nil, plan.DefaultPrices()); err != nil {
				return cli.UsageError("%w", err)
			}
			if !cmd.Flags().Changed("sizes") { // a table may have fewer places than the default sizes
				for i, n := range cfg.Sizes {
					cfg.Sizes[i] = min(n, len(cfg.Candidates()))
				}
				cfg.Sizes = slices.Compact(cfg.Sizes)
			}
			err = cfg.Validate()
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
	fl.StringSliceVar(&cfg.Regions, "regions", nil, "regions that all meshes have, instead of random ones, by their names at Azure or in --rtt")
	fl.StringVar(&rttFile, "rtt", "", "CSV file of measured RTTs: a matrix with names of places, or rows of from, to, ms (default: Azure's)")
	fl.IntVar(&cfg.Networks, "networks", cfg.Networks, "number of client networks that call each mesh")
	fl.IntVar(&cfg.Calls, "calls", cfg.Calls, "number of calls of each network")
	cli.DurationVar(fl, &cfg.Interval, "interval", cfg.Interval, "mean time between two calls of a network")
	fl.Uint64Var(&cfg.Seed, "seed", cfg.Seed, "seed of the meshes, the callers and the noise")
	fl.StringVar(&figure, "figure", "", "file for a figure of the results, as SVG")
	fl.BoolVar(&asJSON, "json", false, "print one JSON object")
	return cmd
}
