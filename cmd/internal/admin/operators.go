package admin

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/node/api"
)

const (
	operatorsPath = "/v1/operators"
	oneOperator   = "the ID of one operator: 'meridian operators list' shows them"
)

func newOperatorsCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:        "operators",
		SuggestFor: []string{"operator", "admins", "roles"},
		Short:      "Invite the people who sign in to the console, and list, change or remove them",
		Long: `An operator signs in with a passkey or at an identity provider, and the audit log names the person. The mesh needs console.url or
auth.passkeys.url. Outside of dev a node requires its admin token: use --admin-token or MERIDIAN_ADMIN_TOKEN, or --config on its machine.`,
		Example: "  meridian operators invite \"Olga Example\" --role administrator\n  meridian operators list",
		Args:    cobra.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	o := new(outputFlags)
	cmd.AddCommand(operatorsInviteCommand(o), operatorsListCommand(o), operatorsSetCommand(o), operatorsConfirmCommand(o),
		operatorsRemoveCommand(o))
	return cmd
}

func addRoleFlags(cmd *cobra.Command, r *api.Role) {
	cmd.Flags().StringVar(&r.Role, "role", "", "administrator, project-administrator, or support, which only reads sessions")
	cmd.Flags().StringVar(&r.Project, "project", "", "ID of the project of a project-administrator, or the only one that support sees")
}

func roleText(r api.Role) string {
	if r.Project == "" {
		return r.Role
	}
	return r.Role + " of " + r.Project
}

func operatorsInviteCommand(o *outputFlags) *cobra.Command {
	var who api.OperatorInvitee
	cmd := &cobra.Command{
		Use:        "invite NAME",
		SuggestFor: []string{"add", "create", "new"},
		Short:      "Give a person a role, and print the link with which they sign in for the first time",
		Long: `The link is good for one use within seven days. Whoever opens it first gets the role, so send it privately. With --replace it is for
somebody who has lost all devices. With --oidc there is no link: the person signs in at the provider of console.oidc.`,
		Example: "  meridian operators invite \"Sam Example\" --role support --project shop\n  meridian operators invite Olga --role administrator --oidc --id olga@example.org",
		RunE: func(cmd *cobra.Command, args []string) error {
			who.Name = args[0]
			var out api.InvitedOperator
			if err := o.askAccounts(cmd.Context(), http.MethodPost, operatorsPath, who, &out); err != nil {
				return err
			}
			if o.asJSON || out.Invitation == nil {
				return o.print(cmd, out, func(t *terminalText) {
					t.line("%s signs in to the console at the identity provider, as %s.", quoteName(out.Operator.User), roleText(out.Operator.Role))
				})
			}
			cli.PrintInvitation(cmd.OutOrStdout(), out.Invitation)
			return nil
		},
	}
	o.add(cmd, takesOne(`one name, in quotes if it has spaces: "Olga Example"`))
	addRoleFlags(cmd, &who.Role)
	cmd.Flags().StringVar(&who.User, "id", "", "the operator's ID in the audit log (default: the name in lower case, with hyphens)")
	cmd.Flags().BoolVar(&who.Replace, "replace", false, "replace the person's passkeys and sign their devices out, once the link is used")
	cmd.Flags().BoolVar(&who.OIDC, "oidc", false, "the person signs in at the identity provider, which knows them by --id")
	return cmd
}

func operatorsListCommand(o *outputFlags) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "list",
		Aliases: []string{"ls"},
		Short:   "List the operators, with their roles and devices",
		Example: "  meridian operators list",
		RunE: func(cmd *cobra.Command, _ []string) error {
			var list api.OperatorList
			if err := o.askAccounts(cmd.Context(), http.MethodGet, operatorsPath, nil, &list); err != nil {
				return err
			}
			return o.print(cmd, list, func(t *terminalText) { t.operators(list.Operators) })
		},
	}
	o.add(cmd, cobra.NoArgs)
	return cmd
}

func (t *terminalText) operators(all []api.Operator) {
	if len(all) == 0 {
		t.line("The mesh has no named operators. 'meridian operators invite NAME --role administrator' invites one.")
		return
	}
	rows := [][]string{{"ID", "NAME", "ROLE", "PROJECT", "SIGNS IN WITH", "DEVICES"}}
	for i := range all {
		o, with := &all[i], "passkeys"
		switch {
		case o.Held:
			with = "nothing: held until 'confirm'"
		case o.OIDC:
			with = "identity provider"
		case len(o.Passkeys) == 0:
			with = "invitation, " + cmp.Or(invitationCell(&o.View), "expired")
		}
		project := cmp.Or(o.Project, "all")
		if o.ProjectDeleted {
			project += " (deleted)"
		}
		rows = append(rows, []string{nameCell(o.User), personCell(o.Name), o.Role.Role, project, with, strconv.Itoa(len(o.Devices))})
	}
	t.table(rows)
}

func operatorsSetCommand(o *outputFlags) *cobra.Command {
	var role api.Role
	cmd := &cobra.Command{
		Use:        "set ID",
		SuggestFor: []string{"change", "update", "role"},
		Short:      "Give an operator another role, which signs their devices out",
		Example:    "  meridian operators set sam-example --role project-administrator --project shop",
		RunE: func(cmd *cobra.Command, args []string) error {
			var out api.Operator
			if err := o.askAccounts(cmd.Context(), http.MethodPut, operatorsPath+"/"+url.PathEscape(args[0]), role, &out); err != nil {
				return err
			}
			return o.print(cmd, out, func(t *terminalText) { t.line("%s has the role %s.", quoteName(out.User), roleText(out.Role)) })
		},
	}
	o.add(cmd, takesOne(oneOperator))
	addRoleFlags(cmd, &role)
	return cmd
}

func operatorsConfirmCommand(o *outputFlags) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "confirm ID",
		Short: "Let an operator sign in again after a restore",
		Long: `A restore holds all operators, because it may have brought back a role or a passkey that was removed after the
backup. If the role is wrong, use 'set', which confirms too. If a passkey is lost, 'remove' and invite anew.`,
		Example: "  meridian operators confirm olga-example",
		RunE: func(cmd *cobra.Command, args []string) error {
			var list api.OperatorList
			if err := o.askAccounts(cmd.Context(), http.MethodGet, operatorsPath, nil, &list); err != nil {
				return err
			}
			i := slices.IndexFunc(list.Operators, func(o api.Operator) bool { return o.User == args[0] })
			if i < 0 {
				return cli.UsageError("%s is no operator: 'meridian operators list' shows them", quoteName(args[0]))
			}
			out, path := list.Operators[i], operatorsPath+"/"+url.PathEscape(args[0])
			same := map[string]any{"role": out.Role.Role, "project": out.Project, "was": out.Role}
			out.Held = false
			if err := o.askAccounts(cmd.Context(), http.MethodPut, path, same, &out); err != nil {
				return err
			}
			return o.print(cmd, out, func(t *terminalText) {
				t.line("%s is confirmed as %s. Without a passkey, invite them again.", quoteName(out.User), roleText(out.Role))
			})
		},
	}
	o.add(cmd, takesOne(oneOperator))
	return cmd
}

func operatorsRemoveCommand(o *outputFlags) *cobra.Command {
	cmd := &cobra.Command{
		Use:        "remove ID",
		SuggestFor: []string{"delete", "rm", "revoke", "withdraw"},
		Short:      "Sign an operator out everywhere, and delete their role, passkeys and invitation",
		Long:       "API keys and tokens of projects that the person has made stay valid. The audit log shows them.",
		Example:    "  meridian operators remove sam-example",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.askAccounts(cmd.Context(), http.MethodDelete, operatorsPath+"/"+url.PathEscape(args[0]), nil, nil); err != nil {
				return err
			}
			return o.print(cmd, map[string]any{"removed": args[0]}, func(t *terminalText) {
				t.line("%s is signed out on all devices, and is no operator any more.", quoteName(args[0]))
			})
		},
	}
	o.add(cmd, takesOne(oneOperator))
	return cmd
}
