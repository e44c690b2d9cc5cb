package goapi

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
)

// listedPackage is the part of the output of "go list" that Load needs.
type listedPackage struct {
	ImportPath, Name, Dir, Export string
	GoFiles                       []string
	Module                        struct{ Path string }
}

// Load reads the API of the module whose root is dir.
//
// It takes the types from the compiler's output, and asks for that with the flags of the running program. So it compiles nothing that
// "go test ./..." would not compile anyway. That holds for one -gcflags only, since a program records just the last, and scripts/race-flags has several.
func Load(ctx context.Context, dir string) (*API, error) {
	all, err := goList(ctx, dir, "-find", "./...")
	if err != nil {
		return nil, err
	}
	var public []string
	for _, p := range all {
		// Go's test cache sees only what this process opens. For a folder it notes the size and the time of every file.
		if _, err := os.ReadDir(p.Dir); err != nil {
			return nil, fmt.Errorf("goapi: %w", err)
		}
		if p.Name != "main" && len(p.GoFiles) > 0 && !isInternal(p.ImportPath) {
			public = append(public, p.ImportPath)
		}
	}
	if len(public) == 0 {
		return nil, fmt.Errorf("goapi: %s has no package that programs can import", dir)
	}
	if _, err := os.Stat(filepath.Join(dir, "go.mod")); err != nil { // for the test cache, too
		return nil, fmt.Errorf("goapi: %w", err)
	}

	reader, err := importerOf(ctx, dir, public)
	if err != nil {
		return nil, err
	}
	var packages []*types.Package
	for _, path := range public {
		p, err := reader.Import(path)
		if err != nil {
			return nil, fmt.Errorf("goapi: %w", err)
		}
		packages = append(packages, p)
	}
	return newAPI(all[0].Module.Path, packages), nil
}

// goList runs "go list" with the build flags of the running program.
func goList(ctx context.Context, dir string, args ...string) ([]listedPackage, error) {
	cmd := exec.CommandContext(ctx, "go", "list", "-buildvcs=false", "-json=ImportPath,Name,Dir,Export,GoFiles,Module")
	cmd.Dir = dir
	cmd.Env = cmd.Environ()
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, s := range info.Settings {
			switch s.Key {
			case "-race", "-trimpath", "-tags", "-gcflags":
				cmd.Args = append(cmd.Args, s.Key+"="+s.Value)
			case "CGO_ENABLED":
				cmd.Env = append(cmd.Env, s.Key+"="+s.Value)
			}
		}
	}
	cmd.Args = append(cmd.Args, args...)
	var complaints bytes.Buffer
	cmd.Stderr = &complaints
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("goapi: go list: %w\n%s", err, &complaints)
	}
	var list []listedPackage
	for d := json.NewDecoder(bytes.NewReader(out)); d.More(); {
		var p listedPackage
		if err := d.Decode(&p); err != nil {
			return nil, fmt.Errorf("goapi: output of go list: %w", err)
		}
		list = append(list, p)
	}
	return list, nil
}
