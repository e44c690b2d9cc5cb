package serve

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/config"
	"github.com/meridian-sfu/meridian/cmd/internal/config/livekitconfig"
	"github.com/meridian-sfu/meridian/cmd/internal/nodeapi"
	"github.com/meridian-sfu/meridian/internal/disk"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/services/recording/storage"
)

// doctorTime limits the duration of all checks together.
const doctorTime = 15 * time.Second

func newDoctorCommand() *cobra.Command {
	var from config.Source
	var adminToken string
	var asJSON bool
	cmd := &cobra.Command{
		Use:        "doctor FILE",
		SuggestFor: []string{"diagnose", "test", "health"},
		Short:      "Check what clients will encounter at this node, before the first call",
		Long: `Runs the checks of 'meridian check-config', then checks the network: the addresses offered to clients, whether other nodes can reach
them, the node's URL and its mesh port, whether DNS points here, whether clients will accept the certificate, the path MTU to other
nodes, whether the clocks agree, and whether recording.storage takes a file. Run it on the node's machine, as the same user as the node.

A running node is asked to check itself, at its port on this machine, with http.admin_token. If the node is stopped, its ports are opened
for some seconds. Only mesh.seeds, media.stun_servers, the other nodes and the host names in the configuration are contacted.
It takes at most 15 seconds. Exit code 0: nothing prevents clients from connecting; 2: something does.`,
		Example: "  meridian doctor /etc/meridian/meridian.yaml",
		Args:    cli.Takes("config"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if from.File == "" && !from.WithoutFile() {
				return config.ErrMissing
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), doctorTime)
			defer cancel()
			found := examineNode(ctx, from, adminToken)
			if err := printFindings(cmd.OutOrStdout(), found, asJSON); err != nil {
				return err
			}
			problems := 0
			for _, f := range found {
				if f.State == api.FindingProblem {
					problems++
				}
			}
			if problems > 0 {
				return cli.UsageError("%d of %d checks found a problem", problems, len(found))
			}
			return nil
		},
	}
	from.AddFlags(cmd, "configuration file: a meridian.yaml or a livekit.yaml")
	cmd.Flags().StringVar(&adminToken, "admin-token", "", "the running node's admin token (default: MERIDIAN_ADMIN_TOKEN, else that of the configuration)")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

func printFindings(out io.Writer, found []api.Finding, asJSON bool) error {
	if asJSON {
		return cli.PrintJSON(out, api.Examination{Findings: found})
	}
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	for _, f := range found {
		_, _ = fmt.Fprintf(w, "%s\t%s\t%s\n", f.State, f.Check, strings.ReplaceAll(f.Text, "\n", "; "))
	}
	return w.Flush()
}

// checkup collects findings.
type checkup []api.Finding

func (r *checkup) say(check, state, format string, args ...any) {
	*r = append(*r, api.Finding{Check: check, State: state, Text: fmt.Sprintf(format, args...)})
}

// examineNode runs all checks. Problems of the configuration come first, and are the only ones if the node cannot start with it.
func examineNode(ctx context.Context, from config.Source, adminToken string) []api.Finding {
	var r checkup
	c, err := from.Read()
	f, cfg, name := c.File, c.Node, from.Name()
	if err != nil {
		for line := range strings.SplitSeq(err.Error(), "\n") {
			if !strings.HasPrefix(line, name) || !strings.HasSuffix(line, ":") { // not the heading
				r.say("config", api.FindingProblem, "%s", line)
			}
		}
		return r
	}
	running, dataErr := node.DryRunData(cfg)
	files := config.CheckFiles(&f, &cfg)
	files.CheckStart(ctx, cfg)
	for _, w := range slices.Concat(c.DescribeTranslation(livekitconfig.Unhonoured), config.StrayVariables(os.Environ()), files.Warnings) {
		r.say("config", api.FindingWarning, "%s", w)
	}
	for _, err := range files.Errs {
		r.say("config", api.FindingProblem, "%s", err)
	}
	switch {
	case len(files.Errs) > 0 || dataErr != nil:
		return r
	case running:
		r.say("config", api.FindingOK, "%s is valid, and node %s is running", name, cfg.ID)
	default:
		r.say("config", api.FindingOK, "%s is valid, and the ports of node %s are free", name, cfg.ID)
	}
	if disk.Check(cfg.DataDir) == nil { // otherwise it is among the warnings
		r.say("disk", api.FindingOK, "there is enough space in %s", cfg.DataDir)
	}
	cfg, public := node.ExamineAddress(ctx, cfg, running)
	if r = append(r, public...); slices.ContainsFunc(public, func(f api.Finding) bool { return f.State == api.FindingProblem }) {
		return r
	}
	offered := r.addresses(cfg)

	names := make(chan checkup, 1)
	go func() {
		var n checkup
		n.dns(ctx, &cfg, offered)
		names <- n
	}()
	stored := make(chan checkup, 1)
	go func() { stored <- examineStorage(ctx, cfg.Media.Recording.Storage) }()
	var outside []api.Finding
	if running {
		outside = askRunning(ctx, &cfg, adminToken)
	} else {
		outside = node.Examine(ctx, cfg)
	}
	r = append(r, outside...)
	reached := slices.ContainsFunc(outside, func(f api.Finding) bool { return f.Check == "http" && f.State == api.FindingOK })
	for _, f := range <-names {
		if f.Check == "dns" && f.State == api.FindingWarning && reached {
			f.State = api.FindingOK // there is a proxy or NAT, and it leads to this node
		}
		r = append(r, f)
	}
	r.certificates(ctx, &cfg, running)
	return append(r, <-stored...)
}

// examineStorage writes, reads and deletes a file in the storage of recordings, if one is configured. Calls work without it.
func examineStorage(ctx context.Context, cfg storage.Config) (r checkup) {
	if cfg.Folder == "" && cfg.S3.Bucket == "" {
		return nil
	}
	store, err := storage.Open(cfg)
	if err == nil {
		err = store.Check(ctx)
	}
	if err != nil {
		r.say("storage", api.FindingWarning, "recordings and HLS will not work: %s", err)
	} else {
		r.say("storage", api.FindingOK, "recordings can be stored in %s", store.Location(""))
	}
	return r
}

// addresses reports the addresses offered to clients for media.
func (r *checkup) addresses(cfg node.Config) []netip.Addr {
	offer, err := cfg.MediaOffer()
	if err != nil {
		r.say("addresses", api.FindingProblem, "%s", err)
		return nil
	}
	for _, l := range offer.LeftOut {
		if l.Waiting || slices.Contains(cfg.Media.Addresses, l.Addr) {
			r.say("addresses", api.FindingWarning, "clients are not offered %s", l)
		}
	}
	var list []string
	for _, a := range offer.Addresses {
		list = append(list, a.String())
	}
	r.say("addresses", api.FindingOK, "clients are offered %s for media", strings.Join(list, ", "))
	return offer.Addresses
}

// askRunning asks the running node to check itself.
func askRunning(ctx context.Context, cfg *node.Config, token string) []api.Finding {
	var r checkup
	if token = cmp.Or(token, os.Getenv("MERIDIAN_ADMIN_TOKEN"), cfg.HTTP.AdminToken); token == "" {
		r.say(api.CheckReachability, api.FindingWarning, "the running node checks itself only with its admin token: set http.admin_token or MERIDIAN_HTTP_ADMIN_TOKEN, or stop the node and run this again")
		return r
	}
	var seen api.Examination
	err := nodeapi.NewLocalClient(cfg, token).Do(ctx, http.MethodGet, "/v1/examine", doctorTime, &seen)
	if err != nil {
		r.say(api.CheckReachability, api.FindingWarning, "the running node could not check itself: %s", explainExamine(err))
	}
	return append(r, seen.Findings...)
}

func explainExamine(err error) string {
	var refused *nodeapi.ResponseError
	if errors.As(err, &refused) && refused.Status == http.StatusNotFound {
		return "its release is older: restart it with this one"
	}
	return err.Error()
}
