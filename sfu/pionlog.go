package sfu

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/pion/logging"
)

// pionLog passes Pion's log messages to the node's logger. Pion's warnings are mostly about the behaviour of clients,
// so they are logged at debug level.
type pionLog struct{ log *slog.Logger }

// NewLogger returns the logger for a part of Pion.
func (l pionLog) NewLogger(scope string) logging.LeveledLogger {
	return pionScope{l.log, scope}
}

// pionScope names its part only when it writes: Pion asks for some twenty loggers for each client.
type pionScope struct {
	log   *slog.Logger
	scope string
}

func (pionScope) Trace(string)          {}
func (pionScope) Tracef(string, ...any) {}
func (pionScope) Debug(string)          {}
func (pionScope) Debugf(string, ...any) {}
func (pionScope) Info(string)           {}
func (pionScope) Infof(string, ...any)  {}

func (s pionScope) Warn(msg string)                { s.write("%s", msg) }
func (s pionScope) Warnf(format string, a ...any)  { s.write(format, a...) }
func (s pionScope) Error(msg string)               { s.write("%s", msg) }
func (s pionScope) Errorf(format string, a ...any) { s.write(format, a...) }

func (s pionScope) write(format string, a ...any) {
	if s.log.Enabled(context.Background(), slog.LevelDebug) {
		s.log.Debug("pion warning", "source", "pion-"+s.scope, "err", fmt.Sprintf(format, a...))
	}
}
