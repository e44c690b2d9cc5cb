package reference

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strconv"
	"strings"
)

// Varies stands for a part of a text that is known only at run time.
const Varies = "…"

// Package is the source of a Go package without its tests. It is parsed but not type-checked, which takes milliseconds.
type Package struct {
	fset   *token.FileSet
	files  []*ast.File
	values map[string]ast.Expr // of the package's constants and variables
	types  map[string]ast.Expr
}

// Parse reads the package in a folder.
func Parse(dir string) (*Package, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	p := &Package{fset: token.NewFileSet(), values: map[string]ast.Expr{}, types: map[string]ast.Expr{}}
	for _, e := range entries {
		if !strings.HasSuffix(e.Name(), ".go") || strings.HasSuffix(e.Name(), "_test.go") {
			continue
		}
		file, err := parser.ParseFile(p.fset, filepath.Join(dir, e.Name()), nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		p.files = append(p.files, file)
	}
	for _, decl := range p.declarations() {
		for _, spec := range decl.Specs {
			switch spec := spec.(type) {
			case *ast.TypeSpec:
				p.types[spec.Name.Name] = spec.Type
			case *ast.ValueSpec:
				for i, value := range spec.Values {
					p.values[spec.Names[i].Name] = value
				}
			}
		}
	}
	return p, nil
}

func (p *Package) declarations() (all []*ast.GenDecl) {
	for _, file := range p.files {
		for _, decl := range file.Decls {
			if decl, ok := decl.(*ast.GenDecl); ok {
				all = append(all, decl)
			}
		}
	}
	return all
}

// Value returns the expression that initializes a constant or variable of the package, or nil.
func (p *Package) Value(name string) ast.Expr { return p.values[name] }

// Comments returns the comments above the fields of a struct type and of the structs in it, each on one line. The keys are paths of the names in
// a tag such as "yaml": "mesh.listen", or "webhooks[].url" within a slice.
func (p *Package) Comments(typeName, tag string) map[string]string {
	comments := map[string]string{}
	var walk func(t ast.Expr, path string)
	walk = func(t ast.Expr, path string) {
		switch t := t.(type) {
		case *ast.Ident:
			walk(p.types[t.Name], path)
		case *ast.StarExpr:
			walk(t.X, path)
		case *ast.ArrayType:
			walk(t.Elt, path+"[]")
		case *ast.StructType:
			for _, field := range t.Fields.List {
				if field.Tag == nil {
					continue
				}
				name, _, _ := strings.Cut(reflect.StructTag(strings.Trim(field.Tag.Value, "`")).Get(tag), ",")
				name = strings.TrimPrefix(path+"."+name, ".")
				comments[name] = strings.Join(strings.Fields(field.Doc.Text()), " ")
				walk(field.Type, name)
			}
		}
	}
	walk(p.types[typeName], "")
	return comments
}

// Constant is an integer constant.
type Constant struct {
	Name  string
	Value int
}

// Constants returns the constants of a type in the order of the source. It is an error if a value is neither a number nor a plain iota.
func (p *Package) Constants(typeName string) ([]Constant, error) {
	var all []Constant
	for _, decl := range p.declarations() {
		if decl.Tok != token.CONST {
			continue
		}
		var of, value string // a constant without a value repeats the one before it
		for i, spec := range decl.Specs {
			spec := spec.(*ast.ValueSpec)
			if len(spec.Values) > 0 {
				of, value = Name(spec.Type), Name(spec.Values[0])
			}
			if of != typeName {
				continue
			}
			n, err := strconv.Atoi(value)
			if value == "iota" {
				n, err = i, nil
			}
			if err != nil {
				return nil, fmt.Errorf("the value of %s: %w", spec.Names[0].Name, err)
			}
			all = append(all, Constant{spec.Names[0].Name, n})
		}
	}
	return all, nil
}

// Use is a call or a composite literal.
type Use struct {
	Of   string     // the function or type as it is written, such as "signal.RefusedError"; empty for an element of a table
	Args []ast.Expr // the arguments, or the elements without their keys
	File string     // the name of the file without its folder
	Func string     // the enclosing function; empty outside of functions
}

// Uses returns all calls and composite literals in the order of the source.
func (p *Package) Uses() (all []Use) {
	for _, file := range p.files {
		for _, decl := range file.Decls {
			at := Use{File: filepath.Base(p.fset.File(file.Pos()).Name())}
			if f, ok := decl.(*ast.FuncDecl); ok {
				at.Func = f.Name.Name
			}
			for n := range ast.Preorder(decl) {
				use := at
				switch n := n.(type) {
				case *ast.CallExpr:
					use.Of, use.Args = Name(n.Fun), n.Args
				case *ast.CompositeLit:
					use.Of = Name(n.Type)
					for _, e := range n.Elts {
						if pair, ok := e.(*ast.KeyValueExpr); ok {
							e = pair.Value
						}
						use.Args = append(use.Args, e)
					}
				default:
					continue
				}
				all = append(all, use)
			}
		}
	}
	return all
}

// Selected returns the names that the package uses of another one, as often as it does.
func (p *Package) Selected(from string) (names []string) {
	for _, file := range p.files {
		for n := range ast.Preorder(file) {
			if s, ok := n.(*ast.SelectorExpr); ok && Name(s.X) == from {
				names = append(names, s.Sel.Name)
			}
		}
	}
	return names
}

// Name returns an expression as it is written, or "" for nil.
func Name(e ast.Expr) string {
	if e == nil {
		return ""
	}
	return types.ExprString(e)
}

// statuses maps "http.StatusNotFound" to 404, for the statuses of errors.
var statuses = func() map[string]int {
	m := map[string]int{}
	for status := http.StatusBadRequest; status < 600; status++ {
		if text := http.StatusText(status); text != "" {
			m["http.Status"+strings.ReplaceAll(text, " ", "")] = status
		}
	}
	return m
}()

// ErrorStatus returns the HTTP status that an expression names, if that is 400 or above. Otherwise it returns 0.
func ErrorStatus(e ast.Expr) int { return statuses[Name(e)] }

// Text returns the text of a string or error as far as the package's source determines it, with Varies for the rest.
func (p *Package) Text(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.BasicLit:
		if text, err := strconv.Unquote(e.Value); err == nil {
			return text
		}
		return e.Value
	case *ast.Ident:
		return p.Text(p.values[e.Name])
	case *ast.BinaryExpr:
		if e.Op == token.ADD {
			return p.Text(e.X) + p.Text(e.Y)
		}
	case *ast.CallExpr:
		switch Name(e.Fun) {
		case "errors.New":
			return p.Text(e.Args[0])
		case "fmt.Sprintf", "fmt.Errorf":
			return p.Format(e.Args)
		}
	}
	return Varies
}

var verb = regexp.MustCompile(`%[.0-9]*[a-z]`)

// Format is Text for a format and its arguments.
func (p *Package) Format(args []ast.Expr) string {
	return verb.ReplaceAllStringFunc(p.Text(args[0]), func(verb string) string {
		text := Varies
		if args = args[min(1, len(args)):]; len(args) > 0 {
			text = p.Text(args[0])
		}
		if strings.HasSuffix(verb, "q") {
			return `"` + text + `"`
		}
		return text
	})
}
