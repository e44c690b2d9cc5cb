package bench

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/bench/scenes"
	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/devmesh"
	"github.com/meridian-sfu/meridian/internal/userinput"
)

// scenesFlags holds the flags as entered.
type scenesFlags struct {
	contestFlags
	steps []string
	audio bool // audio only: whether the peer may pause video does not matter
}

func newScenesCommand() *cobra.Command {
	cfg := scenes.DefaultConfig()
	var f scenesFlags
	cmd := &cobra.Command{
		Use:   "scenes",
		Short: "Measure congestion control and layer selection for a browser behind a bottleneck",
		Long: `Puts a server, nine publishers and a browser into network namespaces with an emulated path between browser and server: 1.5 Mbit/s, then
400 kbit/s, 60 kbit/s, and back. Reports freezes, concealed audio, how much of the path was used, and how long it took until the call was
stable again, for Meridian and, with --peer, for a LiveKit server, which alternate. Progress goes to stderr. Needs Linux, root,
/dev/net/tun, the ip command, Node and Chromium, and the packages of web/ ('make bench-scenes' installs them).

The browser shows one large video and nine tiles. LiveKit runs twice: with defaults, and with allow_pause, which lets it pause videos.

Results:
  freeze             the longest time without a new frame of any video that is not announced as paused
  stable after       from then on no freeze exceeds 500 ms, and less than 1 % of the speaker's audio is concealed
  audio only after   no video moved, and the audio was complete
  seen after         the first new frame of the speaker, and of the last of the others
  missed             at 1.5 Mbit/s: no freeze over 500 ms, concealed audio under 1 %, 80 % of the path used; at 400 kbit/s stable within 3 s;
                     at 60 kbit/s audio only within 3 s; then the speaker's video within 5 s
A note below the table lists times when the browser had no CPU for over 100 ms, which may have caused freezes.`,
		Example: `  meridian bench scenes
  meridian bench scenes --steps 50M:20s
  meridian bench scenes --peer .tools/livekit-server-v1.13.3 --rounds 2 --out bench/results/scenes.json`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := f.parseSteps(&cfg); err != nil {
				return err
			}
			b, err := f.newBench(cfg)
			if err != nil {
				return cli.UsageError("%w\nsee 'meridian bench scenes --help'", err)
			}
			if err := f.check(); err != nil {
				return err
			}
			return contest[scenes.Result]{
				services: f.servers,
				turn: func(s service, _ int, progress func(string)) (*scenes.Result, error) {
					return b.Run(cmd.Context(), s.Home, progress)
				},
				table: scenes.WriteTable,
			}.run(cmd, &f.contestFlags)
		},
	}
	fl := cmd.Flags()
	fl.StringVar(&f.peer, "peer", "", "binary of a LiveKit server to compare with")
	addWebFlag(fl, &f.web)
	fl.StringSliceVar(&f.steps, "steps", nil, "rates of the path and how long they last: 50M:20s,300k:30s")
	fl.IntVar(&f.rounds, "rounds", 1, "number of turns per server")
	fl.IntVar(&cfg.Publishers, "publishers", cfg.Publishers, "cameras and microphones in the room")
	cli.DurationVar(fl, &cfg.RTT, "rtt", cfg.RTT, "RTT of the path without queues")
	cli.DurationVar(fl, &cfg.Queue, "queue", cfg.Queue, "maximum wait at the bottleneck")
	fl.IntVar(&cfg.Nice, "nice", cfg.Nice, "scheduling priority of all processes, -20 (first) to 19")
	fl.BoolVar(&f.json, "json", false, "print JSON instead of a table: all runs, with values for every second")
	fl.StringVar(&f.out, "out", "", "file for the JSON")
	return cmd
}

func (f *scenesFlags) parseSteps(cfg *scenes.Config) error {
	if len(f.steps) > 0 {
		cfg.Steps = nil
	}
	for _, text := range f.steps {
		rate, length, _ := strings.Cut(text, ":")
		r, err := parseBitrate(rate)
		if err != nil {
			return cli.UsageError("--steps: %w", err)
		}
		d, err := userinput.ParseDuration(length)
		if err != nil {
			return cli.UsageError("--steps: %q: write it as 400k:20s", text)
		}
		cfg.Steps = append(cfg.Steps, scenes.Step{Name: rate + "bit/s", Rate: r, Duration: d})
	}
	return nil
}

func (f *scenesFlags) newBench(cfg scenes.Config) (*scenes.Bench, error) {
	cfg.Generator = []string{cli.Executable(), "bench", "load"}
	cfg.Viewer = browserCommand(f.web, "viewer.mjs")
	cfg.Key, cfg.Secret = devmesh.Key, devmesh.Secret
	return scenes.New(cfg)
}

// servers writes the configurations for one round into dir.
func (f *scenesFlags) servers(dir string) ([]service, error) {
	all, err := f.services(dir, false)
	if err != nil || f.peer == "" || f.audio {
		return all, err
	}
	// By default the peer never pauses video for lack of bandwidth; a setting enables it.
	s, err := peerServer(dir, "peer with pausing", f.peer, scenes.Addr, true)
	return append(all, service{Name: s.Name, Home: s}), err
}
