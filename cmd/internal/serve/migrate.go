package serve

import (
	"crypto/rand"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/config"
	"github.com/meridian-sfu/meridian/cmd/internal/config/livekitconfig"
)

func newMigrateCommand() *cobra.Command {
	var from config.Source
	var out string
	cmd := &cobra.Command{
		Use:        "migrate FILE",
		SuggestFor: []string{"convert", "import", "translate"},
		Short:      "Write the settings of a livekit-server as a meridian.yaml",
		Long: `Writes the configuration that 'meridian serve' makes of a livekit.yaml, of LIVEKIT_ variables and of livekit-server's flags, and says what became
of each setting. Give it the same file, flags and variables, on the same machine. The result runs the same node with the same data, and
its comments say what to change before a second node joins. It contains the API secrets.`,
		Example: "  meridian migrate livekit.yaml --out meridian.yaml",
		Args:    cli.Takes("config"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := from.Read()
			if err != nil {
				return err
			}
			if c.Translation == nil {
				return cli.UsageError("%s is a meridian.yaml already", from.File)
			}
			report := cmd.OutOrStdout()
			if out == "-" {
				report = cmd.ErrOrStderr()
				_, err = cmd.OutOrStdout().Write(c.Translation.YAML)
			} else {
				err = cli.WriteNew(out, c.Translation.YAML, 0o600)
			}
			if err != nil {
				return err
			}
			lines := c.DescribeTranslation(livekitconfig.Taken)
			if out != "-" {
				lines = append(lines, "wrote "+out)
			}
			if len(c.ShortSecrets()) > 0 {
				lines = append(lines, "a meridian.yaml does not start with a short secret: replace it there, and in your application")
			}
			_, err = fmt.Fprintln(report, strings.Join(lines, "\n"))
			return err
		},
	}
	from.AddFlags(cmd, "the livekit.yaml")
	cmd.Flags().StringVar(&out, "out", "meridian.yaml", "file to write, which must not exist; - for standard output")
	return cmd
}

func newGenerateKeysCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "generate-keys",
		Short:   "Print a new API key and its secret",
		Long:    "Prints a random API key and a secret for it, in the same lines as livekit-server. Put both under keys, and give them to your application.",
		Example: "  meridian generate-keys",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, err := fmt.Fprintf(cmd.OutOrStdout(), "API Key:  API%s\nAPI Secret:  %s%s\n", rand.Text()[:12], rand.Text(), rand.Text())
			return err
		},
	}
}
