package goapi

import (
	"go/types"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// API is what programs can use of a module.
type API struct {
	module string
	// objects has the exported names of the packages outside internal/, and all types of the module that they lead to.
	objects map[string]types.Object
	// sealed has the interfaces among them that have an unexported method, sorted by name.
	sealed []*types.Named
}

func newAPI(module string, packages []*types.Package) *API {
	a := &API{module: module, objects: map[string]types.Object{}}
	for _, p := range packages {
		for _, name := range p.Scope().Names() {
			if o := p.Scope().Lookup(name); o.Exported() {
				a.add(o)
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(a.objects)) {
		if t, ok := a.objects[name].Type().(*types.Named); ok && t.Obj() == a.objects[name] && t.TypeParams() == nil && isSealed(t) {
			a.sealed = append(a.sealed, t)
		}
	}
	return a
}

// add adds an object and the types that it leads to, unless they belong to another module.
func (a *API) add(o types.Object) {
	if a.objects[a.name(o)] != nil || !strings.HasPrefix(o.Pkg().Path()+"/", a.module+"/") {
		return
	}
	a.objects[a.name(o)] = o
	for _, f := range a.facts(o) {
		for _, t := range f.types {
			a.add(t)
		}
	}
}

// name returns the name of an object in a listing: "bench/plan.Cost", "net/netip.Addr".
func (a *API) name(o types.Object) string {
	name := strings.TrimPrefix(o.Pkg().Path(), a.module+"/") + "." + o.Name()
	if name == "encoding/json/jsontext.Value" { // the same type, which listings know by its alias
		return "encoding/json.RawMessage"
	}
	return name
}

// Listing returns the API as text, sorted by name.
func (a *API) Listing() string {
	var b strings.Builder
	for _, name := range slices.Sorted(maps.Keys(a.objects)) {
		before := name + " "
		for _, f := range a.facts(a.objects[name]) {
			b.WriteString(before + f.format(a.name) + "\n")
			before = "\t"
		}
	}
	return b.String()
}

var memberLine = regexp.MustCompile(`^\t(?:promoted |pointer )?(?:field|method) (\w+)`)

// Names returns the sorted names of a listing outside internal/, with fields and methods: bench/plan.Plan, bench/plan.Plan.Cost.
func Names(listing string) (names []string) {
	owner := ""
	for line := range strings.Lines(listing) {
		if m := memberLine.FindStringSubmatch(line); m != nil {
			names = append(names, owner+"."+m[1])
		} else if line[0] != '\t' && line[0] != '#' {
			owner, _, _ = strings.Cut(line, " ")
			names = append(names, owner)
		}
	}
	slices.Sort(names)
	return slices.DeleteFunc(names, isInternal)
}

func isInternal(path string) bool { return slices.Contains(strings.Split(path, "/"), "internal") }
