package meridian

import (
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/goapi"
)

const (
	apiListing = "testdata/release/api.txt"
	// These files have the listing of an earlier release, and the lines of either listing that cannot be kept. A new listing includes all
	// that is kept of both, so writing it removes them.
	apiEarlier   = "testdata/release/api-earlier.txt"
	apiWithdrawn = "testdata/release/api-withdrawn.txt"
)

// TestAPIKeepsTheRelease checks that programs written for a release still compile.
func TestAPIKeepsTheRelease(t *testing.T) {
	api, err := goapi.Load(t.Context(), ".")
	require.NoError(t, err)
	if os.Getenv("MERIDIAN_WRITE_RELEASE") == "1" {
		const head = "# The exported Go API of the last release, written by scripts/promise. Package internal/goapi explains the lines.\n"
		require.NoError(t, os.WriteFile(apiListing, []byte(head+api.Listing()), 0o644))
		require.NoError(t, errors.Join(os.RemoveAll(apiEarlier), os.RemoveAll(apiWithdrawn)))
	}

	var withdrawn []string
	for line := range strings.Lines(readIfThere(t, apiWithdrawn)) {
		if !strings.HasPrefix(line, "#") {
			withdrawn = append(withdrawn, strings.TrimSpace(line))
		}
	}
	var found []string
	check := func(name, listing string) {
		breaks, err := api.Breaks(listing)
		require.NoError(t, err, name)
		for _, b := range breaks {
			found = append(found, b.String())
			if !slices.Contains(withdrawn, b.String()) {
				t.Errorf("programs written for %s break: %s", name, b)
			}
		}
	}
	check(apiListing, readIfThere(t, apiListing))
	if listing := readIfThere(t, apiEarlier); listing != "" {
		check(apiEarlier, listing)
	}
	require.Subset(t, found, withdrawn, "%s names something that works: remove the line", apiWithdrawn)
}

// readIfThere returns the text of a file, or nothing if there is no such file.
func readIfThere(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	if !errors.Is(err, fs.ErrNotExist) {
		require.NoError(t, err)
	}
	return string(text)
}
