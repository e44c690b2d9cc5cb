package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/bench/trunk"
	"github.com/meridian-sfu/meridian/cmd/internal/cli"
)

// trunkFlags is the command line of 'meridian bench trunk'.
type trunkFlags struct {
	trunk.Config
	cell        trunk.Cell
	json, quick bool
	out         string
	only        []string
}

func newTrunkCommand() *cobra.Command {
	f := trunkFlags{Config: trunk.DefaultConfig()}
	cmd := &cobra.Command{
		Use:   "trunk",
		Short: "Measure a cascade link between two nodes over an emulated WAN link",
		Long: `Sends mixed audio and simulcast video between two processes on this machine over an emulated WAN link: over Meridian's own
link, over a plain QUIC connection with datagrams and over plain UDP. Reports what arrived in time, how late it was and what it cost.
With --rtt, --loss, --burst, --jitter, --bottleneck or --rate it measures that single cell. Without them it measures the whole matrix of
6 losses × 4 RTTs × 3 rates, and the rates of small calls, in about 20 minutes on two cores, or 11 with --quick. Cells run
in parallel as long as half of the machine stays idle. Cells disturbed by the machine (it stalled, or ran late) are repeated alone, at
most twice, by the same rule for all. Progress goes to stderr; Ctrl-C keeps the results so far.

cpu_us_per_packet is the contestant's own CPU time in both nodes per received packet: the measured time (…_gross) minus that of the
harness (baseline.harness_us_per_packet: scheduling, building and counting packets, measured without a link). The path runs in a separate
process and is not included.

The QUIC connection has a queue of 64 datagrams, and UDP has no FEC or retransmission. Encoders do not adapt, so packets that Meridian withholds count as lost.

Results (column, JSON field):
  lost, +60 ms (residual_loss)            not received within the one-way delay + 60 ms: lost, late or never sent
  lost, +RTT+60 ms (residual_loss_late)   the same with another RTT; never_arrived: at any time
  latency                                 from the sender's write to the receiver's sink, in steps of 0.5 ms; the path's + 1 ms means none was added
  overhead                                UDP payload beyond the RTP bytes: 20 a datagram, 6 to 10 a packet, FEC and RTX (repair_overhead), probes, reports
  CPU (cpu_us_per_packet)                 mostly wake-ups at low rates: compare at 60 Mbit/s, with --bare
  disturbed                               the machine was late or dropped datagrams in all three attempts: delays and losses are not reliable
  impossible (run.doubts)                 a measuring error

A bottleneck (--bottleneck 10M --warmup 3s) makes a link withhold layers: see withheld, delay_p99_ms, wire_overflow and link. With
--bottleneck-from and --bottleneck-to, step_down_ms and recovery_ms are the times until the traffic fits, and until all layers arrive again
(null: never).`,
		Example: `  meridian bench trunk --rtt 150ms --loss 2% --rate 20M --duration 20s
  meridian bench trunk --rtt 150ms --loss 5% --burst 4 --rate 20M --json
  meridian bench trunk --out bench/results`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cells, err := f.cells(cmd.Flags().Changed)
			if err != nil {
				return err
			}
			f.Command = []string{cli.Executable(), "bench", trunkNode}
			if len(f.only) > 0 {
				f.Contestants = f.only
			}
			for i, name := range f.only {
				if slices.Contains(f.only[:i], name) {
					return cli.UsageError("--only: %s is given twice", name)
				}
			}
			if err := f.Validate(); err != nil {
				return cli.UsageError("%w", err)
			}
			b, err := trunk.New(f.Config)
			if err != nil {
				return err
			}
			return runBench(cmd, b, cells, &f)
		},
	}
	fl := cmd.Flags()
	cli.DurationVar(fl, &f.cell.RTT, "rtt", 150*time.Millisecond, "RTT of the path")
	cli.ParsedVar(fl, &f.cell.Loss, "loss", "0", parseShare, `share of packets lost in each direction: "2%" or "0.02"`)
	fl.Float64Var(&f.cell.Burst, "burst", 0, "mean number of consecutive lost packets; 0 or 1: independent losses")
	cli.DurationVar(fl, &f.cell.Jitter, "jitter", 0, "maximum random addition to the delay of each packet")
	cli.ParsedVar(fl, &f.cell.Bottleneck, "bottleneck", "0", parseBitrate, `capacity of the path in bits per second: "10M"; 0: unlimited`)
	cli.DurationVar(fl, &f.cell.BottleneckFrom, "bottleneck-from", 0, "start of the bottleneck within the measured time")
	cli.DurationVar(fl, &f.cell.BottleneckTo, "bottleneck-to", 0, "end of the bottleneck within the measured time; without both flags it is permanent")
	cli.DurationVar(fl, &f.cell.BottleneckQueue, "bottleneck-queue", 0, "maximum wait before the bottleneck drops packets (default 100ms)")
	cli.ParsedVar(fl, &f.cell.Rate, "rate", "20M", parseBitrate, `RTP offered, bits per second: "20M", "500k"`)
	cli.DurationVar(fl, &f.cell.Duration, "duration", 10*time.Second, "measured time per contestant and cell; in the matrix 4s, and three times as long up to 2 Mbit/s")
	fl.BoolVar(&f.quick, "quick", false, "the matrix with 1s of measured time")
	cli.DurationVar(fl, &f.Warmup, "warmup", time.Second, "traffic before the measured time")
	fl.Uint64Var(&f.Seed, "seed", 1, "seed of the traffic and the losses")
	fl.IntVar(&f.Nice, "nice", 0, "scheduling priority of the measured processes on a busy machine, -20 first; below 0 needs root")
	fl.BoolVar(&f.Bare, "bare", false, "no emulated path: the cost of a packet on a real socket; one cell")
	fl.StringSliceVar(&f.only, "only", nil, "only these contestants: "+strings.Join(trunk.Contestants, ", "))
	fl.BoolVar(&f.json, "json", false, "print JSON: one object for a cell, an array for the matrix")
	fl.StringVar(&f.out, "out", "", "directory for results.json, table.md and trunk.svg")
	return cmd
}

// cells returns the cells to measure: a single one if any of its conditions is given, otherwise the matrix.
func (f *trunkFlags) cells(changed func(string) bool) ([]trunk.Cell, error) {
	one := false
	for _, name := range []string{"rtt", "loss", "burst", "jitter", "bottleneck", "bottleneck-from", "bottleneck-to", "bottleneck-queue", "rate"} {
		one = one || changed(name)
	}
	if f.Bare {
		if changed("rtt") && f.cell.RTT != 0 || changed("loss") || changed("jitter") || changed("bottleneck") {
			return nil, cli.UsageError("--bare has no path: remove --rtt, --loss, --jitter and --bottleneck")
		}
		f.cell.RTT, one = 0, true
	}
	switch {
	case f.quick && one:
		return nil, cli.UsageError("--quick applies to the matrix: use --duration for a single cell")
	case f.quick && changed("duration"):
		return nil, cli.UsageError("--quick sets 1s of measured time: remove --duration or --quick")
	}
	if !one {
		d := f.cell.Duration
		switch {
		case changed("duration"):
		case f.quick:
			d = quickDuration
		default:
			d = matrixDuration
		}
		cells := trunk.Matrix(d)
		return cells, asUsage(cells[0].Validate())
	}
	c := f.cell
	if c.Bottleneck == 0 && changed("bottleneck-queue") {
		return nil, cli.UsageError("--bottleneck-queue needs --bottleneck")
	}
	if c.BottleneckFrom > 0 && c.BottleneckTo == 0 {
		c.BottleneckTo = c.Duration
	}
	return []trunk.Cell{c}, asUsage(c.Validate())
}

func runBench(cmd *cobra.Command, b *trunk.Bench, cells []trunk.Cell, f *trunkFlags) error {
	if f.out != "" { // fail before an hour of work instead of after it
		if err := os.MkdirAll(f.out, 0o755); err != nil {
			return fmt.Errorf("--out: %w", err)
		}
	}
	byCell := make([]*trunk.Result, len(cells))
	end := time.Now().Add(b.TakesAll(cells)) // an estimate
	finished := 0
	progress := func(what string, _ time.Duration) {
		_, _ = fmt.Fprintf(cmd.ErrOrStderr(), "[%d of %d done, about %v left] %s\n", finished, len(cells), max(0, time.Until(end)).Round(time.Second), what)
	}
	err := b.RunAll(cmd.Context(), cells, progress, func(i int, r trunk.Result) {
		if byCell[i] == nil {
			finished++
		}
		byCell[i] = &r
		var rest []trunk.Cell
		for i, c := range cells {
			if byCell[i] == nil {
				rest = append(rest, c)
			}
		}
		end = time.Now().Add(b.TakesAll(rest))
	})
	var results []trunk.Result
	for _, r := range byCell {
		if r != nil {
			results = append(results, *r)
		}
	}
	if errors.Is(err, context.Canceled) {
		_, _ = fmt.Fprintf(cmd.ErrOrStderr(), "stopped after %d of %d cells\n", len(results), len(cells))
	}
	if len(results) == 0 {
		return err
	}
	return errors.Join(err, printBench(cmd.OutOrStdout(), results, f.json, len(cells) == 1), saveBench(f.out, results), failures(results))
}

func printBench(w io.Writer, results []trunk.Result, asJSON, single bool) error {
	if asJSON && single {
		return cli.PrintJSON(w, results[0])
	}
	return cli.PrintAs(w, asJSON, results, trunk.WriteTable)
}

// saveBench writes the three result files into dir, replacing those of an earlier run.
func saveBench(dir string, results []trunk.Result) error {
	if dir == "" {
		return nil
	}
	return errors.Join(
		cli.SaveJSON(filepath.Join(dir, "results.json"), results),
		cli.SaveResult(filepath.Join(dir, "table.md"), results, trunk.WriteTable),
		cli.SaveResult(filepath.Join(dir, "trunk.svg"), results, trunk.WriteFigure),
	)
}

// failures returns an error for the contestants that failed, so that the command fails after printing the results.
func failures(results []trunk.Result) error {
	var errs []error
	for _, r := range results {
		for _, name := range trunk.Contestants {
			if o := r.Outcomes[name]; o != nil && o.Error != "" {
				errs = append(errs, fmt.Errorf("%v: %s failed: %s", r.Cell, name, o.Error))
			}
		}
	}
	return errors.Join(errs...)
}
