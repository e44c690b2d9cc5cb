// Package testlog keeps a log for a test to read.
package testlog

import (
	"log/slog"
	"slices"
	"strings"
	"sync"
)

// Log holds lines in slog's text format. The zero value is empty, and it is safe for concurrent use.
type Log struct {
	mu    sync.Mutex
	lines []string // guarded by mu
}

// Logger returns a logger that writes here, from the level Info on.
func (l *Log) Logger() *slog.Logger { return slog.New(slog.NewTextHandler(l, nil)) }

// Write takes one line.
func (l *Log) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = append(l.lines, string(line))
	return len(line), nil
}

// Count returns the number of lines that contain all parts.
func (l *Log) Count(parts ...string) (n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, line := range l.lines {
		if !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(line, part) }) {
			n++
		}
	}
	return n
}
