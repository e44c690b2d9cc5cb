package admin

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/nodeapi"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/tenant/account"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// This file has what the commands about users and about operators share.

// askAccounts sends a request about accounts, and words a refusal in terms of flags.
func (f *outputFlags) askAccounts(ctx context.Context, method, path string, body, into any) error {
	c, err := f.clientWith(body)
	if err != nil {
		return err
	}
	if u, err := url.Parse(c.API.Base); err == nil && c.API.Token == "" && slices.Contains([]string{"127.0.0.1", "localhost"}, u.Hostname()) { // as 'meridian dev'
		c.API.Token = token.DevLongSecret
	}
	err = c.Do(ctx, method, path, reportTime, into)
	switch refused, ok := errors.AsType[*nodeapi.ResponseError](err); {
	case !ok || refused.Text == "no such path" || refused.Status >= http.StatusInternalServerError:
		return err
	case refused.Status == http.StatusUnauthorized:
		return cli.UsageError("the admin token is missing or wrong: set MERIDIAN_ADMIN_TOKEN or --admin-token, or use --config on the node's machine")
	case refused.Text == account.ErrExists.Text:
		return cli.UsageError("%s: for a namesake choose another with --id; for the same person, who has lost all devices, add --replace", refused.Text)
	case refused.Text == account.ErrInvited.Text:
		return cli.UsageError(
			"%s: for a namesake choose another with --id; to withdraw the same person's link, add --replace", refused.Text)
	case refused.Text == api.ErrNoRole.Text:
		return cli.UsageError("--role is missing: %s", refused.Hint)
	default:
		return cli.UsageError("%s", visibleLines(strings.Replace(refused.Error(), "name the user:", "add --id:", 1)))
	}
}

func takesOne(what string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) != 1 || slices.Contains([]string{"", ".", ".."}, args[0]) { // These would name other routes.
			return cli.UsageError("%s takes %s", cmd.CommandPath(), what)
		}
		return nil
	}
}

// invitationCell says how long an account's open invitation lasts. It is empty if there is none.
func invitationCell(a *account.View) string {
	switch {
	case a.InvitedUntil.IsZero():
		return ""
	case time.Now().Before(a.InvitedUntil):
		return "until " + a.InvitedUntil.UTC().Format(time.DateOnly)
	}
	return "expired"
}

// personCell is nameCell for a person's name, in which single spaces need no quotes: columns are two spaces apart.
func personCell(name string) string {
	words := strings.Split(name, " ")
	if len([]rune(name)) > maxNameRunes || slices.ContainsFunc(words, func(w string) bool { return quoteName(w) != w }) {
		return nameCell(name)
	}
	return name
}
