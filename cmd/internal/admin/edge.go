package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/nodeapi"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/userinput"
	"github.com/meridian-sfu/meridian/node/api"
)

// knownRegion returns an error if the mesh has no edge in the requested region.
func knownRegion(region string, edges []api.Edge) error {
	var there []string
	for _, e := range edges {
		there = append(there, string(e.Region))
	}
	slices.Sort(there)
	there = slices.Compact(there)
	if region == "" || len(there) == 0 || slices.Contains(there, region) {
		return nil
	}
	if near := userinput.Nearest(region, there); near != "" {
		return cli.UsageError("--region: the mesh has no edge in %q: did you mean %s? Its regions are %s", region, near, strings.Join(there, ", "))
	}
	return cli.UsageError("--region: the mesh has no edge in %q: its regions are %s", region, strings.Join(there, ", "))
}

// edgeFlags are the flags of 'meridian edge'.
type edgeFlags struct {
	nodeapi.Flags
	region, clientIP, room, project string
	probe, refresh, json            bool
}

func newEdgeCommand() *cobra.Command {
	var f edgeFlags
	cmd := &cobra.Command{
		Use:   "edge",
		Short: "List the nodes that clients can connect to (the edges), nearest first",
		Long: `Lists the edges in the order that the mesh gives to this machine, and says why the first one is the first.

With --probe it measures up to 64 edges at once, without their handshakes, and lists them in the measured order. An edge that does not answer
within 3s, or is not ready, comes last and has no rtt_ms. The results are kept for this network for 10 minutes, in the user's cache directory.`,
		Example: `  meridian edge --url https://any-node.example.org
  meridian edge --probe --json
  meridian edge --client-ip 81.2.69.142 --room standup   # with the admin token, or under 'meridian dev'`,
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd.Context(), cmd.OutOrStdout()) },
	}
	f.Add(cmd, "URL of any node of the mesh")
	f.AddAdminToken(cmd)
	fl := cmd.Flags()
	fl.StringVar(&f.region, "region", "", "put this region first")
	fl.StringVar(&f.clientIP, "client-ip", "", "rank for a client with this address (needs the admin token, or http.allow_fake_address as in 'meridian dev')")
	fl.StringVar(&f.room, "room", "", "rank for a client of this room (needs the admin token, or http.open_status as in 'meridian dev')")
	fl.StringVar(&f.project, "project", "", "the project of --room (default: default)")
	fl.BoolVar(&f.probe, "probe", false, "measure the RTTs from this machine, and order the edges by them")
	fl.BoolVar(&f.refresh, "refresh", false, "as --probe, but without cached results")
	fl.BoolVar(&f.json, "json", false, "print JSON")
	return cmd
}

func (f *edgeFlags) run(ctx context.Context, w io.Writer) error {
	f.region = strings.ToLower(strings.TrimSpace(f.region))
	answer, err := f.list(ctx)
	if err != nil {
		return err
	}
	if err := knownRegion(f.region, answer.Edges); err != nil {
		return err
	}
	var results map[string]probeResult
	if (f.probe || f.refresh) && len(answer.Edges) > 0 {
		network, chosen := answer.Client.Network, mesh.Region(f.region)
		if f.clientIP != "" {
			network = "" // It is not that of this machine.
		}
		if answer.Why != nil && answer.Why.Reason == "rule" {
			chosen = answer.Edges[0].Region
		}
		if results, err = probeEdges(ctx, http.DefaultClient, answer.Edges, network, f.refresh); err != nil {
			return err
		}
		orderByProbes(answer, results, chosen)
		if first := answer.Edges[0]; first.RTTMs == nil {
			return &cli.ExitError{Code: cli.ExitUnreachable, Err: fmt.Errorf("no edge answers at its URL (%s: %s)\ncheck http.url of the nodes, and the firewall", first.HTTP, results[first.HTTP].Failure)}
		}
	}
	if f.json {
		return cli.PrintJSON(w, answer)
	}
	if len(answer.Edges) == 0 {
		return errors.New("the mesh has no healthy edge")
	}
	return printEdges(w, answer, results)
}

// list asks the node. It fails if the node would ignore --client-ip or --room.
func (f *edgeFlags) list(ctx context.Context) (*api.Edges, error) {
	if _, err := netip.ParseAddr(f.clientIP); f.clientIP != "" && err != nil {
		return nil, cli.UsageError("--client-ip: %q is not an IP address: use one like 203.0.113.7 or 2001:db8::7", f.clientIP)
	}
	if f.project != "" && f.room == "" {
		return nil, cli.UsageError("--project needs --room: without a room, all projects have the same edges")
	}
	client, err := f.Client()
	if err != nil {
		return nil, err
	}
	if f.clientIP == "" && f.room == "" {
		client.API.Token = "" // the list is public
	}
	query := url.Values{"explain": {"1"}}
	for name, value := range map[string]string{"region": f.region, "client_ip": f.clientIP, "room": f.room, "project": f.project} {
		if value != "" {
			query.Set(name, value)
		}
	}
	var answer api.Edges
	if err := client.Do(ctx, http.MethodGet, "/v1/edges?"+query.Encode(), nodeapi.Timeout, &answer); err != nil {
		return nil, err
	}
	if f.room != "" && answer.Why == nil && len(answer.Edges) > 0 {
		return nil, fmt.Errorf("%s runs an older release, which ignores --room: ask a newer node", client.API.Base)
	}
	if f.clientIP == "" {
		return &answer, nil
	}
	// The answer does not have the client's address. But a node of any release refuses a malformed one only if it heeds the parameter.
	var refused *nodeapi.ResponseError
	switch err := client.Send(ctx, http.MethodGet, "/v1/edges?client_ip=none", nodeapi.Timeout, nil); {
	case err == nil && answer.Why == nil:
		return nil, fmt.Errorf("%s ignores --client-ip: it runs an older release, which needs http.allow_fake_address for that", client.API.Base)
	case err == nil:
		return nil, fmt.Errorf("%s ignores --client-ip: pass http.admin_token of its configuration with --admin-token or MERIDIAN_ADMIN_TOKEN", client.API.Base)
	case !errors.As(err, &refused) || refused.Status != http.StatusBadRequest:
		return nil, &cli.ExitError{Code: cli.ExitUnreachable, Err: client.Explain(err)}
	}
	return &answer, nil
}

// printEdges prints the table, and below it the reasons. results is nil unless the edges were measured.
func printEdges(out io.Writer, answer *api.Edges, results map[string]probeResult) error {
	var text strings.Builder
	w := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	measured, reason := "", "Why"
	if results != nil {
		measured, reason = "MEASURED RTT\t", "For clients that do not measure"
	}
	_, _ = fmt.Fprintf(w, "NODE\tREGION\tURL\tDISTANCE\tEXPECTED RTT\t%sLOAD\t\n", measured)
	var age time.Duration
	for _, e := range answer.Edges {
		var notes []string
		if e.Draining {
			notes = append(notes, "draining")
		}
		if results != nil {
			measured = cmp.Or(figure("%.1f ms", e.RTTMs), "none") + "\t"
			if r, ok := results[e.HTTP]; ok {
				age, notes = max(age, time.Since(r.At)), append(notes, r.Failure)
			} else {
				notes = append(notes, "not measured")
			}
		}
		_, _ = fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s%.0f %%\t%s\n", e.Node, e.Region, e.URL, cmp.Or(figure("%.0f km", e.DistanceKM), "unknown"),
			cmp.Or(figure("%.0f ms", e.ExpectedRTTMs), "unknown"), measured, 100*e.Load, strings.TrimSpace(strings.Join(notes, " ")))
	}
	if err := w.Flush(); err != nil {
		return err
	}
	if age > probeTimeout {
		fmt.Fprintf(&text, "\nMeasured %v ago in this network. --refresh measures again.\n", age.Round(time.Second))
	}
	if why := answer.Why; why != nil {
		fmt.Fprintf(&text, "\n%s: %s\n", reason, why.Text)
	}
	var shown []mesh.Region
	for _, e := range answer.Edges {
		if e.Score != nil && e.Score.Learned != nil && !slices.Contains(shown, e.Region) {
			shown = append(shown, e.Region)
			fmt.Fprintf(&text, "Learned for %s: %s\n", e.Region, describeLearned(e.Score.Learned))
		}
	}
	_, err := io.WriteString(out, text.String())
	return err
}

// figure formats a number, and returns nothing for nil.
func figure(format string, x *float64) string {
	if x == nil {
		return ""
	}
	return fmt.Sprintf(format, *x)
}

func describeLearned(l *api.Learned) string {
	calls, whose := fmt.Sprintf("%.0f calls", l.Calls), "this network"
	if l.Calls < 1.5 {
		calls = "1 call"
	}
	if l.OfProvider {
		whose += "'s provider"
	}
	age := time.Duration(l.AgeMs * float64(time.Millisecond)).Round(time.Second)
	text := fmt.Sprintf("%.0f ± %.0f ms, %.1f %% loss, %s from %s, the last %v ago", l.RTTMs, l.SpreadMs, 100*l.Loss, calls, whose, age)
	if !l.Trusted {
		text += " (too few to overrule the map)"
	}
	return text
}
