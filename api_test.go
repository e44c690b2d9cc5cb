package meridian

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/testkit/goapi"
	"github.com/meridian-sfu/meridian/internal/testkit/reference"
	"github.com/meridian-sfu/meridian/internal/testkit/testneed"
)

const (
	apiListing = "testdata/release/api.txt"
	// apiWithdrawn has the lines of any release's listing that cannot be kept.
	apiWithdrawn = "testdata/release/api-withdrawn.txt"
	// apiNext has the exported names that the last release does not have.
	apiNext = "testdata/api-next.txt"
)

// TestAPIKeepsTheRelease checks that programs written for a release still compile, and that the API grows only on purpose.
func TestAPIKeepsTheRelease(t *testing.T) {
	testneed.WithoutRace(t)
	api, err := goapi.Load(t.Context(), ".")
	require.NoError(t, err)
	if os.Getenv("MERIDIAN_WRITE_RELEASE") == "1" {
		const head = "# The exported Go API of a release, written by scripts/promise. Package internal/testkit/goapi explains the lines.\n"
		require.NoError(t, os.WriteFile(apiListing, []byte(head+api.Listing()), 0o644))
	}

	var withdrawn []string
	for line := range strings.Lines(readText(t, apiWithdrawn)) {
		if !strings.HasPrefix(line, "#") {
			withdrawn = append(withdrawn, strings.TrimSpace(line))
		}
	}
	var found []string
	for _, name := range reference.Releases(apiListing) {
		breaks, err := api.Breaks(readText(t, name))
		require.NoError(t, err, name)
		for _, b := range breaks {
			found = append(found, b.String())
			if !slices.Contains(withdrawn, b.String()) {
				t.Errorf("programs written for %s break: %s", name, b)
			}
		}
	}
	require.Subset(t, found, withdrawn, "%s names something that works: remove the line", apiWithdrawn)

	released := goapi.Names(readText(t, apiListing))
	added := "# Exported names that the next release will promise. To rewrite this list: MERIDIAN_WRITE_API=1 go test -run TestAPI .\n"
	for _, name := range goapi.Names(api.Listing()) {
		if _, old := slices.BinarySearch(released, name); !old {
			added += name + "\n"
		}
	}
	if os.Getenv("MERIDIAN_WRITE_API") == "1" || os.Getenv("MERIDIAN_WRITE_RELEASE") == "1" {
		require.NoError(t, os.WriteFile(apiNext, []byte(added), 0o644))
	}
	require.Equal(t, readText(t, apiNext), added, "the exported API has changed: unexport the name, move it under internal/, or list it in %s", apiNext)
}

func readText(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	require.NoError(t, err)
	return string(text)
}
