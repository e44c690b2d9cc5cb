package bench

import (
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/bench/fairness"
	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/internal/userinput"
)

// fairnessNode is the hidden command that runs one end of the TCP connections.
const fairnessNode = "fairness-node"

func newFairnessCommand() *cobra.Command {
	cfg := fairness.DefaultConfig()
	var queue string
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "fairness",
		Short: "Measure how fairly the cascade's congestion control shares a bottleneck with TCP",
		Long: `Runs Meridian's link between two node processes and connections of the kernel's TCP, which send as fast as they can, through one
bottleneck with one queue between two network namespaces. Reports the share of each: TCP alone, media joining it, media alone, TCP joining
media, TCP alone again. Progress goes to stderr. Needs Linux, root, /dev/net/tun and the ip command. It takes about a minute and a half;
Ctrl-C stops it. The namespaces are removed in either case.

Results:
  share             of the goodput of both; least: in the worst five seconds
  queue             delay of media beyond the path's own. With a loss-based TCP it is TCP's queue
  audio lost        never arrived; late: later than a full queue and 60 ms
  link              mean estimate, and the share of time in which the link attributes the queue to another sender
  not fair enough   media or TCP has less than 0.4 of an even share, more than 1 % of audio is lost, or media alone has a queue of 60 ms at p99`,
		Example: `  meridian bench fairness
  meridian bench fairness --rtt 150ms --queue bdp --offered 40M --tcp bbr
  meridian bench fairness --flows 4 --json`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg.MediaNode, cfg.TCPNode = []string{cli.Executable(), "bench", trunkNode}, []string{cli.Executable(), "bench", fairnessNode}
			var err error
			if queue == "bdp" {
				cfg.Queue = cfg.RTT
			} else if cfg.Queue, err = userinput.ParseDuration(queue); err != nil {
				return cli.UsageError(`--queue: %q is neither a time like 100ms nor "bdp"`, queue)
			}
			if err := cfg.Validate(); err != nil {
				return cli.UsageError("%w\nsee 'meridian bench fairness --help'", err)
			}
			return benchFairness(cmd, cfg, asJSON)
		},
	}
	fl := cmd.Flags()
	cli.DurationVar(fl, &cfg.RTT, "rtt", cfg.RTT, "RTT of the path without queues")
	cli.ParsedVar(fl, &cfg.Rate, "rate", "20M", parseBitrate, "capacity of the bottleneck in bits per second of IP packets")
	fl.StringVar(&queue, "queue", "100ms", `maximum wait at the bottleneck: a duration, or "bdp" for one RTT`)
	cli.ParsedVar(fl, &cfg.Loss, "loss", "0", parseShare, `share of packets lost on the path independently of the bottleneck: "2%" or "0.02"`)
	cli.ParsedVar(fl, &cfg.Offered, "offered", "20M", parseBitrate, "RTP offered, bits per second")
	fl.StringVar(&cfg.Control, "tcp", cfg.Control, "congestion control of TCP: "+strings.Join(fairness.Controls, ", "))
	fl.IntVar(&cfg.Flows, "flows", cfg.Flows, "number of TCP connections")
	cli.DurationVar(fl, &cfg.Duration, "duration", cfg.Duration, "length of each of the two phases with both")
	fl.BoolVar(&cfg.Cold, "cold", false, "open the link after TCP has filled the queue, not before")
	fl.Uint64Var(&cfg.Seed, "seed", cfg.Seed, "seed of the traffic")
	fl.IntVar(&cfg.Nice, "nice", cfg.Nice, "scheduling priority of the measured processes, -20 (first) to 19")
	fl.BoolVar(&asJSON, "json", false, "print one JSON object, with values for every second")
	return cmd
}

func benchFairness(cmd *cobra.Command, cfg fairness.Config, asJSON bool) error {
	b, err := fairness.New(cfg)
	if err != nil {
		return err
	}
	res, err := b.Run(cmd.Context(), func(what string, left time.Duration) {
		_, _ = fmt.Fprintf(cmd.ErrOrStderr(), "[about %v left] %s\n", left.Round(time.Second), what)
	})
	if err != nil {
		return err
	}
	return cli.PrintAs(cmd.OutOrStdout(), asJSON, res, fairness.WriteTable)
}
