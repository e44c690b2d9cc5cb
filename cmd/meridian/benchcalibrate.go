package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/bench/calibrate"
	"github.com/meridian-sfu/meridian/bench/load"
	"github.com/meridian-sfu/meridian/bench/plan"
)

func newBenchCalibrateCommand() *cobra.Command {
	out, port, rounds, name := "calibration.json", devBasePort+2000, 1, ""
	cmd := &cobra.Command{
		Use:   "calibrate",
		Short: "Measure the cost of packets and clients on this type of machine, for 'meridian plan'",
		Long: `Starts meshes on this machine ('meridian dev'), puts several mixes of calls on them one after the other, and derives the cost of a
packet and of a client. Then it compares the plan's model with three mixes that were not used for that. Run it on an idle machine of
the type you will deploy. A round takes nine minutes. On a shared machine, --rounds 4 separates the cost of a mix from variations in the
machine's speed. Nodes use one half of the processors, the load generator the other.`,
		Example: `  meridian bench calibrate --machine c5.xlarge --out c5.json
  meridian plan --scenario mesh.yaml --calibration c5.json`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if rounds < 1 {
				return usageError("--rounds must be 1 at least, not %d", rounds)
			}
			program, err := splitProcessors(cmd.Context())
			if err != nil {
				return err
			}
			run := func(ctx context.Context, m calibrate.Mix) (load.Result, calibrate.Trunk, error) {
				regions := strings.Join([]string{"us-east", "eu-west", "ap-south"}[:m.Regions], ",")
				var log bytes.Buffer
				mesh, err := startDev(ctx, &log, program, regions, port)
				if err != nil {
					return load.Result{}, calibrate.Trunk{}, fmt.Errorf("%w\n%s", err, log.String())
				}
				defer mesh.stop()
				trunk, counting := func() calibrate.Trunk { return calibrate.Trunk{} }, false
				sc := m.Scenario
				sc.URLs, sc.ServerPIDs, sc.Key, sc.Secret = mesh.urls, mesh.pids, devKey, devSecret
				r, err := load.Run(ctx, sc, func(p load.Progress) {
					if p.Stage == "measuring" && !counting { // joining clients receive cached media faster than in real time
						trunk, counting = calibrate.Watch(ctx, mesh.metrics), true
					}
				})
				return r, trunk(), err
			}
			o, err := calibrate.Run(cmd.Context(), calibrate.Learned(), calibrate.Held(), rounds, run, func(line string) {
				_, _ = fmt.Fprintln(cmd.ErrOrStderr(), line)
			})
			if err != nil {
				return err
			}
			o.Machine, o.Version, o.Date = name, version, time.Now().UTC().Format(time.DateOnly)
			if name == "" {
				o.Machine = fmt.Sprintf("%s/%s, %d processors", runtime.GOOS, runtime.GOARCH, runtime.NumCPU())
			}
			if err := saveJSON(out, o); err != nil {
				return err
			}
			_, _ = fmt.Fprintf(cmd.ErrOrStderr(), "wrote %s; next: meridian plan --scenario FILE --calibration %s\n", out, out)
			return plan.WriteChecks(cmd.OutOrStdout(), o.Checks)
		},
	}
	fl := cmd.Flags()
	fl.StringVar(&out, "out", out, "file for the calibration")
	fl.StringVar(&name, "machine", "", "name of the machine type, shown in plans")
	fl.IntVar(&rounds, "rounds", rounds, "how often each mix is measured, in varying order, to separate its cost from variations in the machine's speed")
	fl.IntVar(&port, "port", port, "HTTP port of the first node")
	return cmd
}

// splitProcessors binds this process to the upper half of the processors, and returns the command that runs this program on the
// lower half.
func splitProcessors(ctx context.Context) ([]string, error) {
	n := runtime.NumCPU()
	if n < 2 {
		return nil, errors.New("calibrate needs two processors: one for the nodes and one for the load generator")
	}
	taskset, err := exec.LookPath("taskset")
	if err != nil {
		return nil, errors.New("calibrate needs taskset (util-linux) to separate nodes and load generator")
	}
	own := exec.CommandContext(ctx, taskset, "-a", "-c", "-p", fmt.Sprintf("%d-%d", n/2, n-1), fmt.Sprint(os.Getpid())) //nolint:gosec // its arguments are numbers
	if b, err := own.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("calibrate: %s: %w", strings.TrimSpace(string(b)), err)
	}
	return []string{taskset, "-c", fmt.Sprintf("0-%d", n/2-1), executable()}, nil
}
