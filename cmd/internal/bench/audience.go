package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"time"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/cmd/internal/bench/audience"
	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/devmesh"
	"github.com/meridian-sfu/meridian/internal/apiclient"
	"github.com/meridian-sfu/meridian/internal/osprocess"
)

type audienceFlags struct {
	joining                 audience.Joining
	viewing                 audience.Viewing
	media, json             bool
	regions, peer, baseline string
	port                    int
}

// startServer starts one of the servers that a benchmark compares.
type startServer func() (s audience.Server, stop func(), err error)

func newAudienceCommand() *cobra.Command {
	var f audienceFlags
	cmd := &cobra.Command{
		Use:   "audience",
		Short: "Measure one room with thousands of listeners",
		Long: `Starts a mesh on this machine ('meridian dev', with the default limits). Listeners join one room over WebSockets at a steady rate,
spread over the nodes, and only signal. For each thousand it prints how long a join takes until its JoinResponse, and the CPU time
of all nodes for a join, which includes their work for those who are there. It fails if a listener of Meridian does not get in or is
disconnected. Meridian counts such listeners, but does not announce them to each other, because their media never connects.

With --media, viewers receive the camera and the microphone of one speaker. Their number is doubled, each time with a new server, until
loss or latency passes its bound, and is then narrowed down to an eighth. Every viewer learns of all others, unless they are --hidden.
The viewers run on this machine too, so the result is that of the machine, and a server alone on it would hold more.

With --peer or --baseline the same is measured for that binary, after Meridian. Progress goes to stderr. CPU time needs Linux.`,
		Example: `  meridian bench audience
  meridian bench audience --listeners 3000 --rate 100 --regions us-east --peer ./livekit-server
  meridian bench audience --media --hidden --peer ./livekit-server`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}
	fl := cmd.Flags()
	fl.IntVar(&f.joining.Listeners, "listeners", 10_000, "listeners that only signal")
	fl.Float64Var(&f.joining.Rate, "rate", 300, "joins per second of these listeners")
	cli.DurationVar(fl, &f.joining.Stay, "stay", 5*time.Second, "how long they stay after the last join")
	cli.DurationVar(fl, &f.joining.Patience, "patience", 10*time.Second, "time after which a join has failed")
	fl.BoolVar(&f.joining.Hidden, "hidden", false, "give listeners and viewers the grant hidden")
	fl.BoolVar(&f.media, "media", false, "search for the most viewers of one speaker instead")
	fl.IntVar(&f.viewing.First, "viewers", 100, "with --media: viewers of the first trial")
	fl.IntVar(&f.viewing.Last, "max-viewers", 6400, "with --media: viewers of the largest trial")
	cli.ParsedVar(fl, &f.viewing.VideoRate, "video-rate", "1M", parseBitrate, "with --media: bits per second of the camera")
	cli.DurationVar(fl, &f.viewing.Duration, "duration", 10*time.Second, "with --media: measured time of a trial")
	cli.ParsedVar(fl, &f.viewing.MaxLoss, "max-loss", "0.1%", parseShare, "with --media: the share of packets that may be lost, before retransmission and FEC")
	cli.DurationVar(fl, &f.viewing.MaxDelay, "max-delay", 200*time.Millisecond, "with --media: the latency from speaker to viewer that is allowed at p99")
	fl.StringVar(&f.regions, "regions", "", "regions of the mesh, as for 'meridian dev' (default: three, and one with --media)")
	fl.StringVar(&f.peer, "peer", "", "binary of a LiveKit server to compare with")
	fl.StringVar(&f.baseline, "baseline", "", "binary of another release of Meridian to compare with")
	fl.IntVar(&f.port, "port", devmesh.BasePort+1000, "HTTP port of the first node, and of LiveKit")
	fl.BoolVar(&f.json, "json", false, "print JSON instead of tables")
	return cmd
}

func (f *audienceFlags) check() error {
	f.viewing.Hidden, f.viewing.Patience = f.joining.Hidden, f.joining.Patience
	if f.media {
		f.regions = cmp.Or(f.regions, "us-east")
	}
	f.regions = cmp.Or(f.regions, "us-east,eu-west,ap-south")
	if _, err := devmesh.ParseRegions(f.regions, f.port); err != nil {
		return fmt.Errorf("--regions: %w", err)
	}
	for flag, program := range map[string]string{"--peer": f.peer, "--baseline": f.baseline} {
		if _, err := exec.LookPath(program); program != "" && err != nil {
			return fmt.Errorf("%s must name a binary: %w", flag, err)
		}
	}
	return errors.Join(f.joining.Validate(), f.viewing.Validate())
}

func (f *audienceFlags) run(cmd *cobra.Command) error {
	if err := f.check(); err != nil {
		return cli.UsageError("%w\nsee 'meridian bench audience --help'", err)
	}
	servers := []startServer{f.mesh(cmd, "meridian", cli.Executable())}
	if f.baseline != "" {
		servers = append(servers, f.mesh(cmd, "baseline", f.baseline))
	}
	if f.peer != "" {
		servers = append(servers, func() (audience.Server, func(), error) { return startPeer(cmd.Context(), f.peer, f.port) })
	}
	progress := func(line string) { _, _ = fmt.Fprintln(cmd.ErrOrStderr(), line) }
	if f.media {
		return f.view(cmd, servers, progress)
	}
	return f.join(cmd, servers, progress)
}

func (f *audienceFlags) join(cmd *cobra.Command, servers []startServer, progress func(string)) (err error) {
	var results []audience.Joined
	text := ""
	for _, start := range servers {
		server, stop, startErr := start()
		if err = startErr; err != nil {
			break
		}
		var res audience.Joined
		res, err = audience.Join(cmd.Context(), server, f.joining, progress)
		stop()
		if results, text = append(results, res), text+res.String()+"\n"; err != nil {
			break
		}
	}
	if err == nil && results[0].Failed > 0 {
		err = fmt.Errorf("%d of %d listeners failed", results[0].Failed, results[0].Listeners)
	}
	return errors.Join(err, f.print(cmd, results, text))
}

func (f *audienceFlags) view(cmd *cobra.Command, servers []startServer, progress func(string)) (err error) {
	var results []audience.Viewed
	for _, start := range servers {
		var res audience.Viewed
		if res, err = audience.MostViewers(cmd.Context(), start, f.viewing, progress); len(res.Trials) > 0 { // also of a search that was interrupted
			results = append(results, res)
		}
		if err != nil {
			break
		}
	}
	if err == nil && results[0].Most.Viewers == 0 {
		err = fmt.Errorf("not one viewer was served: %s", results[0].Limit.Problem)
	}
	return errors.Join(err, f.print(cmd, results, f.viewing.Table(results)))
}

func (f *audienceFlags) print(cmd *cobra.Command, results any, text string) error {
	if f.json {
		return cli.PrintJSON(cmd.OutOrStdout(), results)
	}
	_, err := io.WriteString(cmd.OutOrStdout(), text)
	return err
}

// mesh returns the function that starts a mesh of a release's program.
func (f *audienceFlags) mesh(cmd *cobra.Command, name, program string) startServer {
	return func() (audience.Server, func(), error) {
		dev, err := devmesh.Start(cmd.Context(), cmd.ErrOrStderr(), []string{program}, f.regions, f.port)
		return audience.Server{Name: name, URLs: dev.URLs, PIDs: dev.PIDs, Key: devmesh.Key, Secret: devmesh.Secret}, dev.Stop, err
	}
}

// peerStartTimeout is how long a LiveKit server may take until it answers.
const peerStartTimeout = 30 * time.Second

// startPeer runs a LiveKit server on loopback, and waits until it answers.
func startPeer(ctx context.Context, program string, port int) (s audience.Server, stop func(), err error) {
	url := fmt.Sprintf("127.0.0.1:%d", port)
	client := apiclient.Client{HTTP: &http.Client{Timeout: time.Second}, Base: "http://" + url}
	probe := func(ctx context.Context) error { return client.Get(ctx, "/", nil) }
	if probe(ctx) == nil {
		return s, nil, fmt.Errorf("another server listens on %s: choose another --port", url)
	}
	config := fmt.Sprintf(`{port: %d, bind_addresses: [127.0.0.1], keys: {%s: %s}, logging: {level: error}, rtc: {tcp_port: %d, udp_port: %d,
 use_external_ip: false, node_ip: 127.0.0.1, enable_loopback_candidate: true, ips: {includes: [127.0.0.1/32]}}}`, port, devmesh.Key, devmesh.Secret, port+1, port+2)
	cmd := exec.CommandContext(ctx, program, "--config-body", config) //nolint:gosec // a program that its user names
	cmd.WaitDelay = time.Second                                       // the children of a wrapper script may keep its output open
	peer, err := osprocess.Start(program, cmd, nil)
	if err != nil {
		return s, nil, fmt.Errorf("--peer: %w", err)
	}
	if err := peer.AwaitReady(ctx, peerStartTimeout, probe); err != nil {
		peer.Kill()
		return s, nil, fmt.Errorf("--peer did not begin to answer on %s: is it LiveKit's server?\n%w", url, err)
	}
	s = audience.Server{Name: "peer", URLs: []string{"ws://" + url}, PIDs: []int{peer.PID()}, Key: devmesh.Key, Secret: devmesh.Secret}
	return s, peer.Kill, nil
}
