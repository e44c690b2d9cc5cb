package serve

import (
	"os"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/devmesh"
	"github.com/meridian-sfu/meridian/tenant/token"
)

func newDevCommand() *cobra.Command {
	var regions, delays, dir, logLevel string
	var basePort int
	var options devmesh.Options
	cmd := &cobra.Command{
		Use:        "dev",
		SuggestFor: []string{"demo"},
		Short:      "Run a whole mesh on this machine, one process per node",
		Long: `Starts one node per region on loopback, each in its own process, with a temporary CA and data directory. When all nodes are ready, it
prints one line of JSON to stdout; logs go to stderr. Node i serves HTTP and WebSocket on 127.0.0.1:7880+10·i.
Several nodes also share port 7889, so that the URLs which they hand out outlive each of them.
API key "` + devmesh.Key + `", secret "` + token.DevSecret + `", as LiveKit's examples and 'lk --dev' expect. Ctrl-C stops all nodes.

--delay adds emulated one-way delays to the links between regions.`,
		Example: `  meridian dev
  meridian dev --regions 'us-east*2,eu-west' --delay us-east:eu-west=40ms`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			nodes, err := devmesh.ParseRegions(regions, basePort)
			if err != nil {
				return cli.UsageError("--regions: %w", err)
			}
			delay, err := devmesh.ParseDelays(delays, nodes)
			if err != nil {
				return cli.UsageError("--delay: %w", err)
			}
			for _, n := range nodes {
				n.Options, n.Ingress = options, true
			}
			if err := devmesh.CheckPorts(cmd.Context(), nodes); err != nil {
				return err
			}
			if dir == "" {
				if dir, err = os.MkdirTemp("", "meridian-dev-"); err != nil {
					return err
				}
				defer func() { _ = os.RemoveAll(dir) }()
			}
			return devmesh.Run(cmd.Context(), nodes, delay, dir, logLevel, cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
	f := cmd.Flags()
	f.StringVar(&regions, "regions", "us-east,eu-west,ap-south", "comma-separated regions; us-east*2 starts two nodes there. An unknown name gets a made-up location")
	f.StringVar(&delays, "delay", "", "emulated one-way delays between regions: us-east:eu-west=40ms,…")
	f.StringVar(&dir, "dir", "", "directory that keeps the CA and the data; each start writes its configuration files anew (default: a temporary one, removed at the end)")
	f.StringVar(&logLevel, "log", "info", "log level of the nodes: debug, info, warn, error")
	f.IntVar(&basePort, "port", devmesh.BasePort, "HTTP port of the first node")
	f.StringSliceVar(&options.Hooks, "webhook", nil, "URL that gets the events of all rooms, such as http://127.0.0.1:3000/hooks")
	f.StringVar(&options.Database, "database", "", "URL of a PostgreSQL database for calls (default: replicated SQLite)")
	f.StringSliceVar(&options.PushHosts, "push-host", nil, "a further host of Web Push or UnifiedPush endpoints, such as http://127.0.0.1:2586")
	f.StringVar(&options.Issuer, "oidc", "", "URL of an OpenID Connect provider that has the public client \"meridian\"")
	f.BoolVar(&options.Locked, "locked", false, "status and the console require the admin token, as outside of dev; it is "+devmesh.Secret)
	return cmd
}
