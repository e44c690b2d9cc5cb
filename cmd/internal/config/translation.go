package config

import (
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"

	"github.com/meridian-sfu/meridian/cmd/internal/config/livekitconfig"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// shortSecretRisk explains a secret that only a translated configuration may have.
const shortSecretRisk = "anyone who can reach the node can search for the secret, and then controls all rooms: 'meridian generate-keys' makes a safe one"

var verdicts = map[livekitconfig.Verdict]string{
	livekitconfig.Taken: "taken", livekitconfig.Unneeded: "not needed", livekitconfig.Unhonoured: "not honoured",
}

// ShortSecrets returns the API keys whose secrets are too short for a meridian.yaml.
func (c *Loaded) ShortSecrets() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(c.Node.Keys)), func(key string) bool { return len(c.Node.Keys[key]) >= token.MinSecretLength })
}

// DescribeTranslation returns a line for each note of the translation from a verdict on, and for each short secret. There are none for a
// meridian.yaml.
func (c *Loaded) DescribeTranslation(from livekitconfig.Verdict) (lines []string) {
	if c.Translation == nil {
		return nil
	}
	for _, n := range c.Translation.Notes {
		if n.Verdict < from {
			continue
		}
		line := verdicts[n.Verdict] + ": " + strings.Join(n.Settings, ", ")
		if n.Why != "" {
			line += " (" + n.Why + ")"
		}
		lines = append(lines, line)
	}
	for _, key := range c.ShortSecrets() {
		lines = append(lines, fmt.Sprintf("short secret: API key %q (fewer than %d bytes, so %s)", key, token.MinSecretLength, shortSecretRisk))
	}
	return lines
}

// LogTranslation is DescribeTranslation for the log of a node. It adds what the installation did not decide.
func (c *Loaded) LogTranslation(log *slog.Logger) {
	log.Info("running LiveKit's configuration as a mesh of one node", "http", c.Node.HTTP.Listen.String(), "url", c.Node.ClientURL(),
		"udp_port", c.Node.Media.UDPPort, "tcp_port", c.Node.Media.TCPPort, "data_dir", c.Node.DataDir)
	for _, n := range c.Translation.Notes {
		say, details := log.Info, []any{"settings", strings.Join(n.Settings, " ")}
		if n.Verdict == livekitconfig.Unhonoured {
			say = log.Warn
		}
		if n.Why != "" {
			details = append(details, "reason", n.Why)
		}
		say("settings "+verdicts[n.Verdict], details...)
	}
	for _, key := range c.ShortSecrets() {
		log.Error("the secret of an API key is too short", "key", key, "needs_bytes", token.MinSecretLength, "reason", shortSecretRisk)
	}
}
