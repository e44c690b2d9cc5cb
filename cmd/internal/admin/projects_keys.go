package admin

import (
	"net/http"
	"net/url"
	"slices"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// This file has the commands that make and withdraw a project's credentials.

func projectKeysCommand(o *projectsOptions) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "keys",
		Short: "Add and revoke a project's API keys",
		Long:  "To rotate a key, add another, give that to the application, and then withdraw the first. 'meridian projects show' lists the keys.",
		Args:  cobra.NoArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(projectKeysAddCommand(o), projectKeysWithdrawCommand(o))
	return cmd
}

func projectKeysAddCommand(o *projectsOptions) *cobra.Command {
	var name string
	cmd := &cobra.Command{
		Use:        "add ID",
		SuggestFor: []string{"create", "new"},
		Short:      "Create another API key for a project, and print its secret this once",
		Example:    "  meridian projects keys add shop --name backend",
		RunE: func(cmd *cobra.Command, args []string) error {
			var answer api.ProjectAnswer
			if err := o.ask(cmd.Context(), http.MethodPost, "/"+args[0]+"/keys", map[string]string{"name": name}, &answer); err != nil {
				return err
			}
			return o.print(cmd, &answer, func(t *terminalText) {
				t.line("Project %s has a new API key.", args[0])
				t.secrets(&answer)
			})
		},
	}
	o.add(cmd, takesProject)
	cmd.Flags().StringVar(&name, "name", "", "what the key is for")
	return cmd
}

func projectKeysWithdrawCommand(o *projectsOptions) *cobra.Command {
	cmd := &cobra.Command{
		Use:        "withdraw KEY",
		Aliases:    []string{"revoke"},
		SuggestFor: []string{"remove", "rm", "delete"},
		Short:      "Revoke an API key, and with it the tokens that it has signed",
		Long: `The key names its project. A key that a webhook names cannot be withdrawn, nor the last one of a project with passkeys. A key of the
configuration files is removed there.
Webhooks that name no key are signed with the project's first: let their receivers accept the next one before you withdraw it.`,
		Example: "  meridian projects keys withdraw mpk_shop_7hQk2mXw9TzB",
		RunE: func(cmd *cobra.Command, args []string) error {
			id := token.ProjectOf(args[0])
			if err := o.ask(cmd.Context(), http.MethodDelete, "/"+id.String()+"/keys/"+url.PathEscape(args[0]), nil, nil); err != nil {
				return err
			}
			return o.print(cmd, map[string]any{"project": id, "withdrawn": args[0]}, func(t *terminalText) { t.line("Key %s of project %s is withdrawn.", args[0], id) })
		},
	}
	o.add(cmd, func(cmd *cobra.Command, args []string) error {
		if len(args) != 1 || slices.Contains([]string{"", ".", ".."}, args[0]) { // These would name other routes.
			return cli.UsageError("%s takes only the key, such as mpk_shop_7hQk2mXw9TzB: 'meridian projects show ID' lists them", cmd.CommandPath())
		}
		return nil
	})
	return cmd
}

func projectAdminTokenCommand(o *projectsOptions) *cobra.Command {
	cmd := &cobra.Command{
		Use:        "admin-token ID",
		SuggestFor: []string{"token"},
		Short:      "Rotate the token of a project's administrators, and print it this once",
		Long: `The old token is revoked at once. The token opens the console and these commands for one project: its rooms, sessions, usage and keys. It does not change
limits or settings.`,
		Example: "  meridian projects admin-token shop",
		RunE: func(cmd *cobra.Command, args []string) error {
			var answer api.ProjectAnswer
			if err := o.ask(cmd.Context(), http.MethodPost, "/"+args[0]+"/admin-token", nil, &answer); err != nil {
				return err
			}
			return o.print(cmd, &answer, func(t *terminalText) {
				t.line("The administrators of project %s have a new token, and the former one has ended.", args[0])
				t.secrets(&answer)
			})
		},
	}
	o.add(cmd, takesProject)
	return cmd
}
