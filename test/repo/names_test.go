package repo

import (
	"go/ast"
	"go/types"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// facing are the packages that read what applications send, and write what they get.
var facing = []string{
	"./node", "./node/internal/admission", "./node/internal/bridge", "./node/internal/drain", "./node/internal/edge",
	"./node/internal/roomsapi", "./node/internal/status",
	"./node/api", "./sfu/signal", "./sfu/whip", "./sfu/localroom", "./services/calls",
	"./services/calls/api", "./internal/dispatch",
}

// qualifiedIn lists the functions there that may turn a room's name into a string or back, and why.
var qualifiedIn = []string{
	"api.localize", "api.room", "calls.EachSession", // Released fields of this type get the local name, beside the project.
}

// A name becomes a mesh.RoomName only with its project, and the compiler sees to that. But it also lets any string be converted to that type and back,
// which would skip the project on the way in, and show it on the way out.
func TestRoomNamesAreNotConverted(t *testing.T) {
	testneed.WithoutRace(t)
	source, err := loadSource(t.Context(), ".", facing...)
	if err != nil {
		t.Fatal(err)
	}
	isRoom := func(e ast.Expr) bool {
		of := source.Info.TypeOf(e)
		if p, ok := of.(*types.Pointer); ok {
			of = p.Elem()
		}
		return of != nil && of.String() == module+"internal/mesh.RoomName"
	}
	skipsProject := func(call *ast.CallExpr) bool {
		switch name := types.ExprString(call.Fun); {
		case source.Info.Types[call.Fun].IsType():
			return isRoom(call.Fun) != isRoom(call.Args[0])
		case strings.HasPrefix(name, "fmt."):
			return slices.ContainsFunc(call.Args, isRoom)
		default:
			return name == "mesh.ParseQualifiedRoom"
		}
	}
	unused := slices.Clone(qualifiedIn)
	for _, file := range source.Files {
		for _, declaration := range file.Decls {
			where := filepath.Base(filepath.Dir(source.Positions.Position(file.Pos()).Filename))
			if f, ok := declaration.(*ast.FuncDecl); ok {
				where += "." + f.Name.Name
			}
			ast.Inspect(declaration, func(n ast.Node) bool {
				if call, ok := n.(*ast.CallExpr); ok && skipsProject(call) {
					if unused = slices.DeleteFunc(unused, func(s string) bool { return s == where }); !slices.Contains(qualifiedIn, where) {
						t.Errorf("%s: %s in %s: use Project.ParseRoom or RoomName.Local", source.Positions.Position(call.Pos()), types.ExprString(call), where)
					}
				}
				return true
			})
		}
	}
	if len(unused) > 0 {
		t.Errorf("qualifiedIn has entries that nothing needs: %v", unused)
	}
}
