package bench

import (
	"bytes"
	"cmp"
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
	"github.com/meridian-sfu/meridian/cmd/internal/bench/servicecost"
	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/devmesh"
)

func newCalibrateCommand() *cobra.Command {
	out, port, rounds, name := "calibration.json", devmesh.BasePort+2000, 1, ""
	base, names := "", []string{"all"}
	cmd := &cobra.Command{
		Use:   "calibrate",
		Short: "Measure the cost of packets and clients on this type of machine, for 'meridian plan'",
		Long: `Starts meshes on this machine ('meridian dev'), puts several mixes of calls on them one after the other, and derives the cost of a
packet and of a client. Then it compares the plan's model with three mixes that were not used for that. Run it on an idle machine of
the type you will deploy. A round takes nine minutes. On a shared machine, --rounds 4 separates the cost of a mix from variations in the
machine's speed. Nodes use one half of the cores, the load generator the other.

Afterwards it measures TURN, recording, rings and audiences, for three more minutes a round; recording needs ffmpeg. With --base it measures
only these, and takes the costs of forwarding from a calibration that you have.`,
		Example: `  meridian bench calibrate --machine c5.xlarge --out c5.json
  meridian bench calibrate --base c5.json --services turn,rings --out c5.json
  meridian plan --scenario mesh.yaml --calibration c5.json`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if rounds < 1 {
				return cli.UsageError("--rounds must be 1 at least, not %d", rounds)
			}
			services, err := parseServices(names)
			if err != nil {
				return err
			}
			var o calibrationFile
			if base != "" {
				if o.Calibration, err = readBase(base, services, name); err != nil {
					return err
				}
			}
			program, err := splitProcessors(cmd.Context())
			if err != nil {
				return err
			}
			run := func(ctx context.Context, m calibrate.Mix) (load.Result, calibrate.Trunk, error) {
				regions := strings.Join([]string{"us-east", "eu-west", "ap-south"}[:m.Regions], ",")
				var log bytes.Buffer
				mesh, err := devmesh.Start(ctx, &log, program, regions, port)
				if err != nil {
					return load.Result{}, calibrate.Trunk{}, fmt.Errorf("%w\n%s", err, log.String())
				}
				defer mesh.Stop()
				trunk, counting := func() calibrate.Trunk { return calibrate.Trunk{} }, false
				sc := m.Scenario
				sc.URLs, sc.ServerPIDs, sc.Key, sc.Secret = mesh.URLs, mesh.PIDs, devmesh.Key, devmesh.Secret
				r, err := load.Run(ctx, sc, func(p load.Progress) {
					if p.Stage == "measuring" && !counting { // joining clients receive cached media faster than in real time
						trunk, counting = calibrate.Watch(ctx, mesh.Metrics), true
					}
				})
				return r, trunk(), err
			}
			lab := serviceLab(program, port, cmd.ErrOrStderr())
			if base == "" {
				if o.Outcome, err = calibrate.Run(cmd.Context(), calibrate.Learned(), calibrate.Held(), rounds, run, lab.Progress); err != nil {
					return err
				}
				o.Machine, o.Version, o.Date = name, cli.Version, time.Now().UTC().Format(time.DateOnly)
				if name == "" {
					o.Machine = fmt.Sprintf("%s/%s, %d cores", runtime.GOOS, runtime.GOARCH, runtime.NumCPU())
				}
				if err := errors.Join(cli.SaveJSON(out, o), plan.WriteChecks(cmd.OutOrStdout(), o.Checks)); err != nil {
					return err
				}
			}
			if len(services) > 0 {
				if o.Services, o.ServiceRounds, err = servicecost.Measure(cmd.Context(), lab, o.Calibration, services, rounds); err != nil {
					return fmt.Errorf("%w\nrepeat only this part with --base %s, and leave services out with --services", err, cmp.Or(base, out))
				}
				_, _ = fmt.Fprintln(cmd.OutOrStdout())
				if err := errors.Join(cli.SaveJSON(out, o), servicecost.Write(cmd.OutOrStdout(), o.Services, services, o.ServiceRounds)); err != nil {
					return err
				}
			}
			lab.Progress(fmt.Sprintf("wrote %s; next: meridian plan --scenario FILE --calibration %s", out, out))
			return nil
		},
	}
	fl := cmd.Flags()
	fl.StringVar(&out, "out", out, "file for the calibration")
	fl.StringVar(&name, "machine", "", "name of the machine type, shown in plans")
	fl.IntVar(&rounds, "rounds", rounds, "how often each mix is measured, in varying order, to separate its cost from variations in the machine's speed")
	fl.StringSliceVar(&names, "services", names, "what to measure beside forwarding: all, none, or some of "+strings.Join(servicecost.Services, ","))
	fl.StringVar(&base, "base", "", "calibration whose costs of forwarding are kept, so that only --services are measured; built-in: that of this binary")
	fl.IntVar(&port, "port", port, "HTTP port of the first node")
	return cmd
}

// splitProcessors binds this process to the upper half of the processors, and returns the command that runs this program on the
// lower half.
func splitProcessors(ctx context.Context) ([]string, error) {
	n := runtime.NumCPU()
	if n < 2 {
		return nil, errors.New("calibrate needs two cores: one for the nodes and one for the load generator")
	}
	taskset, err := exec.LookPath("taskset")
	if err != nil {
		return nil, errors.New("calibrate needs taskset (util-linux) to separate nodes and load generator")
	}
	own := exec.CommandContext(ctx, taskset, "-a", "-c", "-p", fmt.Sprintf("%d-%d", n/2, n-1), fmt.Sprint(os.Getpid())) //nolint:gosec // its arguments are numbers
	if b, err := own.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("calibrate: %s: %w", strings.TrimSpace(string(b)), err)
	}
	return []string{taskset, "-c", fmt.Sprintf("0-%d", n/2-1), cli.Executable()}, nil
}
