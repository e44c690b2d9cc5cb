package bench

import (
	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/bench/join"
	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/devmesh"
)

// joinFlags holds the flags as entered.
type joinFlags struct {
	join.Config
	contestFlags
}

func newJoinCommand() *cobra.Command {
	f := joinFlags{Config: join.DefaultConfig(), contestFlags: contestFlags{rounds: 2}}
	cmd := &cobra.Command{
		Use:   "join",
		Short: "Measure the time to the first video frame in browsers",
		Long: `Lets people meet repeatedly, each a Chromium with the official SDK, a camera and a microphone. They join together; then the last person leaves,
joins again late, and finally publishes. With --peer, they also meet over a LiveKit server; the two alternate.

Reports when the first frame was on screen, counted from connect() of the person who joined, or from publishTrack() of the newcomer. With --rtt,
the last person is in another region, where Meridian has a second node; LiveKit has a single server in the first region.
--json has each step. A note below the table names rounds in which other programs used the machine.

A meeting takes about 4s. Progress goes to stderr; Ctrl-C keeps the results so far. Needs Linux, root, /dev/net/tun, the ip command, Node and Chromium,
and the packages of web/ ('make bench-join' installs them).`,
		Example: `  meridian bench join
  meridian bench join --peer .tools/livekit-server-v1.13.3 --out bench/results/join.json
  meridian bench join --rtt 100ms
  meridian bench join --people 3 --lines 720 --screen 1080
  meridian bench join --show bench/results/join*.json`,
		Args: func(_ *cobra.Command, args []string) error { return f.checkFiles("join", args) },
		RunE: func(cmd *cobra.Command, args []string) error {
			if f.show {
				return showRuns(cmd.OutOrStdout(), args, join.WriteTable)
			}
			f.Joiner = browserCommand(f.web, "joiner.mjs")
			f.Key, f.Secret = devmesh.Key, devmesh.Secret
			if err := f.check(); err != nil {
				return err
			}
			b, err := join.New(f.Config)
			if err != nil {
				return cli.UsageError("%w\nsee 'meridian bench join --help'", err)
			}
			return contest[join.Turn]{
				services: func(dir string) ([]service, error) { return f.services(dir, f.RTT > 0) },
				turn: func(s service, round int, progress func(string)) (*join.Turn, error) {
					return b.Run(cmd.Context(), join.Contestant(s), round, progress)
				},
				table: join.WriteTable,
			}.run(cmd, &f.contestFlags)
		},
	}
	fl := cmd.Flags()
	fl.IntVar(&f.People, "people", f.People, "number of participants: 2 or 3")
	fl.IntVar(&f.Meetings, "meetings", f.Meetings, "number of measured meetings per turn")
	cli.DurationVar(fl, &f.RTT, "rtt", f.RTT, "RTT to the region of the last person; 0: all are in the same region")
	fl.IntVar(&f.Lines, "lines", f.Lines, "height of the camera video: 180, 360, 540 or 720")
	fl.IntVar(&f.Screen, "screen", f.Screen, "height of the screen that the first person shares, up to 1080; 0: none")
	cli.DurationVar(fl, &f.Stay, "stay", f.Stay, "time that people see each other before the last person leaves or publishes")
	fl.IntVar(&f.Nice, "nice", 0, "scheduling priority of all processes, -20 (first) to 19")
	f.add(fl)
	return cmd
}
