// Package testscript runs test scenarios written as text: files of operations and their expected results.
package testscript

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Run runs each file that matches a pattern as a subtest; at least one must match. A line is an operation, split into words. The
// following lines that begin with "> " are its expected results, in order. Empty lines and lines that begin with # are ignored. For
// each file, begin returns the function that executes the operations.
func Run(t *testing.T, pattern string, begin func() func(t *testing.T, words []string) []string) {
	t.Helper()
	files, err := filepath.Glob(pattern)
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			text, err := os.ReadFile(file)
			require.NoError(t, err)
			perform := begin()
			var op string
			var want, got []string
			check := func() { require.Equal(t, want, got, "after %q", op) }
			for line := range strings.Lines(string(text)) {
				line = strings.TrimSpace(line)
				switch {
				case line == "" || line[0] == '#':
				case strings.HasPrefix(line, "> "):
					want = append(want, line[2:])
				default:
					check()
					op, want = line, nil
					got = perform(t, strings.Fields(line))
				}
			}
			check()
		})
	}
}
