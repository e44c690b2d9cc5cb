package config

import (
	"fmt"
	"io"
	"log/slog"
	"strings"

	"github.com/meridian-sfu/meridian/internal/audit"
)

// visibleWriter escapes names chosen by users, which could otherwise move the cursor of a terminal that shows the log. The text
// format quotes them already.
type visibleWriter struct{ io.Writer }

func (w visibleWriter) Write(line []byte) (int, error) {
	if _, err := w.Writer.Write(audit.Visible(line)); err != nil {
		return 0, err
	}
	return len(line), nil
}

// NewLogger creates the log of a node. Level is debug, info (default), warn or error; format is text (default) or json.
func NewLogger(w io.Writer, level, format string) (*slog.Logger, error) {
	return newLogger(w, new(slog.LevelVar), level, format)
}

func newLogger(w io.Writer, l *slog.LevelVar, level, format string) (*slog.Logger, error) {
	if level != "" {
		if err := l.UnmarshalText([]byte(level)); err != nil {
			return nil, fmt.Errorf("log.level: %q is none of debug, info, warn, error", level)
		}
	}
	opts := &slog.HandlerOptions{Level: l}
	switch strings.ToLower(format) {
	case "", "text":
		return slog.New(slog.NewTextHandler(w, opts)), nil
	case "json":
		return slog.New(slog.NewJSONHandler(visibleWriter{w}, opts)), nil
	default:
		return nil, fmt.Errorf("log.format: %q is neither text nor json", format)
	}
}
