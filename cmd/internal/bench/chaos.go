package bench

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/bench/chaos"
	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/devmesh"
	"github.com/meridian-sfu/meridian/internal/userinput"
)

// chaosFlags is the command line of 'meridian chaos'.
type chaosFlags struct {
	chaos.Config
	web, sdk     string
	former, peer string
	out, figure  string
	show         bool
}

func newChaosCommand() *cobra.Command {
	f := chaosFlags{Config: chaos.DefaultConfig()}
	var faults strings.Builder
	for _, fault := range chaos.Faults() {
		fmt.Fprintf(&faults, "  %-10s %s\n", fault.Name, fault.Text)
	}
	cmd := &cobra.Command{
		Use:   "chaos [FAULT...]",
		Short: "Inject faults into a local mesh during a call, and measure failover at the clients",
		Long: `Starts a mesh in network namespaces, with four callers in Chromium. Two are on the victim, which owns the room: one with the client helper, one
with the plain SDK behind a load balancer. Meanwhile the call is recorded, a user is rung, and webhooks are taken. Without arguments it causes all faults:

` + faults.String() + `
With --native the callers use @livekit/rtc-node, which has libwebrtc as phones do. Those on the victim have one and two peer connections, and
the faults are ` + strings.Join(chaos.NativeFaults(), ", ") + `. That needs the packages of test/sdk and the ss command, but no browser.

Prints the longest gap in audio or video as p50/p95/maximum in ms, and the bounds that were missed. Ends with an error if something was lost, came twice or leaked,
or the call did not recover. A trial takes about 10 s; Ctrl-C keeps the results so far. Needs Linux, root, /dev/net/tun, ip, nft, ffmpeg, Node, Chromium
and the packages of web/ ('make chaos' installs them); the disks need loop devices and mkfs.ext4, --peer needs redis-server. docs/planning/reliability.md explains the table.`,
		Example: `  meridian chaos kill --trials 5
  meridian chaos --native --trials 5
  meridian chaos --random --trials 100 --seed 7 --logs logs
  meridian chaos quorum --nodes 5 --hold 10m --trials 1
  meridian chaos --show bench/results/chaos*.json --figure chaos.svg`,
		Args: cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			if f.show {
				return f.showFiles(cmd, args)
			}
			if f.Faults, f.Peer = args, f.peer != ""; len(args) == 0 && f.Native {
				f.Faults = chaos.NativeFaults()
			} else if len(args) == 0 {
				for _, fault := range chaos.Faults() {
					f.Faults = append(f.Faults, fault.Name)
				}
			}
			if !cmd.Flags().Changed("seed") {
				f.Seed = uint64(rand.Uint32()) // #nosec G404 -- printed, to repeat the run
			}
			if err := f.Validate(); err != nil {
				return cli.UsageError("%w\nsee 'meridian chaos --help'", err)
			}
			if err := f.complete(); err != nil {
				return err
			}
			return f.run(cmd)
		},
	}
	fl := cmd.Flags()
	fl.IntVar(&f.Trials, "trials", f.Trials, "trials of each fault; with --random, of all together")
	fl.BoolVar(&f.Random, "random", false, "draw the fault of each trial")
	fl.BoolVar(&f.Diagnose, "diagnose", false, "also require that the mesh's diagnoses explain each gap over 2 s")
	fl.BoolVar(&f.GeoDNS, "geodns", false, "plain SDKs use the URLs of /v1/edge and the mesh's DNS, not a load balancer")
	fl.Uint64Var(&f.Seed, "seed", 0, "repeats the faults, victims and delays of an earlier run (default: random)")
	fl.IntVar(&f.Nodes, "nodes", f.Nodes, "number of nodes, in up to three regions")
	fl.DurationVar(&f.RTT, "rtt", f.RTT, "RTT between nodes; callers have half of it")
	fl.DurationVar(&f.Hold, "hold", f.Hold, "length of the faults that do not end by themselves")
	fl.IntVar(&f.Nice, "nice", 0, "scheduling priority of all processes, -20 (first) to 19")
	fl.StringVar(&f.former, "from", "", "binary of the release that 'upgrade' starts from (default: this one)")
	fl.StringVar(&f.peer, "peer", "", "binary of a LiveKit server to measure instead, with Redis")
	addWebFlag(fl, &f.web)
	fl.BoolVar(&f.Native, "native", false, "callers use LiveKit's SDK for Node.js instead of Chromium")
	fl.StringVar(&f.sdk, "sdk", "test/sdk", "directory with the script of --native and its packages")
	fl.StringVar(&f.Logs, "logs", "", "directory for the logs of nodes and browsers")
	fl.StringVar(&f.out, "out", "", "file for all trials as JSON")
	fl.StringVar(&f.figure, "figure", "", "file for a figure of the gaps, as SVG")
	fl.BoolVar(&f.show, "show", false, "measure nothing: the arguments are files of --out")
	cmd.AddCommand(newChaosRandomCommand())
	return cmd
}

// complete sets the key, the browser and the servers of a run, or says what this machine lacks.
func (f *chaosFlags) complete() error {
	f.Key, f.Secret, f.Browser = devmesh.Key, devmesh.Secret, browserCommand(f.web, "stamped.mjs")
	needed := []string{"ffmpeg"}
	f.Setup = chaosMesh{regions: 3, former: f.former, geoDNS: f.GeoDNS}.write
	if f.Peer {
		f.Shared = []string{"redis-server", "--protected-mode", "no", "--save", ""} // in a namespace without a way out
		needed = []string{f.peer, f.Shared[0]}
		f.Setup = func(dir string, addresses []netip.Addr, hooks string) ([]chaos.Server, error) {
			return chaosPeers(dir, f.peer, addresses, hooks)
		}
	}
	for _, program := range append(needed, cmp.Or(f.former, needed[0])) {
		if _, err := exec.LookPath(program); err != nil {
			return fmt.Errorf("%w: see 'meridian chaos --help'", err)
		}
	}
	if f.Native {
		f.Browser = []string{"node", filepath.Join(f.sdk, "native.mjs")}
		return needNativeSDK(f.sdk)
	}
	return needBrowsers(f.web)
}

// needNativeSDK says what this machine lacks for the callers of --native.
func needNativeSDK(dir string) error {
	if _, err := os.Stat(filepath.Join(dir, "native.mjs")); err != nil {
		return fmt.Errorf("no native.mjs in %q: run this in Meridian's source directory, or use --sdk", dir)
	}
	if _, err := os.Stat(filepath.Join(dir, "node_modules", "@livekit", "rtc-node")); err != nil {
		return fmt.Errorf("the package @livekit/rtc-node is missing: run 'npm ci' in %q", dir)
	}
	if _, err := exec.LookPath("node"); err != nil {
		return errors.New("native callers run in Node: install nodejs")
	}
	return nil
}

func (f *chaosFlags) run(cmd *cobra.Command) error {
	for _, dir := range []string{filepath.Dir(f.out), filepath.Dir(f.figure), filepath.Clean(f.Logs)} { // now, not after an hour
		if err := os.MkdirAll(dir, 0o750); err != nil {
			return err
		}
	}
	cmd.PrintErrf("seed %d\n", f.Seed)
	first, second := "the helper", "plain SDK"
	if f.Native {
		first, second = "one peer connection", "two"
	}
	report, err := chaos.Run(cmd.Context(), f.Config, func(done, total int, t chaos.Trial) {
		cmd.PrintErrf("%d of %d, %s of %s: audio/video missing with %s %.0f/%.0f ms, %s %.0f/%.0f, others %.0f/%.0f; whole after %.0f; machine stalled %.0f %s\n",
			done, total, t.Fault, t.Victim, first, t.Helper.Audio, t.Helper.Video, second, t.Plain.Audio, t.Plain.Video, t.Others.Audio, t.Others.Video, t.Whole, t.Stall, strings.Join(t.Violations, "; "))
		if t.Repeated {
			cmd.PrintErrln("the machine stalled: repeating the trial")
		} else if done == total && !f.Peer {
			cmd.PrintErrln("waiting for the last events, and for the rooms to end")
		}
	})
	if len(report.Trials) == 0 {
		return err
	}
	err = errors.Join(err, cli.SaveJSON(f.out, report))
	if wrong := report.AllViolations(); len(wrong) > 0 {
		err = errors.Join(err, fmt.Errorf("with seed %d:\n  %s", f.Seed, strings.Join(wrong, "\n  ")))
	}
	return errors.Join(err, f.present(cmd, report))
}

func (f *chaosFlags) showFiles(cmd *cobra.Command, files []string) error {
	if len(files) == 0 {
		return errors.New("--show needs the files that --out has written")
	}
	reports := make([]chaos.Report, len(files))
	for i, name := range files {
		text, err := userinput.ReadFile(name)
		if err != nil {
			return err
		}
		if err := json.Unmarshal(text, &reports[i]); err != nil || len(reports[i].Trials) == 0 {
			return errors.Join(fmt.Errorf("%s is not a file of 'meridian chaos --out'", name), err)
		}
	}
	return f.present(cmd, reports...)
}

func (f *chaosFlags) present(cmd *cobra.Command, reports ...chaos.Report) error {
	figure := func(w io.Writer, reports []chaos.Report) error { return chaos.WriteFigure(w, reports...) }
	return errors.Join(chaos.WriteTable(cmd.OutOrStdout(), reports...), cli.SaveResult(f.figure, reports, figure))
}
