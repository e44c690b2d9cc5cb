package goapi

import (
	"context"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"path/filepath"
)

// Source is the code of some packages, with the type of each expression.
type Source struct {
	Positions *token.FileSet
	Files     []*ast.File
	Info      *types.Info
}

// LoadSource reads some packages of the module whose root is dir, without their tests. Like Load, it takes their imports from the compiler's output.
func LoadSource(ctx context.Context, dir string, patterns ...string) (*Source, error) {
	asked, err := goList(ctx, dir, append([]string{"-find"}, patterns...)...)
	if err != nil {
		return nil, err
	}
	s := &Source{Positions: token.NewFileSet(), Info: &types.Info{Types: map[ast.Expr]types.TypeAndValue{}}}
	reader, err := importerOf(ctx, dir, append([]string{"-deps"}, patterns...))
	if err != nil {
		return nil, err
	}
	for _, p := range asked {
		first := len(s.Files)
		for _, name := range p.GoFiles {
			file, err := parser.ParseFile(s.Positions, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
			if err != nil {
				return nil, fmt.Errorf("goapi: %w", err)
			}
			s.Files = append(s.Files, file)
		}
		if _, err := (&types.Config{Importer: reader}).Check(p.ImportPath, s.Positions, s.Files[first:], s.Info); err != nil {
			return nil, fmt.Errorf("goapi: %w", err)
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
