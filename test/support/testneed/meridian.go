package testneed

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
)

const mainPackage = "github.com/meridian-sfu/meridian/cmd/meridian"

// Meridian returns the path of the meridian program, built from this source. The program is linked once for all packages and kept in
// Go's build cache. Go's test cache runs the calling package's tests again when the program's source changes.
func Meridian(t testing.TB) string {
	t.Helper()
	path, err := build()
	if err != nil {
		t.Fatalf("testneed: build the program: %v", err)
	}
	return path
}

var build = sync.OnceValues(func() (string, error) {
	folder, err := statSources()
	if err != nil {
		return "", err
	}
	unlock, err := lock(folder) // tests of other packages wait, and then find the program in the cache
	if err != nil {
		return "", err
	}
	defer unlock()
	// Go runs "echo PROGRAM", and keeps the programs that it runs in its build cache (Go 1.24 release notes, "Go command"). The first
	// run builds the program and prints a temporary path. The next one prints the path in the cache.
	for range 2 {
		path, err := goCommand("run", "-trimpath", "-ldflags=-w", "-exec", "echo", mainPackage)
		if err != nil {
			return "", err
		}
		if _, err := os.Stat(path); err == nil {
			return path, nil
		}
	}
	return "", errors.New("the program is not kept in Go's build cache")
})

// statSources looks at each file of this module that the program is built from, because Go's test cache watches the files that a test
// has looked at. It returns the folder of the main package.
func statSources() (string, error) {
	const format = `{{if and .Module .Module.Main}}{{.Module.GoMod}}
{{range .GoFiles}}{{$.Dir}}/{{.}}
{{end}}{{range .SFiles}}{{$.Dir}}/{{.}}
{{end}}{{range .EmbedFiles}}{{$.Dir}}/{{.}}
{{end}}{{.Dir}}{{end}}`
	list, err := goCommand("list", "-deps", "-f", format, mainPackage)
	if err != nil {
		return "", err
	}
	paths := strings.Split(list, "\n")
	for _, path := range paths {
		if _, err := os.Stat(path); err != nil {
			return "", err
		}
	}
	return paths[len(paths)-1], nil // the main package follows its dependencies
}

func goCommand(args ...string) (string, error) {
	cmd := exec.CommandContext(context.Background(), "go", args...)  // #nosec G204 -- constants
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOEXPERIMENT=") // as in 'make build', so that the packages are compiled once
	var problems strings.Builder
	cmd.Stderr = &problems
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("go %s: %w: %s", args[0], err, problems.String())
	}
	return strings.TrimSpace(string(out)), nil
}
