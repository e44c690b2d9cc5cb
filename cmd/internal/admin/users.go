package admin

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/tenant/account"
)

// usersOptions are the flags that all commands about users have.
type usersOptions struct {
	outputFlags
	project string
}

func (o *usersOptions) add(cmd *cobra.Command, args cobra.PositionalArgs) {
	o.outputFlags.add(cmd, args)
	cmd.Flags().StringVar(&o.project, "project", "default", "ID of the users' project")
}

// ask sends a request about the project's users. Unless body is nil, it is sent as JSON.
func (o *usersOptions) ask(ctx context.Context, method, path string, query url.Values, body, into any) error {
	query.Set("project", o.project)
	return o.askAccounts(ctx, method, path+"?"+query.Encode(), body, into)
}

func newUsersCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:        "users",
		SuggestFor: []string{"user", "accounts", "members", "people", "passkeys"},
		Short:      "Invite people who sign in with passkeys, and list or remove their accounts",
		Long: `Invited people confirm with a fingerprint, face or PIN, and stay signed in. The project needs auth.passkeys.url, or 'meridian projects set ID
--passkeys-url URL'. Outside of dev a node requires its admin token: use --admin-token or MERIDIAN_ADMIN_TOKEN, or --config on its machine.`,
		Example: "  meridian users invite \"Alice Example\"\n  meridian users list",
		Args:    cobra.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	o := new(usersOptions)
	cmd.AddCommand(usersInviteCommand(o), usersListCommand(o), usersRemoveCommand(o))
	return cmd
}

func usersInviteCommand(o *usersOptions) *cobra.Command {
	var who account.Invitee
	cmd := &cobra.Command{
		Use:        "invite NAME",
		SuggestFor: []string{"add", "create", "new"},
		Short:      "Print a link and a QR code with which a person signs in for the first time",
		Long: `The link is good for one use within seven days, and withdraws the person's earlier one. Whoever opens it first becomes that user, so send it
privately. With --replace it is for somebody who has lost all devices.`,
		Example: "  meridian users invite \"Alice Example\"\n  meridian users invite alice-example --replace",
		RunE: func(cmd *cobra.Command, args []string) error {
			var link account.Link
			who.Name = args[0]
			if err := o.ask(cmd.Context(), http.MethodPost, "/v1/invitations", url.Values{}, who, &link); err != nil {
				return err
			}
			if o.asJSON {
				return o.print(cmd, link, nil)
			}
			cli.PrintInvitation(cmd.OutOrStdout(), &link)
			return nil
		},
	}
	o.add(cmd, takesOne(`one name, in quotes if it has spaces: "Alice Example"`))
	cmd.Flags().StringVar(&who.User, "id", "", "the user's ID (default: the name in lower case, with hyphens)")
	cmd.Flags().BoolVar(&who.Replace, "replace", false, "replace the person's passkeys and sign their devices out, once the link is used")
	return cmd
}

func usersListCommand(o *usersOptions) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "list",
		Aliases: []string{"ls"},
		Short:   "List the accounts, with their devices and open invitations",
		Example: "  meridian users list --project shop",
		RunE: func(cmd *cobra.Command, _ []string) error {
			all := []account.View{}
			for after, more := "", true; more; more = after != "" {
				var page struct {
					Accounts []account.View `json:"accounts"`
					Next     string         `json:"next"`
				}
				if err := o.ask(cmd.Context(), http.MethodGet, "/v1/accounts", url.Values{"after": {after}}, nil, &page); err != nil {
					return err
				}
				all, after = append(all, page.Accounts...), page.Next
			}
			slices.SortFunc(all, func(a, b account.View) int { return cmp.Compare(a.User, b.User) })
			return o.print(cmd, map[string]any{"accounts": all}, func(t *terminalText) { t.accounts(all) })
		},
	}
	o.add(cmd, cobra.NoArgs)
	return cmd
}

func (t *terminalText) accounts(all []account.View) {
	if len(all) == 0 {
		t.line("The project has no accounts. 'meridian users invite NAME' invites somebody.")
		return
	}
	rows := [][]string{{"ID", "NAME", "DEVICES", "PASSKEYS", "INVITATION"}}
	for _, a := range all {
		rows = append(rows, []string{nameCell(a.User), personCell(a.Name), strconv.Itoa(len(a.Devices)), strconv.Itoa(len(a.Passkeys)), cmp.Or(invitationCell(&a), "-")})
	}
	t.table(rows)
}

func usersRemoveCommand(o *usersOptions) *cobra.Command {
	cmd := &cobra.Command{
		Use:        "remove ID",
		SuggestFor: []string{"delete", "rm", "revoke", "withdraw"},
		Short:      "Sign a person out everywhere, and delete their passkeys and invitation",
		Long:       "The user's calls, contacts and photo stay, and a new invitation with --id brings the person back. DELETE /v1/users/{id} erases all.",
		Example:    "  meridian users remove alice-example",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.ask(cmd.Context(), http.MethodDelete, "/v1/accounts/"+url.PathEscape(args[0]), url.Values{}, nil, nil); err != nil {
				return err
			}
			return o.print(cmd, map[string]any{"project": o.project, "removed": args[0]}, func(t *terminalText) {
				t.line("%s is signed out on all devices, and has no passkey or invitation any more.", quoteName(args[0]))
			})
		},
	}
	o.add(cmd, takesOne("the ID of one user: 'meridian users list' shows them"))
	return cmd
}
