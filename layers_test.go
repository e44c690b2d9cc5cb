package meridian

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// part is a row of the table in ARCHITECTURE.md.
type part struct{ layer, name string }

// readParts returns the parts by their patterns. A pattern is a package, or ends with "/..." or "*".
func readParts(t *testing.T) map[string]part {
	text, err := os.ReadFile("ARCHITECTURE.md")
	require.NoError(t, err)
	parts := map[string]part{}
	for _, row := range regexp.MustCompile(`(?m)^\| (\d) \| (.+?) \| .+ \| (.+) \|$`).FindAllStringSubmatch(string(text), -1) {
		for _, pattern := range regexp.MustCompile("`([^`{]+)(?:{(.+?)})?`").FindAllStringSubmatch(row[3], -1) {
			for name := range strings.SplitSeq(pattern[2], ",") {
				parts[pattern[1]+name] = part{row[1], row[2]}
			}
		}
	}
	return parts
}

// patternOf returns the longest pattern that matches a package, or "".
func patternOf(parts map[string]part, pkg string) (longest string) {
	if _, exact := parts[pkg]; exact {
		return pkg
	}
	for pattern := range parts {
		prefix := strings.TrimRight(pattern, ".*")
		if prefix != pattern && strings.HasPrefix(pkg+"/", prefix) && len(pattern) > len(longest) {
			longest = pattern
		}
	}
	return longest
}

func TestImportsPointDownTheLayers(t *testing.T) {
	parts := readParts(t)
	var used []string
	for _, f := range goFiles(t) {
		if f.pkg == "" {
			continue
		}
		pattern := patternOf(parts, f.pkg)
		require.NotEmpty(t, pattern, "package %s is in no part of ARCHITECTURE.md", f.pkg)
		if used = append(used, pattern); f.test {
			continue
		}
		for _, imp := range f.imports {
			pkg, own := strings.CutPrefix(imp, module)
			if from, to := parts[pattern], parts[patternOf(parts, pkg)]; own && from != to && to.layer >= from.layer {
				t.Errorf("%s (%s) imports %s (%s), which is not below it in ARCHITECTURE.md", f.path, from.name, pkg, to.name)
			}
		}
	}
	for pattern := range parts {
		require.True(t, slices.Contains(used, pattern), "ARCHITECTURE.md names %s, which has no package", pattern)
	}
}

func TestDirectoriesImportOneWay(t *testing.T) {
	picture := regexp.MustCompile("(?s)## Directories.*?```text\n(.*?)\n```").FindStringSubmatch(readText(t, "ARCHITECTURE.md"))
	require.NotNil(t, picture)
	depth := map[string]int{}
	for i, line := range strings.Split(picture[1], "\n") {
		for name := range strings.SplitSeq(line, " · ") {
			depth[name] = i
		}
	}
	for _, f := range goFiles(t) {
		if f.pkg == "" || f.test || f.pkg == "internal/testkit/testnode" {
			continue
		}
		from, _, _ := strings.Cut(f.pkg, "/")
		require.Contains(t, depth, from, "ARCHITECTURE.md lacks this directory")
		for _, imp := range f.imports {
			pkg, own := strings.CutPrefix(imp, module)
			if to, _, _ := strings.Cut(pkg, "/"); own && to != from && depth[to] <= depth[from] {
				t.Errorf("%s imports %s, which is not below %s in ARCHITECTURE.md", f.path, pkg, from)
			}
		}
	}
}

func readText(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	require.NoError(t, err)
	return string(text)
}
