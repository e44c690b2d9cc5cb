package repo

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// floors returns the line of each top-level directory in the picture of ARCHITECTURE.md, counted from the top.
func floors(t *testing.T) map[string]int {
	picture := regexp.MustCompile("(?s)## Directories.*?```text\n(.*?)\n```").FindStringSubmatch(readText(t, "ARCHITECTURE.md"))
	require.NotNil(t, picture)
	floor := map[string]int{}
	for i, line := range strings.Split(picture[1], "\n") {
		names, _, _ := strings.Cut(line, "  ")
		for name := range strings.SplitSeq(names, " · ") {
			floor[name] = i
		}
	}
	return floor
}

// mayImport is the rule that ARCHITECTURE.md states.
func mayImport(floor map[string]int, from, to string) bool {
	a, b := strings.Split(from, "/"), strings.Split(to, "/")
	switch {
	case a[0] != b[0]:
		return floor[a[0]] < floor[b[0]]
	case a[0] == "services":
		return a[1] == b[1]
	default:
		return true
	}
}

func TestImportsPointDown(t *testing.T) {
	floor, used := floors(t), map[string]bool{}
	for _, f := range goFiles(t) {
		top, _, _ := strings.Cut(f.pkg, "/")
		require.Contains(t, floor, top, "%s is in no directory of ARCHITECTURE.md", f.path)
		used[top] = true
		for _, imp := range f.imports {
			pkg, own := strings.CutPrefix(imp, module)
			if own && !f.test && !mayImport(floor, f.pkg, pkg) {
				t.Errorf("%s imports %s, which is not below it in ARCHITECTURE.md", f.path, pkg)
			}
		}
	}
	require.Len(t, used, len(floor), "ARCHITECTURE.md names a directory that has no Go code")
}

func TestWrongImportsAreFound(t *testing.T) {
	floor := floors(t)
	require.True(t, mayImport(floor, "services/calls/api", "services/calls"))
	require.True(t, mayImport(floor, "sfu/localroom", "cascade"))
	for from, to := range map[string]string{
		"cascade": "sfu", "geo": "tenant/project", "services/calls": "services/webhook",
		"node": "bench/lab/testnet", "cmd/meridian": "test/support/testneed",
	} {
		require.False(t, mayImport(floor, from, to), "%s imports %s", from, to)
	}
}

func TestPackagesHaveComments(t *testing.T) {
	documented := map[string]bool{}
	for _, f := range goFiles(t) {
		documented[f.pkg] = documented[f.pkg] || f.documented && !f.test
	}
	for pkg, ok := range documented {
		if !ok && !strings.HasPrefix(pkg, "internal/meshpb") {
			t.Errorf("package %s has no package comment", pkg)
		}
	}
}
