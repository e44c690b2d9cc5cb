package bench

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/bench/scenes"
	"github.com/meridian-sfu/meridian/cmd/internal/cli"
)

func newVoiceCommand() *cobra.Command {
	v := scenes.Voice{RTT: 20 * time.Millisecond, Loss: 0.05, Burst: 1, Duration: 50 * time.Second}
	f := scenesFlags{contestFlags: contestFlags{rounds: 2}, audio: true}
	cmd := &cobra.Command{
		Use:   "voice",
		Short: "Measure audio concealment under uplink packet loss, with and without RED",
		Long: `Puts a server and two browsers into network namespaces. One speaks behind an emulated path that loses packets, the other listens next to
the server. Reports the share of concealed audio, how long audio was buffered, and what was requested and retransmitted: with RED
(each packet repeats the previous one) and without, as for music, encrypted calls, Firefox and Safari. It measures
Meridian and, with --peer, a LiveKit server; the two alternate. Progress goes to
stderr. Needs Linux, root, /dev/net/tun, the ip command, Node and Chromium, and the packages of web/ ('make bench-scenes' installs them).`,
		Example: `  meridian bench voice
  meridian bench voice --rtt 40ms --loss 0.02
  meridian bench voice --burst 2 --peer .tools/livekit-server-v1.13.3`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			v.Speaker = browserCommand(f.web, "speaker.mjs")
			if err := v.Validate(); err != nil {
				return cli.UsageError("%w\nsee 'meridian bench voice --help'", err)
			}
			return f.listen(cmd, v)
		},
	}
	fl := cmd.Flags()
	fl.StringVar(&f.peer, "peer", "", "binary of a LiveKit server to compare with")
	addWebFlag(fl, &f.web)
	cli.DurationVar(fl, &v.RTT, "rtt", v.RTT, "RTT of the speaker's path")
	fl.Float64Var(&v.Loss, "loss", v.Loss, "share of the speaker's packets that are lost, 0 to 0.5")
	fl.Float64Var(&v.Burst, "burst", v.Burst, "mean number of consecutive lost packets")
	cli.DurationVar(fl, &v.Duration, "duration", v.Duration, "measured time of each run")
	fl.BoolVar(&f.json, "json", false, "print JSON instead of a table")
	return cmd
}

// listen measures the voice over each server, without redundancy and then with it.
func (f *scenesFlags) listen(cmd *cobra.Command, v scenes.Voice) error {
	b, err := f.newBench(scenes.DefaultConfig())
	if err != nil {
		return err
	}
	return contest[scenes.Heard]{
		services: f.servers,
		turn: func(s service, round int, progress func(string)) (*scenes.Heard, error) {
			v.Redundant = round == 2
			return b.Listen(cmd.Context(), s.Home, v, progress)
		},
		table: scenes.WriteVoices,
	}.run(cmd, &f.contestFlags)
}
