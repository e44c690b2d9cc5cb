package bench

import (
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/bench/bill"
	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/devmesh"
)

// defaultClip is camera footage of 1280×720 in Debian's python3-imageio.
const defaultClip = "/usr/lib/python3/dist-packages/imageio/resources/images/cockatoo.mp4"

// billFlags holds the flags as entered.
type billFlags struct {
	bill.Bench
	contestFlags
	release string
	scenes  []string
}

func newBillCommand() *cobra.Command {
	f := billFlags{contestFlags: contestFlags{rounds: 3}}
	cmd := &cobra.Command{
		Use:   "bill",
		Short: "Measure the bytes that leave the nodes for each participant-minute, by purpose",
		Long: `Lets participants in Chromium call each other over two regions, and counts the IP packets that leave the servers. Cameras show the first
7 s of a clip, forwards and backwards at 20 fps, and people take turns to speak. No path loses packets.

  call        two people, through the mesh
  direct      the same two, on a direct path; the table compares it with their call
  meeting     four people, who see each other at half size
  broadcast   one speaker and three viewers

Meridian's clients use the TypeScript library, which chooses their codec as on a laptop. Those of --release and of --peer, a single
LiveKit server, use the SDK's defaults.

  redundancy        copies of audio (RED)
  probing           padding on RTX streams
  signalling        the WebSocket, ICE, DTLS and data channels
  between regions   what nodes send each other, less what they do without any call
  SSIM              similarity of the shown frames to the camera's, where 1 is equal
  cores per client  the browser's CPU, divided by the people

Below the table is the error of 'meridian plan' for the same calls.

A scene takes about 12s longer than --duration. Progress goes to stderr; Ctrl-C keeps the results so far. Needs Linux, root, /dev/net/tun, the
ip command, Node, Chromium, ffmpeg with flite, and the packages of web/ ('make bench-bill' installs them).`,
		Example: `  meridian bench bill --rounds 1
  meridian bench bill --release ./meridian-0.3 --peer .tools/livekit-server-v1.13.3
  meridian bench bill --scenes broadcast --lines 720 --clip talk.mp4`,
		Args: func(_ *cobra.Command, args []string) error { return f.checkFiles("bill", args) },
		RunE: func(cmd *cobra.Command, args []string) error {
			if f.show {
				return showRuns(cmd.OutOrStdout(), args, bill.WriteTable)
			}
			if err := f.complete(); err != nil {
				return err
			}
			return contest[bill.Turn]{
				services: f.contestants,
				turn: func(s service, round int, progress func(string)) (*bill.Turn, error) {
					return f.Run(cmd.Context(), bill.Contestant{Name: s.Name, Home: s.Home, Away: s.Away, Library: s.Name == "meridian"}, round, progress)
				},
				table: bill.WriteTable,
			}.run(cmd, &f.contestFlags)
		},
	}
	fl := cmd.Flags()
	fl.StringSliceVar(&f.scenes, "scenes", []string{"call", "direct", "meeting", "broadcast"}, "kinds of calls to measure")
	fl.StringVar(&f.Clip, "clip", defaultClip, "video file that the cameras show")
	fl.IntVar(&f.Lines, "lines", 360, "height of the camera video: 360, 540 or 720")
	cli.DurationVar(fl, &f.Duration, "duration", bill.Loop, "measured time of a scene; the cameras repeat after 14s")
	fl.StringVar(&f.release, "release", "", "binary of an earlier Meridian to compare with")
	f.add(fl)
	return cmd
}

// complete converts the flags to the configuration.
func (f *billFlags) complete() error {
	f.Browser, f.Key, f.Secret = browserCommand(f.web, "billed.mjs"), devmesh.Key, devmesh.Secret
	for _, name := range f.scenes {
		i := slices.IndexFunc(bill.Scenes, func(s bill.Scene) bool { return s.Name == name })
		if i < 0 {
			return cli.UsageError("--scenes has %q: use call, direct, meeting or broadcast", name)
		}
		f.Scenes = append(f.Scenes, bill.Scenes[i])
	}
	switch {
	case len(f.Scenes) == 0:
		return cli.UsageError("--scenes is empty: use call, direct, meeting or broadcast")
	case !slices.Contains([]int{360, 540, 720}, f.Lines):
		return cli.UsageError("--lines is %d, must be 360, 540 or 720", f.Lines)
	case f.Duration < 5*time.Second || f.Duration > 30*time.Minute:
		return cli.UsageError("--duration is %v, must be 5s to 30m", f.Duration)
	}
	if _, err := os.Stat(f.Clip); err != nil {
		return cli.UsageError("--clip: %w\nname a video file, or install Debian's python3-imageio for the default", err)
	}
	if _, err := os.Stat(f.release); err != nil && f.release != "" {
		return cli.UsageError("--release: %w\nname the binary of an earlier Meridian", err)
	}
	return f.check()
}

// contestants writes the configurations for one round into dir.
func (f *billFlags) contestants(dir string) ([]service, error) {
	all, err := f.services(dir, true)
	if err != nil || f.release == "" || f.only != "" {
		return all, err
	}
	program, err := filepath.Abs(f.release)
	if err != nil {
		return nil, err
	}
	own, err := os.MkdirTemp(dir, "release")
	if err != nil {
		return nil, err
	}
	earlier, err := (&contestFlags{}).services(own, true)
	if err != nil {
		return nil, err
	}
	s := earlier[0]
	s.Name = "release"
	for _, command := range [][]string{s.Home.Command, s.Away.Command} {
		command[0] = program
		if err := dropUnsetKeys(command[len(command)-1]); err != nil {
			return nil, err
		}
	}
	return slices.Insert(all, 1, s), nil
}
