package serve

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/cluster/pki"
	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/config"
	"github.com/meridian-sfu/meridian/internal/audit"
	"github.com/meridian-sfu/meridian/internal/gctuning"
	"github.com/meridian-sfu/meridian/internal/osprocess"
	"github.com/meridian-sfu/meridian/node"
)

func newServeCommand() *cobra.Command {
	var from config.Source
	var tethered bool
	cmd := &cobra.Command{
		Use:        "serve FILE",
		SuggestFor: []string{"run", "start", "server", "up"},
		Short:      "Run a node of a mesh",
		Long: `Runs a node until it receives SIGINT or SIGTERM. Then it moves its clients to other nodes, for at most node.drain_deadline, and
leaves the mesh gracefully. docs/reference/configuration.md explains every key of the file, and deploy/meridian.yaml is an example.
On SIGHUP the node reads the file again, as for 'meridian reload'.

The file may also be a livekit.yaml. The node then takes the place of that livekit-server as a mesh of its own, reads the same flags and
LIVEKIT_ variables, and says at its start what became of each setting. With those flags the word serve may be left out.`,
		Example: "  meridian serve /etc/meridian/meridian.yaml\n  meridian serve --config livekit.yaml --node-ip 203.0.113.10",
		Args:    cli.Takes("config"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			hangups := make(chan os.Signal, 1) // One that comes while the node starts waits here.
			signal.Notify(hangups, syscall.SIGHUP)
			defer signal.Stop(hangups)
			c, log, err := from.ReadToServe(cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			file, cfg, name := c.File, c.Node, from.Name()
			if c.Translation != nil {
				always, _ := config.NewLogger(cmd.ErrOrStderr(), "info", file.Log.Format) // the format is valid
				c.LogTranslation(always)
			}
			for _, warning := range config.StrayVariables(os.Environ()) {
				log.Warn("environment variable ignored", "err", warning)
			}
			if err := os.MkdirAll(cfg.DataDir, 0o700); err != nil {
				return fmt.Errorf("data_dir: cannot create %s: %w\na node stores some data: name a folder that this user can write in MERIDIAN_DATA_DIR", cfg.DataDir, err)
			}
			if err := file.CreateCA(&cfg.Mesh, log); err != nil {
				return config.Locate(err)
			}
			ctx, cancel := context.WithCancel(cmd.Context())
			defer cancel()
			if tethered {
				go func() {
					defer cancel()
					_, _ = io.Copy(io.Discard, cmd.InOrStdin())
				}()
			}
			if cfg.Audit, err = audit.Destination(file.Audit.File, cmd.ErrOrStderr()); err != nil {
				return cli.UsageError("%s: %w", name, config.Locate(err))
			}
			if err := obtainCertificate(ctx, cfg, log); err != nil {
				return config.Locate(err)
			}
			cfg.Media.Recording.ComposeCommand = []string{cli.Executable(), "compose", "--job", "-"}
			reg := prometheus.NewRegistry()
			reg.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
			n, err := node.New(cfg, log, reg)
			if err != nil {
				return config.Locate(err)
			}
			go reloadAt(ctx, hangups, n)
			go gctuning.Run(ctx)
			context.AfterFunc(ctx, func() { signal.Reset(os.Interrupt) }) // a second Ctrl-C ends the program without waiting for the drain
			osprocess.TellManager(ctx, cfg.DrainDeadline, log)
			return n.Run(ctx)
		},
	}
	from.AddFlags(cmd, "configuration file: a meridian.yaml or a livekit.yaml")
	cmd.Flags().BoolVar(&tethered, "tethered", false, "stop when standard input ends (used by 'meridian dev')")
	_ = cmd.Flags().MarkHidden("tethered")
	return cmd
}

func reloadAt(ctx context.Context, signals <-chan os.Signal, n *node.Node) {
	for {
		select {
		case <-signals:
			_, _ = n.Reload() // It logs its result.
		case <-ctx.Done():
			return
		}
	}
}

// obtainCertificate is pki.Obtain, but neither spends a token nor replaces another node's certificate in a folder that this node cannot use.
func obtainCertificate(ctx context.Context, cfg node.Config, log *slog.Logger) error {
	enrollment := cfg.PKI()
	if errors.Is(enrollment.Usable(), pki.ErrOtherNode) {
		if _, err := config.CheckData(cfg); err != nil {
			return fmt.Errorf("data_dir: %w", err)
		}
	}
	err := pki.Obtain(ctx, enrollment, log)
	if err != nil && cfg.Shared != nil {
		err = fmt.Errorf("%w\nor move this node's configuration and data away, and join anew with a line from 'meridian invite'", err)
	}
	return err
}
