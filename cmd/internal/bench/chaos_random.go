package bench

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os/exec"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/bench/chaos"
	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/config"
	"github.com/meridian-sfu/meridian/cmd/internal/devmesh"
)

// chaosRandomFlags is the command line of 'meridian chaos random'.
type chaosRandomFlags struct {
	seed, seeds            uint64
	schedule, former, logs string
	shrink                 bool
}

func newChaosRandomCommand() *cobra.Command {
	var f chaosRandomFlags
	cmd := &cobra.Command{
		Use:   "random",
		Short: "Check that a mesh keeps what it acknowledges, under overlapping faults",
		Long: `Starts 1 to 9 nodes in network namespaces, and uses rooms, projects, calls and recordings through their APIs. Meanwhile nodes crash, pause,
drain, lose or fill their disks, are cut off and are replaced. The seed chooses all of that. Every answer is checked against the table of
guarantees in docs/planning/reliability.md. After the faults all nodes must agree, and nothing may be left over.

A seed takes one to five minutes. One that fails prints what was broken and a shortened schedule, and the command ends with an error.
Needs Linux, root, /dev/net/tun and ip.`,
		Example: `  meridian chaos random --seed 7
  meridian chaos random --seeds 20 --logs logs
  meridian chaos random --from /usr/local/bin/meridian
  meridian chaos random --schedule 'seed 1, 3+0 nodes | 0s crash n3 20s; 8s empty-disk n1 5s'`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if f.seeds == 0 {
				return cli.UsageError("--seeds must be at least 1")
			}
			if f.former != "" {
				if _, err := exec.LookPath(f.former); err != nil {
					return cli.UsageError("--from needs the binary of the last release: %w", err)
				}
			}
			if cmd.Flags().Changed("schedule") {
				s, err := chaos.ParseSchedule(f.schedule)
				if err != nil {
					return cli.UsageError("--schedule: %w", err)
				}
				return f.run(cmd, s)
			}
			if !cmd.Flags().Changed("seed") {
				f.seed = uint64(rand.Uint32()) // #nosec G404 -- printed, to repeat the run
			}
			for i := range f.seeds {
				if err := f.run(cmd, chaos.GenerateSchedule(f.seed+i)); err != nil {
					return err
				}
			}
			return nil
		},
	}
	fl := cmd.Flags()
	fl.Uint64Var(&f.seed, "seed", 0, "chooses the mesh, the faults and the workload (default: random)")
	fl.Uint64Var(&f.seeds, "seeds", 1, "number of seeds in a row")
	fl.StringVar(&f.schedule, "schedule", "", "schedule to run instead of a seed's, as a run prints it")
	fl.StringVar(&f.former, "from", "", "binary of the last release, which every other node runs until it is upgraded")
	fl.StringVar(&f.logs, "logs", "", "directory for the history of requests and the logs of the nodes")
	fl.BoolVar(&f.shrink, "shrink", true, "shorten a schedule that fails, which takes a run for each of its faults")
	cmd.MarkFlagsMutuallyExclusive("schedule", "seed")
	cmd.MarkFlagsMutuallyExclusive("schedule", "seeds")
	return cmd
}

func (f *chaosRandomFlags) run(cmd *cobra.Command, s chaos.Schedule) error {
	cfg := chaos.RandomConfig{Setup: f.writeNode, Mixed: f.former != "", Logs: f.logs, Progress: func(phase string) { cmd.PrintErrln(" ", phase) }}
	cmd.PrintErrln(s)
	result, err := chaos.RunRandom(cmd.Context(), cfg, s)
	if err != nil {
		return err
	}
	if len(result.Violations) == 0 {
		_, err := fmt.Fprintf(cmd.OutOrStdout(), "seed %d holds: %s\n", s.Seed, result.Tally())
		return err
	}
	cmd.PrintErrln(result.Summary())
	if f.shrink {
		cmd.PrintErrln("shortening the schedule; Ctrl-C prints it as it is")
		s = chaos.ShrinkRandom(cmd.Context(), cfg, s, result)
	}
	return fmt.Errorf("seed %d breaks a guarantee: repeat it with --logs DIR --schedule '%v'", s.Seed, s)
}

// writeNode writes the configuration of a node, and returns its command.
func (f *chaosRandomFlags) writeNode(dir string, m chaos.Machine, addr netip.Addr, fixed []netip.Addr) ([]string, error) {
	n := &devmesh.Node{ID: m.ID, Region: m.Region, Address: addr.String(), Port: chaos.Port}
	n.Hooks, n.DrainDeadline, n.Deployed, n.Passkeys = []string{m.Webhook}, chaos.RandomDrainDeadline, true, true
	n.Adjust = func(c *config.File) {
		c.DataDir, c.Recording.Storage.Folder, c.Auth.DemoUsers = m.DataDir, m.Recordings, nil
		c.Keys, c.HTTP.AdminToken, c.Projects.SealKey = map[string]string{chaos.RandomKey: chaos.RandomSecret}, chaos.RandomSecret, chaos.RandomSecret
		c.Rooms.EmptyTimeout, c.Rooms.DepartureTimeout = new(config.Duration(chaos.RandomEmptyTimeout)), new(config.Duration(chaos.RandomDepartureTimeout))
		c.Node.Ephemeral, c.Mesh.Bootstrap = m.Autoscaled && !m.Previous, m.Slot == 0
		for _, seed := range fixed {
			if m.Slot != 0 && seed != addr {
				c.Mesh.Seeds = append(c.Mesh.Seeds, (&devmesh.Node{Address: seed.String(), Port: chaos.Port}).Mesh())
			}
		}
	}
	servers, err := meridianServers(dir, n)
	if err != nil {
		return nil, err
	}
	command := servers[0].Command
	if m.Previous {
		command[0], err = f.former, dropUnsetKeys(command[len(command)-1])
	}
	return command, err
}
