package bench

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/bench/chaos"
	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/devmesh"
)

func newVerdictsCommand() *cobra.Command {
	cfg := chaos.DefaultVerdictConfig()
	var web, out string
	var scenes strings.Builder
	for _, s := range chaos.Scenes() {
		fmt.Fprintf(&scenes, "  %-10s %s\n", s.Name, s.Text)
	}
	cmd := &cobra.Command{
		Use:   "verdicts [SCENE...]",
		Short: "Inject faults under a call in browsers, and check that the diagnoses name them",
		Long: `Starts three nodes in two regions, in network namespaces. Each has one caller with the plain SDK in Chromium. Without arguments their call has all scenes:

` + scenes.String() + `
Then it asks a node for the diagnoses. Ends with an error unless each fault has one that names its cause, its person, node or regions, and its beginning and
end within ` + chaos.Tolerance.String() + `, and there is no other. A fault takes about 45 s. Needs an idle machine with Linux, root, /dev/net/tun, ip, nft, Node, Chromium
and the packages of web/ ('make verdicts' installs them).`,
		Example: `  meridian bench verdicts
  meridian bench verdicts --clean 30s
  meridian bench verdicts upload kill --out verdicts.json`,
		Args: cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			cfg.Scenes, cfg.Key, cfg.Secret = args, devmesh.Key, devmesh.Secret
			cfg.Browser, cfg.Setup = browserCommand(web, "caller.mjs"), chaosMesh{regions: 2, keeper: true}.write
			if err := cfg.Validate(); err != nil {
				return cli.UsageError("%w\nsee 'meridian bench verdicts --help'", err)
			}
			if err := errors.Join(needBrowsers(web), os.MkdirAll(filepath.Dir(out), 0o750), os.MkdirAll(filepath.Clean(cfg.Logs), 0o750)); err != nil {
				return err
			}
			report, err := chaos.RunVerdicts(cmd.Context(), cfg, func(step string) { cmd.PrintErrln(time.Now().Format(time.TimeOnly), step) })
			if len(report.Timelines) == 0 {
				return err
			}
			return errors.Join(err, cli.SaveJSON(out, report), report.WriteTable(cmd.OutOrStdout()), report.Err())
		},
	}
	fl := cmd.Flags()
	fl.DurationVar(&cfg.Clean, "clean", cfg.Clean, "length of the scene 'clean'")
	fl.DurationVar(&cfg.Hold, "hold", cfg.Hold, "length of the faults that do not end by themselves")
	fl.DurationVar(&cfg.RTT, "rtt", cfg.RTT, "RTT between the regions")
	fl.IntVar(&cfg.Lines, "lines", cfg.Lines, "height of the camera video: 180, 360, 540 or 720")
	fl.IntVar(&cfg.Nice, "nice", 0, "scheduling priority of all processes, -20 (first) to 19")
	addWebFlag(fl, &web)
	fl.StringVar(&cfg.Logs, "logs", "", "directory for the logs of nodes and browsers")
	fl.StringVar(&out, "out", "", "file for the scenes, diagnoses and timelines as JSON")
	return cmd
}
