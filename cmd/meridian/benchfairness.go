package main

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/bench/fairness"
	"github.com/meridian-sfu/meridian/internal/userinput"
)

// fairnessNode is the hidden command that runs one end of the TCP connections.
const fairnessNode = "fairness-node"

// fairnessFlags holds the flags that have another form in the configuration.
type fairnessFlags struct {
	rate, offered, loss, queue string
	json                       bool
}

func newBenchFairnessCommand() *cobra.Command {
	cfg := fairness.DefaultConfig()
	var f fairnessFlags
	cmd := &cobra.Command{
		Use:   "fairness",
		Short: "Measure how Meridian's link and real TCP share a bottleneck",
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
			self, err := os.Executable()
			if err != nil {
				return err
			}
			cfg.MediaNode, cfg.TCPNode = []string{self, "bench", trunkNode}, []string{self, "bench", fairnessNode}
			if err := f.parse(&cfg); err != nil {
				return err
			}
			if err := cfg.Validate(); err != nil {
				return usageError("%w\nsee 'meridian bench fairness --help'", err)
			}
			return benchFairness(cmd, cfg, f.json)
		},
	}
	fl := cmd.Flags()
	durationVar(fl, &cfg.RTT, "rtt", cfg.RTT, "round-trip time of the path without queues")
	fl.StringVar(&f.rate, "rate", "20M", "capacity of the bottleneck in bits per second of IP packets")
	fl.StringVar(&f.queue, "queue", "100ms", `maximum wait at the bottleneck: a duration, or "bdp" for one round-trip time`)
	fl.StringVar(&f.loss, "loss", "0", `share of packets lost on the path independently of the bottleneck: "2%" or "0.02"`)
	fl.StringVar(&f.offered, "offered", "20M", "RTP offered, bits per second")
	fl.StringVar(&cfg.Control, "tcp", cfg.Control, "congestion control of TCP: "+strings.Join(fairness.Controls, ", "))
	fl.IntVar(&cfg.Flows, "flows", cfg.Flows, "number of TCP connections")
	durationVar(fl, &cfg.Duration, "duration", cfg.Duration, "length of each of the two phases with both")
	fl.BoolVar(&cfg.Cold, "cold", false, "open the link after TCP has filled the queue, not before")
	fl.Uint64Var(&cfg.Seed, "seed", cfg.Seed, "seed of the traffic")
	fl.IntVar(&cfg.Nice, "nice", cfg.Nice, "scheduling priority of the measured processes, -20 (first) to 19")
	fl.BoolVar(&f.json, "json", false, "print one JSON object, with values for every second")
	return cmd
}

func (f *fairnessFlags) parse(cfg *fairness.Config) (err error) {
	if cfg.Rate, err = parseBitrate(f.rate); err != nil {
		return usageError("--rate: %w", err)
	}
	if cfg.Offered, err = parseBitrate(f.offered); err != nil {
		return usageError("--offered: %w", err)
	}
	if cfg.Loss, err = parseShare(f.loss); err != nil {
		return usageError("--loss: %w", err)
	}
	if f.queue == "bdp" {
		cfg.Queue = cfg.RTT
		return nil
	}
	if cfg.Queue, err = userinput.ParseDuration(f.queue); err != nil {
		return usageError(`--queue: %q is neither a time like 100ms nor "bdp"`, f.queue)
	}
	return nil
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
	if !asJSON {
		return fairness.WriteTable(cmd.OutOrStdout(), res)
	}
	enc := json.NewEncoder(cmd.OutOrStdout())
	enc.SetIndent("", "  ")
	return enc.Encode(res)
}
