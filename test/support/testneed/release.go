package testneed

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// Release returns the path of the last release's program. It builds the commit that testdata/release/commit names, unless the variable
// MERIDIAN_RELEASE_BIN has the absolute path of that program. It skips the test if the checkout lacks the commit.
func Release(t testing.TB) string {
	t.Helper()
	if path := os.Getenv("MERIDIAN_RELEASE_BIN"); path != "" {
		return path
	}
	Programs(t, "git", "tar")
	root, err := goCommand("list", "-m", "-f", "{{.Dir}}")
	if err != nil {
		t.Fatalf("testneed: find the module: %v", err)
	}
	text, err := os.ReadFile(filepath.Join(root, "testdata", "release", "commit")) // #nosec G304 -- a file of this module
	if err != nil {
		t.Fatalf("testneed: %v", err)
	}
	commit, dir := strings.TrimSpace(string(text)), t.TempDir()
	archive, program := filepath.Join(dir, "source.tar"), filepath.Join(dir, "meridian")
	if out, err := exec.CommandContext(t.Context(), "git", "-C", root, "archive", "-o", archive, commit).CombinedOutput(); err != nil { // #nosec G204 -- from this module
		t.Skipf("needs commit %s: run the test in a clone, after 'git fetch --unshallow': %s", commit, out)
	}
	if out, err := exec.CommandContext(t.Context(), "tar", "-xf", archive, "-C", dir).CombinedOutput(); err != nil { // #nosec G204 -- temporary paths
		t.Fatalf("testneed: unpack %s: %v: %s", commit, err, out)
	}
	if _, err := goCommand("build", "-C", dir, "-trimpath", "-buildvcs=false", "-ldflags=-w", "-o", program, mainPackage); err != nil {
		t.Fatalf("testneed: build %s: %v", commit, err)
	}
	return program
}
