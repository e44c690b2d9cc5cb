package admin

import (
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/nodeapi"
	"github.com/meridian-sfu/meridian/node/api"
)

func newStatusCommand() *cobra.Command {
	var flags nodeapi.Flags
	var asJSON bool
	var project string
	cmd := &cobra.Command{
		Use:        "status",
		SuggestFor: []string{"nodes", "list", "ls", "ps", "info"},
		Short:      "Show the state of a mesh as known to one of its nodes: nodes, links, rooms, owners",
		Long: `Asks a node for its view of the mesh, with missing nodes, the warnings of all nodes, the settings on which they disagree, and what
one more failure would cost. Links and rooms are only those of this node: query each node with --url to see all, or open /console on any.
Outside of dev a node requires its admin token (http.admin_token): use --admin-token or MERIDIAN_ADMIN_TOKEN, or --config on its machine.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var s meshStatus
			if err := flags.Get(cmd.Context(), withProject("/v1/status", project), &s.Status); err != nil {
				return err
			}
			if len(s.Nodes) > 1 {
				var m api.Mesh
				if err := flags.Get(cmd.Context(), withProject("/v1/mesh", project), &m); err != nil {
					cmd.PrintErrf("warning: the settings and warnings of the other nodes are not known: %v\n", err)
				}
				s.addOthers(&m)
			}
			return cli.PrintAs(cmd.OutOrStdout(), asJSON, &s, printStatus)
		},
	}
	flags.Add(cmd, "URL of any node of the mesh")
	flags.AddAdminToken(cmd)
	cmd.Flags().StringVar(&project, "project", "", "only the rooms and flows of this project")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

func newWebhooksCommand() *cobra.Command {
	var flags nodeapi.Flags
	var asJSON bool
	var project string
	cmd := &cobra.Command{
		Use:        "webhooks",
		SuggestFor: []string{"hooks", "events"},
		Short:      "Show the webhook events that wait on each node, and why",
		Long: `Asks all nodes, through one of them, which events their receivers have not acknowledged yet. A node retries each event until the receiver answers with
2xx, and sends the room's next event after that.
Outside of dev a node requires its admin token (http.admin_token): use --admin-token or MERIDIAN_ADMIN_TOKEN, or --config on its machine.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var m api.Mesh
			if err := flags.Get(cmd.Context(), withProject("/v1/mesh", project), &m); err != nil {
				return err
			}
			all := make([]nodeWebhooks, 0, len(m.Views))
			for _, v := range m.Views {
				n := nodeWebhooks{Node: v.Node, Problem: v.Problem, Webhooks: []api.WebhookStatus{}}
				if v.View != nil {
					n.Webhooks = append(n.Webhooks, v.View.Webhooks...)
				}
				all = append(all, n)
			}
			if asJSON {
				return cli.PrintJSON(cmd.OutOrStdout(), all)
			}
			return printWebhooks(cmd.OutOrStdout(), all, time.Now())
		},
	}
	flags.Add(cmd, "URL of any node of the mesh")
	flags.AddAdminToken(cmd)
	cmd.Flags().StringVar(&project, "project", "", "only the receivers of this project")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

// withProject adds a project to a path that has no query, unless the ID is empty.
func withProject(path, id string) string {
	if id == "" {
		return path
	}
	return path + "?project=" + url.QueryEscape(id)
}
