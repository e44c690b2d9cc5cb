package main

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/reference"
)

// The files reference_*_test.go enumerate what the program offers to people. Each enumeration serves up to two tests.
//
// TestReference… compares it with a page in docs/reference, or with bench/COMMANDS.md. To rewrite the pages:
//
//	MERIDIAN_WRITE_DOCS=1 go test -count=1 ./cmd/meridian -run TestReference
//
// TestRelease… checks that it still has everything that testdata/release lists. To rewrite the listings, at a release only:
//
//	MERIDIAN_WRITE_RELEASE=1 go test -count=1 ./cmd/meridian -run TestRelease

const repository = "../.."

func referencePage(t *testing.T, name string) *reference.Page {
	t.Helper()
	page, err := reference.Open(filepath.Join(repository, "docs/reference", name+".md"))
	require.NoError(t, err)
	return page
}

func releaseListing(name string) string {
	return filepath.Join(repository, "testdata/release", name+".txt")
}

// sourceOf parses a package, which is named by its folder in the repository.
func sourceOf(t *testing.T, dir string) *reference.Package {
	t.Helper()
	p, err := reference.Parse(filepath.Join(repository, dir))
	require.NoError(t, err)
	return p
}
