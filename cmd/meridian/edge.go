package main

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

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
		return usageError("--region: the mesh has no edge in %q: did you mean %s? Its regions are %s", region, near, strings.Join(there, ", "))
	}
	return usageError("--region: the mesh has no edge in %q: its regions are %s", region, strings.Join(there, ", "))
}

func newEdgeCommand() *cobra.Command {
	var flags nodeFlags
	var region, clientIP string
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "edge",
		Short: "List the nodes that clients can connect to (the edges), nearest first",
		Example: `  meridian edge --url https://any-node.example.org
  meridian edge --client-ip 81.2.69.142   # a mesh under 'meridian dev' believes it`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			query := url.Values{}
			region = strings.ToLower(strings.TrimSpace(region))
			if region != "" {
				query.Set("region", region)
			}
			if clientIP != "" {
				query.Set("client_ip", clientIP)
			}
			client, err := flags.client()
			if err != nil {
				return err
			}
			client.token = "" // the list is public
			var answer api.Edges
			if err := client.do(cmd.Context(), http.MethodGet, "/v1/edges?"+query.Encode(), answerTime, &answer); err != nil {
				return err
			}
			if err := knownRegion(region, answer.Edges); err != nil {
				return err
			}
			if asJSON {
				return printJSON(cmd.OutOrStdout(), answer)
			}
			if len(answer.Edges) == 0 {
				return errors.New("the mesh has no healthy edge")
			}
			w := tabwriter.NewWriter(cmd.OutOrStdout(), 0, 0, 2, ' ', 0)
			_, _ = fmt.Fprintln(w, "NODE\tREGION\tURL\tDISTANCE\tEXPECTED RTT\tLOAD\t")
			for _, e := range answer.Edges {
				distance, expected, state := "unknown", "unknown", ""
				if e.DistanceKM != nil {
					distance = fmt.Sprintf("%.0f km", *e.DistanceKM)
				}
				if e.ExpectedRTTMs != nil {
					expected = fmt.Sprintf("%.0f ms", *e.ExpectedRTTMs)
				}
				if e.Draining {
					state = "draining"
				}
				_, _ = fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%.0f %%\t%s\n", e.Node, e.Region, e.URL, distance, expected, 100*e.Load, state)
			}
			return w.Flush()
		},
	}
	flags.add(cmd, "URL of any node of the mesh")
	f := cmd.Flags()
	f.StringVar(&region, "region", "", "put this region first")
	f.StringVar(&clientIP, "client-ip", "", "rank for a client with this address (needs http.allow_fake_address, as in 'meridian dev')")
	f.BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}
