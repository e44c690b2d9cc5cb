package bench

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/bench/load"
	"github.com/meridian-sfu/meridian/cmd/internal/cli"
)

// loadFlags holds the flags as entered.
type loadFlags struct {
	load.Scenario
	out     string
	json    bool
	show    bool
	compare bool
	details bool
	floor   uint16
}

func newLoadCommand() *cobra.Command {
	f := loadFlags{Scenario: load.DefaultScenario()}
	cmd := &cobra.Command{
		Use:   "load",
		Short: "Load test a server with publishers and subscribers, and measure quality and CPU cost",
		Long: `Joins rooms of a running mesh, or of any server that supports LiveKit client SDKs, as many publishers and subscribers. Reports loss,
latency, bitrate, freezes and time to the first frame, and the server's CPU time and memory if its PID is given. With --joins,
subscribers join one after the other and leave again, and the keyframe requests that reach the publisher are counted. The traffic goes to
the servers you name, so use only your own. Progress goes to stderr.

A camera sends three simulcast encodings of 2 Mbit/s, 500 and 125 kbit/s in packets of 1100 bytes, a microphone 50 packets of 100 bytes a
second. --room NAME --subscribers 0 publishes for browsers in that room. To load a server's core from one other, --unread 0.9 discards the
media of 90 % of the subscribers unread; garbage collection then delays packets by up to 100 ms, so run for minutes.

Results:
  CPU µs/packet   the servers' CPU time for each packet received. Pin server and generator to different cores (taskset). Servers need
                  10 to 25 % less with this generator than with a process for each client
  loss            packets that never arrived; repaired: those that arrived after newer ones
  freezes         gaps between frames of three times the usual one, or 150 ms longer, unless the server announced a pause
  complete        the share that arrived of microphones and best encodings; lower if a server sends lower resolutions or fewer speakers
  latency         from the publisher's write to the subscriber's read, without what a late generator sent in a burst (delay_left_out);
                  delay_by_cpu_cores groups it by the server's load
  first frame     from the first byte of signalling to the last packet of a complete keyframe`,
		Example: `  meridian bench load --url ws://127.0.0.1:7880 --key devkey --secret S --server-pid 4711 --subscribers 200 --duration 20s
  meridian bench load --url ws://127.0.0.1:7880 --key devkey --secret S --media audio --publishers 10 --subscribers 50
  meridian bench load --url ws://127.0.0.1:7880 --key devkey --secret S --server-pid 4711 --sessions 2000 --session-rate 100
  meridian bench load --show results/*.json
  meridian bench load --urls ws://us:7880,ws://eu:7880,ws://ap:7880 --key K --secret S --joins 1000 --join-window 60s --stay 5s`,
		Args: func(_ *cobra.Command, args []string) error {
			if (f.show || f.compare) != (len(args) > 0) {
				return cli.UsageError("file arguments need --show or --compare, and these need files\nsee 'meridian bench load --help'")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if f.show || f.compare {
				return f.showFiles(cmd.OutOrStdout(), args)
			}
			if f.floor != 0 {
				return f.runFloor(cmd)
			}
			return f.run(cmd)
		},
	}
	fl := cmd.Flags()
	fl.StringSliceVar(&f.URLs, "url", nil, "address of a server: ws://host:port or wss://host; several for a mesh")
	fl.StringSliceVar(&f.URLs, "urls", nil, "the same as --url")
	fl.Uint16Var(&f.floor, "floor", 0, "port of 'meridian bench floor', in place of --url: measure only its CPU")
	fl.StringVar(&f.Key, "key", os.Getenv("MERIDIAN_API_KEY"), "API key (default: MERIDIAN_API_KEY)")
	fl.StringVar(&f.Secret, "secret", "", "API secret (default: MERIDIAN_API_SECRET)")
	fl.IntSliceVar(&f.ServerPIDs, "server-pid", nil, "process ID of the server on this machine, for its CPU time and memory; several are added up")
	fl.StringVar(&f.Room, "room", "", "name of the room, so that others can join it too (default: a new one)")
	fl.StringVar(&f.Name, "name", "publisher", "prefix of the publishers' identities; generators that share a room need different ones")
	fl.IntVar(&f.Rooms, "rooms", f.Rooms, "number of rooms")
	fl.IntVar(&f.Publishers, "publishers", f.Publishers, "total number of publishers")
	fl.IntVar(&f.Subscribers, "subscribers", f.Subscribers, "total number of subscribers; 0 with --room only publishes")
	fl.StringVar(&f.Media, "media", f.Media, "what publishers send: video, audio or both")
	fl.IntVar(&f.Encodings, "encodings", f.Encodings, "simulcast encodings of a camera, 1 to 3")
	cli.ParsedVar(fl, &f.VideoRate, "rate", "2M", parseBitrate, "bitrate of the highest encoding; each lower one has a quarter")
	cli.ParsedVar(fl, &f.AudioRate, "audio-rate", "40k", parseBitrate, "bitrate of speaking publishers")
	fl.IntVar(&f.Speakers, "speakers", 0, "number of speaking publishers per room, the others are silent; 0: all")
	fl.Float64Var(&f.Unread, "unread", 0, "share of subscribers whose media is discarded unread, so that one core can load a whole server core; the others are measured (Linux)")
	fl.BoolVar(&f.Relayed, "relayed", false, "send all media through the server's TURN over plain TCP, as 'meridian dev' offers it")
	fl.StringVar(&f.Layout, "layout", f.Layout, "what subscribers show: "+strings.Join(load.Layouts(), ", "))
	fl.Float64Var(&f.Churn, "churn", 0, "changes per second: subscribers leave and return, publishers mute, resolutions change")
	cli.DurationVar(fl, &f.MuteStorm, "mute-storm", 0, "interval at which all publishers mute at once for a second; 0: never")
	cli.DurationVar(fl, &f.Warmup, "warmup", f.Warmup, "time between the last join and the start of the measurement")
	cli.DurationVar(fl, &f.Duration, "duration", f.Duration, "measured time; 0: until every subscriber has received media")
	fl.IntVar(&f.Joins, "joins", 0, "number of subscribers who join one after the other and leave again, instead of --subscribers and --duration")
	cli.DurationVar(fl, &f.JoinWindow, "join-window", f.JoinWindow, "time over which --joins are distributed")
	cli.DurationVar(fl, &f.Stay, "stay", f.Stay, "how long each of --joins stays")
	fl.IntVar(&f.Sessions, "sessions", 0, "number of additional clients that join during the measurement and only signal, in rooms of ten")
	fl.Float64Var(&f.SessionRate, "session-rate", f.SessionRate, "how many --sessions join per second")
	fl.IntVar(&f.Parallel, "parallel", f.Parallel, "number of clients that connect at the same time at the start")
	fl.DurationVar(&f.Patience, "patience", f.Patience, "how long a client may take to connect and to get its first packet")
	fl.BoolVar(&f.Strict, "strict", false, "stop as soon as a subscriber cannot join at the start")
	fl.IntVar(&f.Sample, "sample", f.Sample, "decrypt one of this many packets to measure its latency")
	fl.BoolVar(&f.json, "json", false, "print one JSON object instead of a table")
	fl.BoolVar(&f.details, "details", false, "include a line for each subscriber in the JSON")
	fl.BoolVar(&f.show, "show", false, "measure nothing: print the table of the given --out files")
	fl.BoolVar(&f.compare, "compare", false, "measure nothing: compare the given --out files …-meridian.json with …-peer.json")
	fl.StringVar(&f.out, "out", "", "file for the JSON, including a line for each subscriber")
	return cmd
}

func (f *loadFlags) run(cmd *cobra.Command) error {
	if f.Secret == "" {
		f.Secret = os.Getenv("MERIDIAN_API_SECRET")
	}
	if err := f.Validate(); err != nil {
		return cli.UsageError("%w\nsee 'meridian bench load --help'", err)
	}
	r, err := load.Run(cmd.Context(), f.Scenario, func(p load.Progress) {
		left := ""
		if p.Left > 0 {
			left = fmt.Sprintf(", %v left", p.Left.Round(time.Second))
		}
		_, _ = fmt.Fprintf(cmd.ErrOrStderr(), "%v %s%s: %d publishers, %d subscribers (%d failed), %d packets\n",
			p.Elapsed.Round(time.Second), p.Stage, left, p.Publishers, p.Subscribers, p.Failed, p.Packets)
	})
	if err != nil && r.SubscribersConnected == 0 {
		return err
	}
	return errors.Join(err, f.print(cmd.OutOrStdout(), r), cli.SaveJSON(f.out, r))
}

func (f *loadFlags) print(w io.Writer, r load.Result) error {
	if !f.json {
		return load.WriteTable(w, []load.Row{{Name: strings.Join(r.URLs, " "), Result: r}})
	}
	if !f.details {
		r.PerSubscriber = nil
	}
	return cli.PrintJSON(w, r)
}

// showFiles prints earlier results, one line per file or pair of files.
func (f *loadFlags) showFiles(w io.Writer, files []string) error {
	var rows []load.Row
	for _, name := range files {
		row := load.Row{Name: strings.TrimSuffix(filepath.Base(name), ".json")}
		if err := cli.ReadJSON(name, &row.Result); err != nil {
			return err
		}
		rows = append(rows, row)
	}
	if f.compare {
		return load.WriteComparison(w, rows)
	}
	return load.WriteTable(w, rows)
}
