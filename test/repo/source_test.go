package repo

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
)

// typedSource is the code of some packages, with the type of each expression.
type typedSource struct {
	Positions *token.FileSet
	Files     []*ast.File
	Info      *types.Info
}

// loadSource reads some packages of the module whose root is dir, without their tests.
// It takes their imports from the compiler's output.
func loadSource(ctx context.Context, dir string, patterns ...string) (*typedSource, error) {
	asked, err := goList(ctx, dir, append([]string{"-find"}, patterns...)...)
	if err != nil {
		return nil, err
	}
	s := &typedSource{Positions: token.NewFileSet(), Info: &types.Info{Types: map[ast.Expr]types.TypeAndValue{}}}
	reader, err := importerOf(ctx, dir, append([]string{"-deps"}, patterns...))
	if err != nil {
		return nil, err
	}
	for _, p := range asked {
		if _, err := os.ReadDir(p.Dir); err != nil { // Go's test cache sees only what this process opens.
			return nil, err
		}
		first := len(s.Files)
		for _, name := range p.GoFiles {
			file, err := parser.ParseFile(s.Positions, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
			if err != nil {
				return nil, err
			}
			s.Files = append(s.Files, file)
		}
		if _, err := (&types.Config{Importer: reader}).Check(p.ImportPath, s.Positions, s.Files[first:], s.Info); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// importerOf compiles the packages that some arguments of "go list" name, and returns a reader of their types.
func importerOf(ctx context.Context, dir string, args []string) (types.Importer, error) {
	compiled, err := goList(ctx, dir, append([]string{"-export"}, args...)...)
	if err != nil {
		return nil, err
	}
	files := map[string]string{}
	for _, p := range compiled {
		files[p.ImportPath] = p.Export
	}
	return importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) { return os.Open(files[path]) }), nil
}

// listedPackage is the part of the output of "go list" that loadSource needs.
type listedPackage struct {
	ImportPath, Name, Dir, Export string
	GoFiles                       []string
}

// goList runs "go list" with the build flags of the running program.
func goList(ctx context.Context, dir string, args ...string) ([]listedPackage, error) {
	cmd := exec.CommandContext(ctx, "go", "list", "-buildvcs=false", "-json=ImportPath,Name,Dir,Export,GoFiles")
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
		return nil, fmt.Errorf("go list: %w\n%s", err, &complaints)
	}
	var list []listedPackage
	for d := json.NewDecoder(bytes.NewReader(out)); d.More(); {
		var p listedPackage
		if err := d.Decode(&p); err != nil {
			return nil, fmt.Errorf("output of go list: %w", err)
		}
		list = append(list, p)
	}
	return list, nil
}
