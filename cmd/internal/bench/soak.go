package bench

import (
	"errors"
	"fmt"
	"log/slog"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/bench/soak"
	"github.com/meridian-sfu/meridian/cmd/internal/cli"
)

func newSoakCommand() *cobra.Command {
	cfg := soak.DefaultConfig()
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "soak",
		Short: "Check whether three nodes leak memory under loss and churn",
		Long: `Runs three nodes in this process over real sockets with emulated paths. Subscribers, tracks and bad paths come and go. It regularly
prints memory, goroutines, file descriptors, lanes and flows, and fails if any of these is higher in the last third of the samples than in
the first. Ctrl-C ends it early, without a result.`,
		Example: `  meridian bench soak
  meridian bench soak --duration 2m --rate 8M --loss 5%`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			s, err := soak.New(cfg, slog.New(slog.DiscardHandler))
			if err != nil {
				return cli.UsageError("%w\nsee 'meridian bench soak --help'", err)
			}
			return benchSoak(cmd, s, asJSON)
		},
	}
	fl := cmd.Flags()
	cli.DurationVar(fl, &cfg.Duration, "duration", cfg.Duration, "total duration")
	cli.DurationVar(fl, &cfg.Every, "every", cfg.Every, "interval between samples; 0: a fortieth of the duration")
	cli.DurationVar(fl, &cfg.Churn, "churn", cfg.Churn, "interval between changes")
	cli.DurationVar(fl, &cfg.RTT, "rtt", cfg.RTT, "RTT of every path")
	cli.ParsedVar(fl, &cfg.Loss, "loss", "3%", parseShare, `maximum share of packets lost in each direction: "3%" or "0.03"`)
	cli.ParsedVar(fl, &cfg.Rate, "rate", "2M", parseBitrate, `RTP published by each of the three, bits per second: "2M", "500k"`)
	fl.Uint64Var(&cfg.Seed, "seed", cfg.Seed, "seed of the losses and the churn")
	fl.BoolVar(&asJSON, "json", false, "print JSON: one object with all samples")
	return cmd
}

func benchSoak(cmd *cobra.Command, s *soak.Soak, asJSON bool) error {
	out := cmd.OutOrStdout()
	res, err := s.Run(cmd.Context(), func(now soak.Sample) {
		line := out
		if asJSON {
			line = cmd.ErrOrStderr()
		}
		_, _ = fmt.Fprintln(line, now)
	})
	if !asJSON {
		return err
	}
	return errors.Join(err, cli.PrintJSON(out, res))
}
