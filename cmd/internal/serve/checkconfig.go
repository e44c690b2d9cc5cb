package serve

import (
	"errors"
	"os"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/config"
	"github.com/meridian-sfu/meridian/cmd/internal/config/livekitconfig"
)

func newCheckConfigCommand() *cobra.Command {
	var from config.Source
	cmd := &cobra.Command{
		Use:        "check-config FILE",
		SuggestFor: []string{"validate", "verify", "lint", "config"},
		Short:      "Report everything that is wrong with a node's configuration",
		Long: `Reads the configuration like 'meridian serve', including the environment and the files it refers to, and reports all problems at once.
Problems that would prevent the node from starting are errors; others, such as a certificate that clients will reject, are warnings.
If the node is not running, its ports are opened for a moment. No other machine is contacted: use 'meridian doctor' for that.
Run it as the same user as the node. Exit code 0: the node can start; 2: it cannot.`,
		Example: "  meridian check-config /etc/meridian/meridian.yaml",
		Args:    cli.Takes("config"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := from.Read()
			f, cfg, name := c.File, c.Node, from.Name()
			for _, line := range c.DescribeTranslation(livekitconfig.Taken) {
				cmd.Println(line)
			}
			var report config.Findings
			if err == nil || cfg.DataDir != "" { // check the files even if there are invalid keys
				report = config.CheckFiles(&f, &cfg)
			}
			if err == nil {
				report.CheckStart(cmd.Context(), cfg)
			}
			if _, logErr := config.NewLogger(cmd.ErrOrStderr(), f.Log.Level, f.Log.Format); logErr != nil {
				report.Errs = append(report.Errs, logErr)
			}
			for _, w := range append(config.StrayVariables(os.Environ()), report.Warnings...) {
				cmd.Printf("warning: %s\n", w)
			}
			switch {
			case err != nil && len(report.Errs) > 0:
				return cli.UsageError("%w\n%w", err, errors.Join(report.Errs...))
			case err != nil:
				return err
			case len(report.Errs) > 0:
				return cli.UsageError("%s:\n%w", name, errors.Join(report.Errs...))
			}
			cmd.Printf("%s is valid: node %s in %s\n", name, cfg.ID, cfg.Region)
			return nil
		},
	}
	from.AddFlags(cmd, "configuration file: a meridian.yaml or a livekit.yaml")
	return cmd
}
