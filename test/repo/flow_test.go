package repo

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

// linkedFunction is a function with its file: [`Type.Method`](folder/file.go).
var linkedFunction = regexp.MustCompile("\\[`([A-Za-z.]+)`\\]\\(([^)]+\\.go)\\)")

// Every function that ARCHITECTURE.md names is in the file it links to.
func TestArchitectureFollowsFunctions(t *testing.T) {
	text, err := os.ReadFile("ARCHITECTURE.md")
	require.NoError(t, err)
	links := linkedFunction.FindAllStringSubmatch(string(text), -1)
	require.Greater(t, len(links), 60)
	known := map[string]map[string]bool{}
	for _, l := range links {
		function, file := l[1], l[2]
		if known[file] == nil {
			known[file] = functions(t, file)
		}
		if !known[file][function] {
			t.Errorf("ARCHITECTURE.md: %s has no function %s", file, function)
		}
	}
}

// functions returns the functions that a file declares. Methods are named Type.Method.
func functions(t *testing.T, file string) map[string]bool {
	t.Helper()
	f, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.SkipObjectResolution)
	require.NoError(t, err)
	names := map[string]bool{}
	for _, decl := range f.Decls {
		fn, ok := decl.(*ast.FuncDecl)
		if !ok {
			continue
		}
		name := fn.Name.Name
		if fn.Recv != nil {
			name = receiver(fn.Recv.List[0].Type) + "." + name
		}
		names[name] = true
	}
	return names
}

// receiver returns the name of a receiver's type, without pointer and type parameters.
func receiver(x ast.Expr) string {
	switch x := x.(type) {
	case *ast.StarExpr:
		return receiver(x.X)
	case *ast.IndexExpr:
		return receiver(x.X)
	case *ast.Ident:
		return x.Name
	}
	return ""
}
