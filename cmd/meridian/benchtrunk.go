package main

import (
	"context"
	"encoding/json"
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
)

// trunkFlags holds the flags as entered.
type trunkFlags struct {
	rtt, jitter, duration, warmup time.Duration
	from, to, queue               time.Duration
	loss, rate, bottleneck        string
	burst                         float64
	seed                          uint64
	nice                          int
	json, bare, quick             bool
	out                           string
	only                          []string
}

func newBenchTrunkCommand() *cobra.Command {
	var f trunkFlags
	cmd := &cobra.Command{
		Use:   "trunk",
		Short: "Measure a link between two nodes over an emulated long path",
		Long: `Sends mixed audio and simulcast video between two processes on this machine over an emulated long path: over Meridian's own
link, over a plain QUIC connection with datagrams and over plain UDP. Reports what arrived in time, how late it was and what it cost.
With --rtt, --loss, --burst, --jitter, --bottleneck or --rate it measures that single cell. Without them it measures the whole matrix of
6 losses × 4 round trips × 3 rates, and the rates of small calls, in about 20 minutes on two processors, or 11 with --quick. Cells run
in parallel as long as half of the machine stays idle. Cells disturbed by the machine (it stalled, or ran late) are repeated alone, at
most twice, by the same rule for all. Progress goes to stderr; Ctrl-C keeps the results so far.

cpu_us_per_packet is the contestant's own processor time in both nodes per received packet: the measured time (…_gross) minus that of the
harness (baseline.harness_us_per_packet: scheduling, building and counting packets, measured without a link). The path runs in a separate
process and is not included.

The QUIC connection has a queue of 64 datagrams, and UDP no repair. Encoders do not adapt, so packets that Meridian withholds count as lost.

Results (column, JSON field):
  lost, +60 ms (residual_loss)            not received within the one-way delay + 60 ms: lost, late or never sent
  lost, +RTT+60 ms (residual_loss_late)   the same with another round trip; never_arrived: at any time
  delay                                   from the sender's write to the receiver's sink, in steps of 0.5 ms; the path's + 1 ms means none was added
  overhead                                UDP payload beyond the RTP bytes: 20 a datagram, 6 to 10 a packet, repair (repair_overhead), probes, reports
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
			self, err := os.Executable()
			if err != nil {
				return err
			}
			cfg := trunk.DefaultConfig()
			cfg.Command = []string{self, "bench", trunkNode}
			cfg.Seed, cfg.Warmup, cfg.Nice, cfg.Bare = f.seed, f.warmup, f.nice, f.bare
			if len(f.only) > 0 {
				cfg.Contestants = f.only
			}
			for i, name := range f.only {
				if slices.Contains(f.only[:i], name) {
					return usageError("--only: %s is given twice", name)
				}
			}
			if err := cfg.Validate(); err != nil {
				return usageError("%w", err)
			}
			b, err := trunk.New(cfg)
			if err != nil {
				return err
			}
			return runBench(cmd, b, cells, &f)
		},
	}
	fl := cmd.Flags()
	durationVar(fl, &f.rtt, "rtt", 150*time.Millisecond, "round-trip time of the path")
	fl.StringVar(&f.loss, "loss", "0", `share of packets lost in each direction: "2%" or "0.02"`)
	fl.Float64Var(&f.burst, "burst", 0, "mean number of consecutive lost packets; 0 or 1: independent losses")
	durationVar(fl, &f.jitter, "jitter", 0, "maximum random addition to the delay of each packet")
	fl.StringVar(&f.bottleneck, "bottleneck", "0", `capacity of the path in bits per second: "10M"; 0: unlimited`)
	durationVar(fl, &f.from, "bottleneck-from", 0, "start of the bottleneck within the measured time")
	durationVar(fl, &f.to, "bottleneck-to", 0, "end of the bottleneck within the measured time; without both flags it is permanent")
	durationVar(fl, &f.queue, "bottleneck-queue", 0, "maximum wait before the bottleneck drops packets (default 100ms)")
	fl.StringVar(&f.rate, "rate", "20M", `RTP offered, bits per second: "20M", "500k"`)
	durationVar(fl, &f.duration, "duration", 10*time.Second, "measured time per contestant and cell; in the matrix 4s, and three times as long up to 2 Mbit/s")
	fl.BoolVar(&f.quick, "quick", false, "the matrix with 1s of measured time")
	durationVar(fl, &f.warmup, "warmup", time.Second, "traffic before the measured time")
	fl.Uint64Var(&f.seed, "seed", 1, "seed of the traffic and the losses")
	fl.IntVar(&f.nice, "nice", 0, "scheduling priority of the measured processes on a busy machine, -20 first; below 0 needs root")
	fl.BoolVar(&f.bare, "bare", false, "no emulated path: the cost of a packet on a real socket; one cell")
	fl.StringSliceVar(&f.only, "only", nil, "only these contestants: "+strings.Join(trunk.Contestants, ", "))
	fl.BoolVar(&f.json, "json", false, "print JSON: one object for a cell, an array for the matrix")
	fl.StringVar(&f.out, "out", "", "folder for results.json, table.md and trunk.svg")
	return cmd
}

// cells returns the cells to measure: a single one if any of its conditions is given, otherwise the matrix.
func (f *trunkFlags) cells(changed func(string) bool) ([]trunk.Cell, error) {
	one := false
	for _, name := range []string{"rtt", "loss", "burst", "jitter", "bottleneck", "bottleneck-from", "bottleneck-to", "bottleneck-queue", "rate"} {
		one = one || changed(name)
	}
	if f.bare {
		if changed("rtt") && f.rtt != 0 || changed("loss") || changed("jitter") || changed("bottleneck") {
			return nil, usageError("--bare has no path: remove --rtt, --loss, --jitter and --bottleneck")
		}
		f.rtt, one = 0, true
	}
	switch {
	case f.quick && one:
		return nil, usageError("--quick applies to the matrix: use --duration for a single cell")
	case f.quick && changed("duration"):
		return nil, usageError("--quick sets 1s of measured time: remove --duration or --quick")
	}
	if !one {
		d := f.duration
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
	loss, err := parseShare(f.loss)
	if err != nil {
		return nil, usageError("--loss: %w", err)
	}
	rate, err := parseBitrate(f.rate)
	if err != nil {
		return nil, usageError("--rate: %w", err)
	}
	bottleneck, err := parseBitrate(f.bottleneck)
	if err != nil {
		return nil, usageError("--bottleneck: %w", err)
	}
	if bottleneck == 0 && changed("bottleneck-queue") {
		return nil, usageError("--bottleneck-queue needs --bottleneck")
	}
	c := trunk.Cell{
		RTT: f.rtt, Loss: loss, Burst: f.burst, Jitter: f.jitter, Bottleneck: bottleneck, Rate: rate, Duration: f.duration,
		BottleneckFrom: f.from, BottleneckTo: f.to, BottleneckQueue: f.queue,
	}
	if f.from > 0 && f.to == 0 {
		c.BottleneckTo = f.duration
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
	left := newTimeLeft(b, cells)
	finished := 0
	progress := func(what string, _ time.Duration) {
		_, _ = fmt.Fprintf(cmd.ErrOrStderr(), "[%d of %d done, about %v left] %s\n", finished, len(cells), left.now(), what)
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
		left.done(b, rest)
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

// timeLeft estimates the remaining time.
type timeLeft struct {
	since time.Time
	rest  time.Duration
}

func newTimeLeft(b *trunk.Bench, cells []trunk.Cell) *timeLeft {
	t := new(timeLeft)
	t.done(b, cells)
	return t
}

func (t *timeLeft) done(b *trunk.Bench, rest []trunk.Cell) {
	t.since, t.rest = time.Now(), b.TakesAll(rest)
}

func (t *timeLeft) now() time.Duration {
	return max(0, t.rest-time.Since(t.since)).Round(time.Second)
}

func printBench(w io.Writer, results []trunk.Result, asJSON, single bool) error {
	if !asJSON {
		return trunk.WriteTable(w, results)
	}
	enc := json.NewEncoder(w)
	enc.SetIndent("", "  ")
	if single {
		return enc.Encode(results[0])
	}
	return enc.Encode(results)
}

// saveBench writes the three result files into dir, replacing those of an earlier run.
func saveBench(dir string, results []trunk.Result) error {
	if dir == "" {
		return nil
	}
	for name, write := range map[string]func(io.Writer) error{
		"results.json": func(w io.Writer) error { return printBench(w, results, true, false) },
		"table.md":     func(w io.Writer) error { return trunk.WriteTable(w, results) },
		"trunk.svg":    func(w io.Writer) error { return trunk.WriteFigure(w, results) },
	} {
		file, err := os.Create(filepath.Join(dir, name))
		if err != nil {
			return err
		}
		if err := errors.Join(write(file), file.Close()); err != nil {
			return fmt.Errorf("%s: %w", file.Name(), err)
		}
	}
	return nil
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
