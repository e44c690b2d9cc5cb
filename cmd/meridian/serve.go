package main

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/admission"
	"github.com/meridian-sfu/meridian/internal/audit"
	"github.com/meridian-sfu/meridian/internal/gctuning"
	"github.com/meridian-sfu/meridian/internal/osprocess"
	"github.com/meridian-sfu/meridian/node"
)

func newServeCommand() *cobra.Command {
	var config string
	var tethered bool
	cmd := &cobra.Command{
		Use:        "serve FILE",
		SuggestFor: []string{"run", "start", "server", "up"},
		Short:      "Run a node of a mesh",
		Long: `Runs a node until it receives SIGINT or SIGTERM. Then it moves its clients to other nodes, for at most node.drain_deadline, and
leaves the mesh in an orderly way. docs/reference/configuration.md explains every key of the file, and deploy/meridian.yaml is an example.`,
		Example: "  meridian serve /etc/meridian/meridian.yaml",
		Args:    takes("config"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			file, cfg, err := readConfig(config)
			if err != nil {
				return err
			}
			log, err := newLogger(cmd.ErrOrStderr(), file.Log.Level, file.Log.Format)
			if err != nil {
				return usageError("%s: %w", config, err)
			}
			for _, warning := range strayVariables(os.Environ()) {
				log.Warn("environment variable ignored", "err", warning)
			}
			if err := os.MkdirAll(cfg.DataDir, 0o700); err != nil {
				return fmt.Errorf("data_dir: %w", err)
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
				return usageError("%s: %w", config, err)
			}
			if file.Audit.File != "" {
				signal.Ignore(syscall.SIGHUP) // sent by tools that rotate logs; the file is reopened without it
			}
			if err := admission.Obtain(ctx, cfg.Admission(), log); err != nil {
				return err
			}
			cfg.Media.Recording.ComposeCommand = composeCommand()
			reg := prometheus.NewRegistry()
			reg.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
			n, err := node.New(cfg, log, reg)
			if err != nil {
				return err
			}
			go gctuning.Run(ctx)
			context.AfterFunc(ctx, func() { signal.Reset(os.Interrupt) }) // a second Ctrl-C ends the program without waiting for the drain
			osprocess.TellManager(ctx, cfg.DrainDeadline, log)
			return n.Run(ctx)
		},
	}
	cmd.Flags().StringVarP(&config, "config", "c", "", "configuration file (required)")
	cmd.Flags().BoolVar(&tethered, "tethered", false, "stop when standard input ends (used by 'meridian dev')")
	_ = cmd.Flags().MarkHidden("tethered")
	_ = cmd.MarkFlagRequired("config")
	return cmd
}

// visibleWriter escapes names chosen by users, which could otherwise move the cursor of a terminal that shows the log. The text
// format quotes them already.
type visibleWriter struct{ io.Writer }

func (w visibleWriter) Write(line []byte) (int, error) {
	if _, err := w.Writer.Write(audit.Visible(line)); err != nil {
		return 0, err
	}
	return len(line), nil
}

// newLogger creates the log of a node. Level is debug, info (default), warn or error; format is text (default) or json.
func newLogger(w io.Writer, level, format string) (*slog.Logger, error) {
	var l slog.Level
	if level != "" {
		if err := l.UnmarshalText([]byte(level)); err != nil {
			return nil, fmt.Errorf("log.level: %q is none of debug, info, warn, error", level)
		}
	}
	opts := &slog.HandlerOptions{Level: l}
	switch strings.ToLower(format) {
	case "", "text":
		return slog.New(slog.NewTextHandler(w, opts)), nil
	case "json":
		return slog.New(slog.NewJSONHandler(visibleWriter{w}, opts)), nil
	default:
		return nil, fmt.Errorf("log.format: %q is neither text nor json", format)
	}
}
