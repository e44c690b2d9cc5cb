package main

import (
	"crypto/rand"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/cmd/internal/livekitconfig"
	"github.com/meridian-sfu/meridian/internal/token"
)

func newMigrateCommand() *cobra.Command {
	var from source
	var out string
	cmd := &cobra.Command{
		Use:        "migrate FILE",
		SuggestFor: []string{"convert", "import", "translate"},
		Short:      "Write the settings of a livekit-server as a meridian.yaml",
		Long: `Writes the configuration that 'meridian serve' makes of a livekit.yaml, of LIVEKIT_ variables and of livekit-server's flags, and says what became
of each setting. Give it the same file, flags and variables, on the same machine. The result runs the same node with the same data, and
its comments say what to change before a second node joins. It contains the API secrets.`,
		Example: "  meridian migrate livekit.yaml --out meridian.yaml",
		Args:    takes("config"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := from.read()
			if err != nil {
				return err
			}
			if c.translation == nil {
				return usageError("%s is a meridian.yaml already", from.file)
			}
			report := cmd.OutOrStdout()
			if out == "-" {
				report = cmd.ErrOrStderr()
				_, err = cmd.OutOrStdout().Write(c.translation.YAML)
			} else {
				err = writeNew(out, c.translation.YAML, 0o600)
			}
			if err != nil {
				return err
			}
			lines := c.describeTranslation(livekitconfig.Taken)
			if out != "-" {
				lines = append(lines, "wrote "+out)
			}
			if len(c.shortSecrets()) > 0 {
				lines = append(lines, "a meridian.yaml does not start with a short secret: replace it there, and in your application")
			}
			_, err = fmt.Fprintln(report, strings.Join(lines, "\n"))
			return err
		},
	}
	from.addFlags(cmd, "the livekit.yaml")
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

var verdicts = map[livekitconfig.Verdict]string{
	livekitconfig.Taken: "taken", livekitconfig.Unneeded: "not needed", livekitconfig.Unhonoured: "not honoured",
}

// shortSecretRisk explains a secret that only a translated configuration may have.
const shortSecretRisk = "anyone who can reach the node can search for the secret, and then controls all rooms: 'meridian generate-keys' makes a safe one"

// shortSecrets returns the API keys whose secrets are too short for a meridian.yaml.
func (c *configuration) shortSecrets() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(c.node.Keys)), func(key string) bool { return len(c.node.Keys[key]) >= token.MinSecretLength })
}

// describeTranslation returns a line for each note of the translation from a verdict on, and for each short secret. There are none for a
// meridian.yaml.
func (c *configuration) describeTranslation(from livekitconfig.Verdict) (lines []string) {
	if c.translation == nil {
		return nil
	}
	for _, n := range c.translation.Notes {
		if n.Verdict < from {
			continue
		}
		line := verdicts[n.Verdict] + ": " + strings.Join(n.Settings, ", ")
		if n.Why != "" {
			line += " (" + n.Why + ")"
		}
		lines = append(lines, line)
	}
	for _, key := range c.shortSecrets() {
		lines = append(lines, fmt.Sprintf("short secret: API key %q (fewer than %d bytes, so %s)", key, token.MinSecretLength, shortSecretRisk))
	}
	return lines
}

// logTranslation is describeTranslation for the log of a node. It adds what the installation did not decide.
func (c *configuration) logTranslation(log *slog.Logger) {
	log.Info("running LiveKit's configuration as a mesh of one node", "http", c.node.HTTP.Listen.String(), "url", c.node.ClientURL(),
		"udp_port", c.node.Media.UDPPort, "tcp_port", c.node.Media.TCPPort, "data_dir", c.node.DataDir)
	for _, n := range c.translation.Notes {
		say, details := log.Info, []any{"settings", strings.Join(n.Settings, " ")}
		if n.Verdict == livekitconfig.Unhonoured {
			say = log.Warn
		}
		if n.Why != "" {
			details = append(details, "reason", n.Why)
		}
		say("settings "+verdicts[n.Verdict], details...)
	}
	for _, key := range c.shortSecrets() {
		log.Error("the secret of an API key is too short", "key", key, "needs_bytes", token.MinSecretLength, "reason", shortSecretRisk)
	}
}
