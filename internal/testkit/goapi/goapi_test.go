package goapi

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// sources is a module m with the packages p and internal/q, beside a package "other" of another module. A text has the declarations of p,
// and after a "|||" those of q.
type sources struct {
	texts    map[string]string
	packages map[string]*types.Package
}

func module(text string) *sources {
	p, q, _ := strings.Cut(text, "|||")
	return &sources{packages: map[string]*types.Package{}, texts: map[string]string{
		"m/p": p, "m/internal/q": q, "example.org/other": "type A int; type B int",
	}}
}

// Import checks the types of a package, which imports the other packages that it mentions.
func (s *sources) Import(path string) (*types.Package, error) {
	if p := s.packages[path]; p != nil {
		return p, nil
	}
	text := "package " + filepath.Base(path) + "\n"
	for other := range s.texts {
		if strings.Contains(s.texts[path], filepath.Base(other)+".") {
			text += "import \"" + other + "\"\n"
		}
	}
	fset := token.NewFileSet()
	file, err := parser.ParseFile(fset, path, text+s.texts[path], 0)
	if err != nil {
		return nil, err
	}
	s.packages[path], err = (&types.Config{Importer: s}).Check(path, fset, []*ast.File{file}, nil)
	return s.packages[path], err
}

func apiOf(t *testing.T, text string) *API {
	t.Helper()
	p, err := module(text).Import("m/p")
	require.NoError(t, err)
	return newAPI("m", []*types.Package{p})
}

// compile checks the types of a program that uses a module.
func compile(text, program string) error {
	s := module(text)
	s.texts["program"] = program
	_, err := s.Import("program")
	return err
}

func breaksOf(t *testing.T, listing string, a *API) string {
	t.Helper()
	breaks, err := a.Breaks(listing)
	require.NoError(t, err)
	var lines []string
	for _, b := range breaks {
		lines = append(lines, b.String())
	}
	return strings.Join(lines, "\n")
}

// Each change comes with a program that it breaks, so that the type checker confirms the verdict.
func TestBreaksAreFound(t *testing.T) {
	for name, c := range map[string]struct{ before, after, program, want string }{
		"function removed": {"func F() {}", "", "var _ = p.F", "p.F: func(): gone"},
		"type removed":     {"type T int", "type U int", "var _ p.T", "p.T: type int: gone"},
		"parameter":        {"func F(int) {}", "func F(int64) {}", "var _ func(int) = p.F", "p.F: func(int): now func(int64)"},
		"result":           {"func F() {}", "func F() error { return nil }", "var _ func() = p.F", "p.F: func(): now func() error"},
		"variadic":         {"func F(...int) {}", "func F([]int) {}", "func _() { p.F(1) }", "p.F: func(...int): now func([]int)"},
		"variable":         {"var V chan int", "var V <-chan int", "func _() { p.V <- 1 }", "p.V: var chan int: now var <-chan int"},
		"variable to constant": {
			"var V = 1", "const V = 1", "var _ = &p.V", "p.V: var int: now const untyped int = 1",
		},
		"value of a constant": {
			"const N = 3", "const N = 4", "var _ [3]int = [p.N]int{}", "p.N: const untyped int = 3: now const untyped int = 4",
		},
		"type of a constant": {"const N = 3", "const N int = 3", "var _ float64 = p.N", "p.N: const untyped int = 3: now const int = 3"},
		"underlying type":    {"type T [2]byte", "type T [1]byte", "var _ = p.T{1, 2}", "p.T: type [2]byte: now type [1]byte"},
		"type of another module": {
			"var V other.A", "var V other.B", "var _ other.A = p.V", "p.V: var example.org/other.A: now var example.org/other.B",
		},
		"type that looks the same": {
			"type A int; type B int; var V A", "type A int; type B int; var V B", "var _ p.A = p.V", "p.V: var p.A: now var p.B",
		},
		"field removed": {"type T struct{ X int }", "type T struct{}", "var _ = p.T{}.X", "p.T: field X int: gone"},
		"type of a field": {
			"type T struct{ X int }", "type T struct{ X uint }", "var _ int = p.T{}.X", "p.T: field X int: now field X uint",
		},
		"field moved behind an embedded pointer": {
			"type T struct{ X int }", "type T struct{ *e }; type e struct{ X int }", "var _ = p.T{X: 1}",
			"p.T: field X int: now promoted field X int",
		},
		"promoted field removed": {
			"type T struct{ *e }; type e struct{ X int }", "type T struct{ *e }; type e struct{}", "var _ = p.T{}.X",
			"p.T: promoted field X int: gone",
		},
		"promoted field ambiguous": {
			"type T struct{ e }; type e struct{ X int }", "type T struct{ e; f }; type e struct{ X int }; type f e", "var _ = p.T{}.X",
			"p.T: promoted field X int: gone",
		},
		"embedded field dissolved": {
			"type T struct{ E }; type E struct{ X int }", "type T struct{ X int }; type E struct{ X int }", "var _ = p.T{}.E",
			"p.T: field E p.E: gone",
		},
		"tag of a struct without a name": {
			"var V struct{ X int }", "var V struct{ X int `a` }", "var _ struct{ X int } = p.V",
			`p.V: var struct{X int}: now var struct{X int "a"}`,
		},
		"comparability": {"type T struct{}", "type T struct{ x []int }", "var _ = p.T{} == p.T{}", "p.T: comparable: gone"},
		"comparability of a part": {
			"type T struct{ x q.U } ||| type U struct{}", "type T struct{ x q.U } ||| type U struct{ f func() }", "var _ map[p.T]int",
			"p.T: comparable: gone",
		},
		"method removed": {"type T int; func (*T) M() {}", "type T int", "var _ = (*p.T).M", "p.T: pointer method M(): gone"},
		"promoted method removed": {
			"type T struct{ e }; type e int; func (e) M() {}", "type T struct{ x e }; type e int; func (e) M() {}", "var _ = p.T.M",
			"p.T: method M(): gone",
		},
		"method needs a pointer": {
			"type T int; func (T) M() {}", "type T int; func (*T) M() {}", "var _ = p.T.M", "p.T: method M(): now pointer method M()",
		},
		"method added to an interface": {
			"type I interface{ M() }", "type I interface{ M(); N() }", "var _ p.I = interface{ M() }(nil)",
			"p.I: implemented by the methods M: now implemented by the methods M, N",
		},
		"method added to an embedded interface": {
			"type I interface{ q.J } ||| type J interface{}", "type I interface{ q.J } ||| type J interface{ N() }", "var _ p.I = 1",
			"p.I: implemented by the methods: now implemented by the methods N",
		},
		"interface sealed": {
			"type I interface{ M() }", "type I interface{ M(); m() }", "var _ p.I = interface{ M() }(nil)",
			"p.I: implemented by the methods M: gone",
		},
		"sealed interface no longer implemented": {
			"type I interface{ m() }; type T int; func (T) m() {}", "type I interface{ m() }; type T int", "var _ p.I = p.T(0)",
			"p.T: implements p.I: gone",
		},
		"field of an internal type": {
			"var V q.T ||| type T struct{ X int }", "var V q.T ||| type T struct{}", "var _ = p.V.X", "internal/q.T: field X int: gone",
		},
		"method of a renamed hidden type": {
			"var V a; type a int; func (a) M() {}", "var V b; type b int", "var _ = p.V.M", "p.a: method M(): gone",
		},
		"hidden type split": {
			"var V, W a; type a int", "var V b; var W c; type b int; type c int", "var _ = p.V == p.W", "p.W: var p.a: now var p.c",
		},
		"type moved and changed": {
			"type T struct{ X int }", "type T = q.U ||| type U struct{ Y int }", "var _ = p.T{}.X", "p.T: field X int: gone",
		},
		"alias made a type": {"type T = int", "type T int", "var _ int = p.T(0)", "p.T: = int: now = p.T"},
		"two types made one": {
			"type A int; type B int", "type A int; type B = A", "func _(v any) { switch v.(type) { case p.A, p.B: } }",
			"p.B: type int: now the same type as p.A",
		},
		"constraint narrowed": {
			"func F[T any](T) {}", "func F[T comparable](T) {}", "var _ = p.F[[]int]", "p.F: func[T1 any](T1): now func[T1 comparable](T1)",
		},
		"type removed from a constraint": {
			"type C interface{ ~int | string }", "type C interface{ int | string }", "type n int; func f[T p.C]() {}; var _ = f[n]",
			"p.C: type interface{} and one of (~int, string): now type interface{} and one of (int, string)",
		},
		"type argument": {
			"type L[T any] []T; var V L[int]", "type L[T any] []T; var V L[bool]", "var _ int = p.V[0]", "p.V: var p.L[int]: now var p.L[bool]",
		},
	} {
		t.Run(name, func(t *testing.T) {
			require.NoError(t, compile(c.before, c.program))
			require.Error(t, compile(c.after, c.program))
			before := apiOf(t, c.before)
			require.Empty(t, breaksOf(t, before.Listing(), before))
			require.Equal(t, c.want, breaksOf(t, before.Listing(), apiOf(t, c.after)))
		})
	}
}

func TestHarmlessChangesPass(t *testing.T) {
	for name, c := range map[string]struct{ before, after string }{
		"additions":          {"type T struct{ X int }", "type T struct{ W, X int }; func (T) M() {}; func F() {}"},
		"other spelling":     {"func F(a []byte, b any, c rune) {}", "type s = []uint8; func F(x s, y interface{}, z int32) {}"},
		"unexported changes": {"type T struct{ x int }; func f() {} ||| func F() {}", "type T struct{ y string }"},
		"type moved": {
			"type T struct{ Next *T }; func (T) M(T) {}; func F(T) {}; const C K = 1; type K int",
			"type T = q.U; func F(q.U) {}; const C K = 1; type K = q.K ||| type K int; type U struct{ Next *U }; func (U) M(U) {}",
		},
		"type moved back":       {"type T = q.U; var V T ||| type U struct{ X int }", "type T struct{ X int }; var V T"},
		"type moved out":        {"type T int; var V T", "type T = other.A; var V other.A"},
		"type renamed":          {"type Old int; var V Old", "type New int; type Old = New; var V New"},
		"internal type renamed": {"var V q.A ||| type A struct{ B B }; type B int", "var V q.C ||| type C struct{ B D }; type D int"},
		"generic type moved": {
			"type L[T any] struct{ X T }; func (L[T]) M(T) {}; var V L[int]",
			"type L[E any] = q.L[E]; var V q.L[int] ||| type L[F any] struct{ X F }; func (L[G]) M(G) {}",
		},
		"promoted field made direct": {"type T struct{ e }; type e struct{ X int }", "type T struct{ X int }"},
		"method needs no pointer":    {"type T int; func (*T) M() {}", "type T int; func (T) M() {}"},
		"comparability gained":       {"type T struct{ x []int }", "type T struct{}"},
		"method added to a sealed interface": {
			"type I interface{ m() }; type T int; func (*T) m() {}",
			"type I interface{ n(); N() }; type T int; func (T) n() {}; func (T) N() {}",
		},
	} {
		t.Run(name, func(t *testing.T) {
			require.Empty(t, breaksOf(t, apiOf(t, c.before).Listing(), apiOf(t, c.after)))
		})
	}
}

func TestDamagedListingIsRefused(t *testing.T) {
	for _, listing := range []string{"", "# only a comment\n", "\tcomparable\n", "p.F\n", "<<<<<<< HEAD\n"} {
		_, err := apiOf(t, "func F() {}").Breaks(listing)
		require.Error(t, err, "%q", listing)
	}
}

func TestLoad(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) {
		name = filepath.Join(dir, name)
		require.NoError(t, os.MkdirAll(filepath.Dir(name), 0o700))
		require.NoError(t, os.WriteFile(name, []byte(text), 0o600))
	}
	write("go.mod", "module example.org/m\ngo 1.26\n")
	write("cmd/main.go", "package main; func main() {}; func NotImportable() {}")
	write("internal/q/q.go", "package q; type T struct{ X int }; func (*T) M() {}; func NotImportable() {}")
	write("p/p.go", `package p; import "example.org/m/internal/q"; type T = q.T; const Name = "a.b"`)
	write("p/p_test.go", "package p; func OnlyInTests() {}")
	write("r/r.go", "package r; func F() {}")
	before, err := Load(t.Context(), dir)
	require.NoError(t, err)
	require.Equal(t, `internal/q.T type struct
	comparable
	field X int
	pointer method M()
p.Name const untyped string = "a.b"
p.T = internal/q.T
r.F func()
`, before.Listing())

	require.NoError(t, os.RemoveAll(filepath.Join(dir, "r")))
	after, err := Load(t.Context(), dir)
	require.NoError(t, err)
	require.Equal(t, "r.F: func(): gone", breaksOf(t, before.Listing(), after))

	write("p/p.go", "package p; var V Missing")
	_, err = Load(t.Context(), dir)
	require.ErrorContains(t, err, "undefined: Missing")
}

func TestNames(t *testing.T) {
	listing := "# head\nb.T type struct\n\tcomparable\n\tfield F int\n\tpointer method M(int)\nb/internal/c.U type struct\n\tfield G int\na.New func()\n"
	require.Equal(t, []string{"a.New", "b.T", "b.T.F", "b.T.M"}, Names(listing))
}
