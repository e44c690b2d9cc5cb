package repo

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var (
	logCall     = regexp.MustCompile(`(^|\.)log\.(Debug|Info|Warn|Error|With)$`)
	personField = regexp.MustCompile(`(?i)(^|[.(])(identity|user)\)?$`)
)

// No erasure reaches a node's log. This covers the rare lines, which TestLogsNameNobody of package test does not cause.
func TestNoLogLineHasAnIdentityOrAUser(t *testing.T) {
	positions, calls := token.NewFileSet(), 0
	check := func(n ast.Node) bool {
		if call, ok := n.(*ast.CallExpr); ok && logCall.MatchString(types.ExprString(call.Fun)) {
			calls++
			for _, arg := range call.Args {
				assert.NotRegexp(t, personField, types.ExprString(arg), "%s: log the session's ID", positions.Position(arg.Pos()))
			}
		}
		return true
	}
	for _, dir := range []string{"node", "services", "sfu", "tenant"} {
		require.NoError(t, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			file, err := parser.ParseFile(positions, path, nil, parser.SkipObjectResolution)
			if err == nil {
				ast.Inspect(file, check)
			}
			return err
		}))
	}
	require.Greater(t, calls, 100)
}
