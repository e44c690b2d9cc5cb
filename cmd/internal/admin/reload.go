package admin

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/nodeapi"
	"github.com/meridian-sfu/meridian/node/api"
)

func newReloadCommand() *cobra.Command {
	var flags nodeapi.Flags
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "reload",
		Short: "Apply a changed configuration to a running node",
		Long: `The node reads its configuration file again. It applies what can change while it runs, and names the keys that need a restart.
A file that is not valid changes nothing. SIGHUP does the same, with the result in the node's log.

The node keeps the environment variables of its start. To replace http.admin_token, give this command the former one in MERIDIAN_ADMIN_TOKEN.`,
		Example: "  meridian reload --config /etc/meridian/meridian.yaml",
		RunE: func(cmd *cobra.Command, _ []string) error {
			client, err := flags.AdminClient()
			if err != nil {
				return err
			}
			var result api.Reloaded
			err = client.Do(cmd.Context(), http.MethodPost, "/v1/reload", nodeapi.Timeout, &result)
			switch refused, ok := errors.AsType[*nodeapi.ResponseError](err); {
			case ok && refused.Status == http.StatusConflict:
				return cli.UsageError("%s\n%s", refused.Text, refused.Hint)
			case ok && refused.Status == http.StatusUnauthorized:
				return fmt.Errorf("%w\nif you have changed http.admin_token, pass the former one, or send the node SIGHUP ('systemctl reload meridian')", err)
			case err != nil:
				return err
			}
			return cli.PrintAs(cmd.OutOrStdout(), asJSON, &result, printReloaded)
		},
	}
	flags.Add(cmd, "URL of the node")
	flags.AddAdminToken(cmd)
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

func printReloaded(out io.Writer, r *api.Reloaded) error {
	var text string
	if len(r.Applied) > 0 {
		text = fmt.Sprintf("%s has applied: %s\n", r.Node, strings.Join(r.Applied, ", "))
	}
	if len(r.NeedsRestart) > 0 {
		text += fmt.Sprintf("%s needs a restart for: %s\n", r.Node, strings.Join(r.NeedsRestart, ", "))
	}
	if text == "" {
		text = fmt.Sprintf("%s has found no change in the file that it was started with. Environment variables override the file, and change only with a restart.\n", r.Node)
	}
	_, err := io.WriteString(out, text)
	return err
}
