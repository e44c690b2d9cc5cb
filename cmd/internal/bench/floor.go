package bench

import (
	"net/netip"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/bench/floor"
	"github.com/meridian-sfu/meridian/cmd/internal/cli"
)

func newFloorCommand() *cobra.Command {
	var port uint16
	cmd := &cobra.Command{
		Use:   "floor",
		Short: "Run a server that only forwards, as a lower bound for a node's CPU",
		Long: `Listens on the loopback interface, and only receives, decrypts, encrypts and sends packets, in batches of 5 ms. It serves one run of
'meridian bench load --floor', which measures it. 'make bench-peers' does both. Needs Linux.`,
		Example: `  meridian bench floor --port 8900 &
  meridian bench load --floor 8900 --server-pid $! --subscribers 140`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return floor.Serve(cmd.Context(), onLoopback(port), func(at netip.AddrPort) { cmd.PrintErrf("forwarding at %v until Ctrl-C\n", at) })
		},
	}
	cmd.Flags().Uint16Var(&port, "port", 8900, "UDP port")
	return cmd
}

func onLoopback(port uint16) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), port)
}

// runFloor puts the scenario on the server of 'meridian bench floor'.
func (f *loadFlags) runFloor(cmd *cobra.Command) error {
	at := onLoopback(f.floor)
	f.URLs, f.Key, f.Secret = []string{"ws://" + at.String()}, "unused", "unused"
	if err := f.Validate(); err != nil {
		return cli.UsageError("%w\nsee 'meridian bench load --help'", err)
	}
	if f.Layout != "all" || f.Joins+f.Speakers > 0 || f.Duration == 0 {
		return cli.UsageError("the floor forwards everything for a --duration: leave out --layout, --joins and --speakers")
	}
	r, err := floor.Load(cmd.Context(), at, f.Scenario)
	if err != nil {
		return err
	}
	if err := cli.SaveJSON(f.out, r); err != nil {
		return err
	}
	return f.print(cmd.OutOrStdout(), r)
}
