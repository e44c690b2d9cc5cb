package gossip

import (
	"context"
	"log"
	"log/slog"
	"slices"
	"strings"
)

// logBridge converts memberlist's log lines ("[WARN] memberlist: …") to slog records with a constant message.
type logBridge struct{ log *slog.Logger }

func newLogBridge(l *slog.Logger) *log.Logger { return log.New(logBridge{l}, "", 0) }

// Write implements io.Writer: one call per line.
func (b logBridge) Write(p []byte) (int, error) {
	line := strings.TrimSpace(string(p))
	level := slog.LevelDebug
	if tag, rest, ok := strings.Cut(line, "] "); ok && strings.HasPrefix(tag, "[") {
		line = strings.TrimPrefix(rest, "memberlist: ")
		if (tag == "[WARN" || tag == "[ERR" || tag == "[ERROR") && !slices.ContainsFunc(harmless, func(part string) bool { return strings.Contains(line, part) }) {
			level = slog.LevelWarn
		}
	}
	line, _, _ = strings.Cut(line, " meta:(") // the rest is two nodes' encoded metadata, as decimal bytes
	b.log.Log(context.Background(), level, "memberlist", "detail", line)
	return len(p), nil
}

// harmless has parts of warnings that are not needed: the transport encrypts, and the delegate logs the others once.
var harmless = []string{"without encryption", "ignoring alive message", "Conflicting address"}
