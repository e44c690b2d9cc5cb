package bench

import (
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/bench/rooms"
	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/devmesh"
)

func newRoomsCommand() *cobra.Command {
	cfg := rooms.DefaultConfig()
	cfg.Key, cfg.Secret = devmesh.Key, devmesh.Secret
	regions, port, asJSON := "us-east,eu-west,ap-south", 0, false
	cmd := &cobra.Command{
		Use:   "rooms",
		Short: "Measure how fast rooms are created and listed, and the cost of keeping them",
		Long: `Creates many rooms through the server API, lists them, and measures the CPU time of the nodes while all rooms are empty. It starts a
mesh on this machine ('meridian dev'), or measures the nodes given with --url, which can be any server with LiveKit's RoomService. It deletes
the rooms at the end.`,
		Example: `  meridian bench rooms
  meridian bench rooms --rooms 20000
  meridian bench rooms --url http://127.0.0.1:7880,http://127.0.0.1:7890 --json`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx := cmd.Context()
			cfg.AdminToken = os.Getenv("MERIDIAN_ADMIN_TOKEN")
			if len(cfg.URLs) == 0 {
				mesh, err := devmesh.Start(ctx, cmd.ErrOrStderr(), []string{cli.Executable()}, regions, port)
				if err != nil {
					return err
				}
				defer mesh.Stop()
				cfg.URLs = mesh.HTTP
			}
			if err := cfg.Validate(); err != nil {
				return cli.UsageError("%w\nsee 'meridian bench rooms --help'", err)
			}
			res, err := rooms.Run(ctx, cfg)
			if err != nil {
				return err
			}
			if !asJSON {
				_, err = fmt.Fprint(cmd.OutOrStdout(), res)
				return err
			}
			return cli.PrintJSON(cmd.OutOrStdout(), res)
		},
	}
	fl := cmd.Flags()
	fl.StringSliceVar(&cfg.URLs, "url", nil, "HTTP addresses of running nodes; the CPU of public ones needs MERIDIAN_ADMIN_TOKEN")
	fl.StringVar(&cfg.Key, "key", cfg.Key, "API key")
	fl.StringVar(&cfg.Secret, "secret", cfg.Secret, "API secret")
	fl.IntVar(&cfg.Rooms, "rooms", cfg.Rooms, "number of rooms")
	fl.IntVar(&cfg.AtOnce, "at-once", cfg.AtOnce, "number of concurrent requests")
	fl.DurationVar(&cfg.Idle, "idle", cfg.Idle, "how long to measure the nodes' CPU time, both without and with the rooms")
	fl.StringVar(&regions, "regions", regions, "regions of the started mesh, one node each")
	fl.IntVar(&port, "port", devmesh.BasePort+1200, "HTTP port of the first started node")
	fl.BoolVar(&asJSON, "json", false, "print one JSON object")
	return cmd
}
