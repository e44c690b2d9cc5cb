package bench

import (
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/meridian-sfu/meridian/bench/call"
	"github.com/meridian-sfu/meridian/bench/lab/cellular"
	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/devmesh"
)

// callFlags holds the flags as entered.
type callFlags struct {
	call.Config
	contestFlags
	where, trace string
}

// Positions of the emulated path, and the defaults for an access link.
const (
	atOcean  = "ocean"
	atAccess = "access"

	accessRTT   = 40 * time.Millisecond
	accessLines = 720

	traceRTT, traceQueue, traceDuration = 50 * time.Millisecond, time.Second, time.Minute
)

func newCallCommand() *cobra.Command {
	f := callFlags{Config: call.DefaultConfig(), contestFlags: contestFlags{rounds: 10}}
	cmd := &cobra.Command{
		Use:   "call",
		Short: "Measure video freezes and audio concealment in browsers over a lossy WAN link",
		Long: `Puts two regions into network namespaces with an emulated WAN link between them, and lets people call each other. Each
is a Chromium with the official SDK, a camera and a microphone. Meridian has a node in each region. With --peer, the same call also runs
over a LiveKit server in the first region, which people in the other region reach over the WAN link; the two alternate. With --where access
Meridian has a single node too, and the path is the access link of the people in the other region.

Reports how long video was frozen, the longest freeze, the share of concealed audio, the glass-to-glass latency, the time until a
person was visible, and the traffic on the path. With 3 people, two are in the first region. With
more there are only two browsers, because two cores cannot run more: the load generator publishes the others, half of them in the
other region.

A turn takes about 10s longer than --duration. Progress goes to stderr; Ctrl-C keeps the results so far. Needs Linux, root, /dev/net/tun,
the ip command, Node and Chromium, and the packages of web/ ('make bench-call' installs them).

Results are the median and the worst over all rounds and people. A round starts 3 s after all have seen each other. Cameras have 640×360, or
1280×720 with --where access. Rounds on an overloaded machine are listed below the table. They count only with --trace, or if there
are no others.
  frozen                  total time of pauses and of freezes (webrtc-stats: three times the usual gap, and at least 150 ms longer)
  longest freeze          70 to 90 ms without a problem
  audio concealed         concealed by the browser (concealedSamples)
  first frame             since the later of both started to join
  over the path           all IP packets in that direction, including lost ones

With --trace, one person (away) is a phone on a mobile network, and all use a single node. A trace is in Mahimahi's format: each line is a
millisecond at which 1,500 bytes may pass. It is the files NAME.down and NAME.up, or one file for both, of up to 64 MiB each, and repeats
at its end. KIND:SEED generates two minutes: lte, umts, evdo, handover (from Wi-Fi to LTE and another address, between 13 and 35 s),
stalls (of 1, 3 and 6 s, at 6, 20 and 40 s), or steady. The defaults are then --rtt 50ms,
--queue 1s, --duration 1m and --rounds 3. People speak, which needs ffmpeg with flite, and what they see and hear is compared with what went in.
  stale video             time in which the frame on the screen is over a second old, pauses included
  width, SSIM             mean width in the rest of the time; similarity to the camera's frame, where 1 is equal
  late or lost speech     not recognised at the other end within 400 ms
  its bound               what remains for a sender that knows the trace, with audio and the lowest layer at 5 fps; more frames can beat it
  mouth to ear            median delay of speech, without that of a real microphone and loudspeaker
  receiver's reconnects   resumes included

A second table has the stalls of at least 1 s that lie 5 s or more from other stalls and from both ends of the measurement.
  audio back              from the end of the stall until speech is heard
  fresh video             from the end of the stall until video is no longer stale
  delay added             delay 5 s after the stall, less that before it`,
		Example: `  meridian bench call --loss 5% --burst 4
  meridian bench call --rtt 150ms --loss 2% --peer .tools/livekit-server-v1.13.3 --out bench/results/call.json
  meridian bench call --outage 300ms --outage-every 10s --rounds 3
  meridian bench call --where access --loss 5% --burst 4
  meridian bench call --where access --rate 0.5M
  meridian bench call --trace umts:3 --figures bench/results
  meridian bench call --trace traces/Verizon-LTE-short --skip 60s
  meridian bench call --show bench/results/call-*.json`,
		Args: func(_ *cobra.Command, args []string) error {
			if f.trace != "" && !f.show && len(args) > 0 {
				return cli.UsageError("--trace takes one name, and finds the other direction's file itself: leave out %s", args[0])
			}
			return f.checkFiles("call", args)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if f.show {
				if f.trace != "" || f.Figures != "" {
					return cli.UsageError("--trace and --figures need a new measurement: leave them out, or --show")
				}
				return showRuns(cmd.OutOrStdout(), args, call.WriteTable)
			}
			if err := f.complete(cmd.Flags().Changed); err != nil {
				return err
			}
			return f.run(cmd)
		},
	}
	f.define(cmd.Flags())
	return cmd
}

func (f *callFlags) define(fl *pflag.FlagSet) {
	fl.StringVar(&f.where, "where", atOcean, `type of the path: "ocean" between two regions, or "access" of one person to a single node`)
	cli.DurationVar(fl, &f.RTT, "rtt", f.RTT, "RTT of the path; the default for --where access is 40ms")
	cli.ParsedVar(fl, &f.Loss, "loss", "0", parseShare, `share of packets lost in each direction: "2%" or "0.02"`)
	fl.Float64Var(&f.Burst, "burst", 0, "mean number of consecutive lost packets; 0 or 1: independent losses")
	cli.ParsedVar(fl, &f.Rate, "rate", "0", parseBitrate, `capacity of the path in each direction, bits per second of IP packets: "0.5M"; 0: unlimited`)
	cli.DurationVar(fl, &f.Queue, "queue", f.Queue, "maximum wait before --rate drops packets")
	cli.DurationVar(fl, &f.Outage, "outage", 0, "length of repeated outages of the path")
	cli.DurationVar(fl, &f.Every, "outage-every", f.Every, "time between the starts of outages")
	fl.StringVar(&f.trace, "trace", "", "mobile network to play: a Mahimahi trace, or a generated one such as lte:1")
	cli.DurationVar(fl, &f.Skip, "skip", 0, "time of --trace at which the measurement begins")
	fl.BoolVar(&f.PlainSDK, "plain-sdk", false, "with --trace: connect to Meridian without its client library")
	fl.StringVar(&f.Figures, "figures", "", "with --trace: directory for a plot of each turn's capacity, estimate, layer, queue delay and frame age")
	fl.IntVar(&f.People, "people", f.People, "number of participants in the call, half of them in the other region: 2 to 9")
	fl.IntVar(&f.Lines, "lines", f.Lines, "height of the camera video: 180, 360, 540 or 720; the default for --where access is 720")
	cli.DurationVar(fl, &f.Duration, "duration", f.Duration, "measured time of a turn")
	fl.StringVar(&f.Screenshots, "screenshots", "", "directory for a screenshot of each browser at the end of each turn")
	fl.IntVar(&f.Nice, "nice", 0, "scheduling priority of all processes, -20 (first) to 19")
	f.add(fl)
}

// complete converts the flags to the configuration.
func (f *callFlags) complete(changed func(string) bool) error {
	f.Caller = browserCommand(f.web, "caller.mjs")
	f.Generator = []string{cli.Executable(), "bench", "load"}
	f.Key, f.Secret = devmesh.Key, devmesh.Secret
	if f.where != atOcean && f.where != atAccess {
		return cli.UsageError(`--where is %q, must be "ocean" or "access"`, f.where)
	}
	if err := f.check(); err != nil {
		return err
	}
	f.Access = f.where == atAccess
	if f.Access && !changed("rtt") {
		f.RTT = accessRTT
	}
	if f.Access && !changed("lines") {
		f.Lines = accessLines
	}
	if err := f.useTrace(changed); err != nil {
		return err
	}
	if err := f.Validate(); err != nil {
		return cli.UsageError("%w\nsee 'meridian bench call --help'", err)
	}
	for _, dir := range []string{f.Screenshots, f.Figures, filepath.Dir(f.out)} {
		if dir == "" || dir == "." {
			continue
		}
		if err := os.MkdirAll(dir, 0o755); err != nil { //nolint:gosec // results are for everybody
			return err
		}
	}
	return nil
}

// useTrace reads --trace, and sets the defaults that go with it.
func (f *callFlags) useTrace(changed func(string) bool) error {
	switch {
	case f.trace == "" && changed("trace"):
		return cli.UsageError("--trace is empty: name a trace, or a generated network such as lte:1")
	case f.trace == "" && (changed("skip") || changed("plain-sdk") || changed("figures")):
		return cli.UsageError("--skip, --plain-sdk and --figures need --trace")
	case f.trace == "":
		return nil
	case changed("where"):
		return cli.UsageError("--trace is always an access link: leave out --where")
	case f.Rate != 0 || f.Outage != 0:
		return cli.UsageError("a trace has its own rate and outages: leave out --rate and --outage")
	}
	network, err := cellular.Open(f.trace)
	if err != nil {
		return cli.UsageError("--trace: %w", err)
	}
	f.Network, f.Access = &network, true
	if !changed("rtt") {
		f.RTT = traceRTT
	}
	if !changed("queue") {
		f.Queue = traceQueue
	}
	if !changed("duration") {
		f.Duration = traceDuration
	}
	if !changed("rounds") {
		f.rounds = 3
	}
	return nil
}

func (f *callFlags) run(cmd *cobra.Command) error {
	b, err := call.New(f.Config)
	if err != nil {
		return err
	}
	if n := f.Network; n != nil && n.Handover > 0 && (n.Handover < f.Skip || n.Handover >= f.Skip+f.Duration) {
		cmd.PrintErrf("the handover at %v lies outside the measurement: change --skip or --duration to include it\n", n.Handover)
	}
	if f.Figures != "" {
		cmd.PrintErrf("each turn adds a plot to %s\n", filepath.Join(f.Figures, "*.svg"))
	}
	return contest[call.Turn]{
		services: f.contestants,
		turn: func(s service, round int, progress func(string)) (*call.Turn, error) {
			return b.Run(cmd.Context(), call.Contestant(s), round, progress)
		},
		table: call.WriteTable,
	}.run(cmd, &f.contestFlags)
}

// contestants writes the configurations for one round into dir.
func (f *callFlags) contestants(dir string) ([]service, error) { return f.services(dir, !f.Access) }
