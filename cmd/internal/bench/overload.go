package bench

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os/exec"
	"runtime/debug"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/bench/rings"
	"github.com/meridian-sfu/meridian/cmd/internal/bench/surge"
	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/devmesh"
	"github.com/meridian-sfu/meridian/internal/apiclient"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/node/api"
)

// overloadLoads has for each load the rate at which the search begins, the size of its burst, and its bound on latency.
var overloadLoads = map[string]struct {
	first  float64
	burst  int
	within time.Duration
}{"joins": {200, 4000, 0}, "rings": {500, 3000, 2 * time.Second}}

type overloadFlags struct {
	loads, shapes           []string
	capacity, factor        float64
	step, duration          time.Duration
	regions, baseline       string
	port, devices, roomSize int
	json                    bool
}

func newOverloadCommand() *cobra.Command {
	var f overloadFlags
	cmd := &cobra.Command{
		Use:   "overload",
		Short: "Measure load shedding in a mesh that gets more joins or rings than it can carry",
		Long: `Starts meshes on this machine ('meridian dev', with the default limits). On the first it searches for the capacity: the highest rate
of which 99 % complete, within 300 ms at p95. The second gets three times that rate, and the third a burst of 4000 joins or 3000 rings.
A client that joins only signals, and leaves after two seconds. A device that rings declines. Nobody repeats a refused request.

It fails if goodput falls under 80 % of the capacity, a request gets anything but success or 429 or 503 with Retry-After, an accepted ring
takes more than 2 s, a connected client is dropped or cannot decline, or Raft's term rises. --baseline is measured, but not judged.

Nodes and clients share this machine's cores. 'ulimit -n' should allow 20000 files. Progress goes to stderr.`,
		Example: `  meridian bench overload --baseline ./meridian-old
  meridian bench overload --load rings --shape steady --capacity 1200
  meridian bench overload --load joins --shape burst --room-size 4000`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}
	fl := cmd.Flags()
	fl.StringSliceVar(&f.loads, "load", []string{"joins", "rings"}, "what is offered: joins, rings")
	fl.StringSliceVar(&f.shapes, "shape", []string{"steady", "burst"}, "how it is offered: steady, burst")
	fl.Float64Var(&f.capacity, "capacity", 0, "requests per second that the mesh carries (default: search for it)")
	fl.Float64Var(&f.factor, "factor", 3, "multiple of the capacity that is offered")
	cli.DurationVar(fl, &f.step, "step", 4*time.Second, "how long the search tries each rate")
	cli.DurationVar(fl, &f.duration, "duration", 15*time.Second, "how long the steady overload lasts")
	fl.IntVar(&f.devices, "devices", 2000, "connected devices that ring each other")
	fl.IntVar(&f.roomSize, "room-size", 10, "joins that go to one room")
	fl.StringVar(&f.regions, "regions", "us-east,eu-west,ap-south", "regions of the mesh, as for 'meridian dev'")
	fl.StringVar(&f.baseline, "baseline", "", "binary of another release to compare with")
	fl.IntVar(&f.port, "port", devmesh.BasePort+1000, "HTTP port of the first node")
	fl.BoolVar(&f.json, "json", false, "print JSON instead of a table")
	return cmd
}

func (f *overloadFlags) check() error {
	if _, err := devmesh.ParseRegions(f.regions, f.port); err != nil {
		return fmt.Errorf("--regions: %w", err)
	}
	if _, err := exec.LookPath(f.baseline); f.baseline != "" && err != nil {
		return fmt.Errorf("--baseline must name a binary: %w", err)
	}
	within := func(v, least, most float64) bool { return v >= least && v <= most } // not NaN
	switch {
	case len(f.loads) == 0 || slices.ContainsFunc(f.loads, func(l string) bool { return overloadLoads[l].burst == 0 }):
		return errors.New("--load must be joins, rings or both")
	case len(f.shapes) == 0 || slices.ContainsFunc(f.shapes, func(s string) bool { return s != "steady" && s != "burst" }):
		return errors.New("--shape must be steady, burst or both")
	case !within(f.capacity, 0, 100_000) || !within(f.factor, 1, 100):
		return errors.New("--capacity must be 0 to 100000, and --factor 1 to 100")
	case f.step < time.Second || f.duration < time.Second:
		return errors.New("--step and --duration must be at least 1s")
	case f.devices < 2 || f.roomSize < 1:
		return errors.New("--devices must be at least 2, and --room-size at least 1")
	}
	return nil
}

func (f *overloadFlags) run(cmd *cobra.Command) error {
	if err := f.check(); err != nil {
		return cli.UsageError("%w\nsee 'meridian bench overload --help'", err)
	}
	defer debug.SetGCPercent(debug.SetGCPercent(800)) // The clients' garbage collection would count as the mesh's latency.
	var all []surge.Trial
	var problems []error
	for _, load := range f.loads {
		own := overloadRun{overloadFlags: f, cmd: cmd, load: load, name: "meridian", program: cli.Executable()}
		baseline := overloadRun{overloadFlags: f, cmd: cmd, load: load, name: "baseline", program: f.baseline}
		if problems = append(problems, own.measure()); f.baseline != "" {
			problems = append(problems, baseline.measure())
		}
		for _, t := range own.trials {
			problems = append(problems, t.Problems(overloadLoads[load].within)...)
		}
		all = slices.Concat(all, own.trials, baseline.trials)
	}
	if f.json {
		return errors.Join(append(problems, cli.PrintJSON(cmd.OutOrStdout(), all))...)
	}
	_, err := fmt.Fprint(cmd.OutOrStdout(), surge.Table(all))
	return errors.Join(append(problems, err)...)
}

// overloadRun measures one load on one binary.
type overloadRun struct {
	*overloadFlags
	cmd                 *cobra.Command
	load, name, program string
	trials              []surge.Trial
}

func (r *overloadRun) measure() error {
	ctx, capacity, steady := r.cmd.Context(), r.capacity, slices.Contains(r.shapes, "steady")
	var err error
	if steady && capacity == 0 {
		err = r.onNewMesh("searching for the capacity", func(do surge.Request) (surge.Trial, error) {
			t, err := surge.Capacity(ctx, do, overloadLoads[r.load].first, r.step, func(t surge.Trial) {
				r.cmd.PrintErrf("  %.0f a second: %d of %d completed, p95 %.0f ms\n", float64(t.Offered)/t.Seconds, t.Completed, t.Offered, t.Latency.P95)
			})
			capacity = float64(t.Offered) / r.step.Seconds()
			return t, err
		})
	}
	if steady && err == nil {
		err = r.onNewMesh("steady overload", func(do surge.Request) (surge.Trial, error) {
			t := surge.Offer(ctx, do, int(r.factor*capacity*r.duration.Seconds()), r.duration)
			t.Capacity = capacity
			return t, ctx.Err()
		})
	}
	if slices.Contains(r.shapes, "burst") && err == nil {
		err = r.onNewMesh("burst", func(do surge.Request) (surge.Trial, error) {
			return surge.Offer(ctx, do, overloadLoads[r.load].burst, 0), ctx.Err()
		})
	}
	return err
}

// onNewMesh runs a trial on a mesh of its own, and adds it to r.trials.
func (r *overloadRun) onNewMesh(stage string, try func(surge.Request) (surge.Trial, error)) error {
	r.cmd.PrintErrf("%s, %s: %s\n", r.name, r.load, stage)
	ctx := r.cmd.Context()
	dev, err := devmesh.Start(ctx, r.cmd.ErrOrStderr(), []string{r.program}, r.regions, r.port)
	if err != nil {
		return err
	}
	defer dev.Stop()
	before, err := settledTerm(ctx, dev.HTTP)
	if err != nil {
		return err
	}
	do, disconnect, err := r.connect(ctx, dev)
	if err != nil {
		return err
	}
	t, err := try(do)
	after, termErr := settledTerm(ctx, dev.HTTP)
	if disturbed := disconnect(); disturbed != nil {
		t.Disturbed = disturbed.Error()
	}
	if err = errors.Join(err, termErr); err == nil {
		t.Program, t.Load, t.Terms = r.name, r.load, after-before
		r.trials = append(r.trials, t)
	}
	return err
}

func (r *overloadRun) connect(ctx context.Context, dev devmesh.Mesh) (do surge.Request, disconnect func() error, err error) {
	if r.load == "rings" {
		devices, err := rings.Connect(ctx, dev.HTTP, devmesh.Key, devmesh.Secret, r.devices)
		return devices.Ring, devices.Close, err
	}
	listeners := &surge.Listeners{URLs: dev.URLs, Key: devmesh.Key, Secret: devmesh.Secret, RoomSize: r.roomSize, Stay: 2 * time.Second}
	return listeners.Join, listeners.Close, nil
}

// settledTerm returns Raft's term once all nodes know a leader. It also waits for three voters if there are so many nodes: a single one never loses the lead.
func settledTerm(ctx context.Context, nodes []string) (term uint64, err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	for _, url := range nodes {
		for client := (apiclient.Client{HTTP: &http.Client{Timeout: time.Minute}, Base: url}); ; {
			var status api.Status
			err := client.Get(ctx, "/v1/status", &status)
			if raft := status.Ownership; err == nil && raft.Leader != "" && (len(raft.Voters) >= 3 || len(nodes) < 3) {
				term = max(term, raft.Term)
				break
			}
			if !wait.For(ctx, 200*time.Millisecond) {
				return 0, fmt.Errorf("%s knows no leader, or too few voters: %w", url, errors.Join(err, ctx.Err()))
			}
		}
	}
	return term, nil
}
