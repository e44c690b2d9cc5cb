package goapi

import (
	"go/types"
	"maps"
	"slices"
	"strings"
)

// The beginnings of the lines that Breaks treats specially.
const (
	aliasOf       = "= "
	directField   = "field "
	promotedField = "promoted field "
	valueMethod   = "method "
	pointerMethod = "pointer method "
	implements    = "implements "
	implementedBy = "implemented by the methods"
)

// facts returns the lines of an object's entry. The first one says what it is.
func (a *API) facts(o types.Object) []fact {
	switch o := o.(type) {
	case *types.Const:
		return []fact{say("const ", o.Type(), " = ", o.Val().ExactString())}
	case *types.Var:
		return []fact{say("var ", o.Type())}
	case *types.TypeName:
		if o.IsAlias() {
			return []fact{say(aliasOf, o.Type())}
		}
		return a.typeFacts(o.Type().(*types.Named))
	}
	signature := o.Type().(*types.Signature)
	return []fact{say("func", signature.TypeParams(), parameters{signature})}
}

func (a *API) typeFacts(t *types.Named) []fact {
	var facts []fact
	switch u := t.Underlying().(type) {
	case *types.Struct:
		facts = append(facts, say("type", t.TypeParams(), " struct"))
	case *types.Interface:
		if !u.IsMethodSet() { // a constraint
			return []fact{say("type", t.TypeParams(), " ", u)}
		}
		facts = append(facts, say("type", t.TypeParams(), " interface"))
	default:
		facts = append(facts, say("type", t.TypeParams(), " ", u))
	}
	if types.Comparable(t) {
		facts = append(facts, say("comparable"))
	}
	return slices.Concat(facts, fields(t), methods(t), a.implemented(t))
}

// fields returns the exported fields that a selector finds.
func fields(t *types.Named) (facts []fact) {
	names := map[string]bool{}
	seen := map[*types.Struct]bool{}
	var collect func(types.Type)
	collect = func(t types.Type) {
		if p, ok := t.Underlying().(*types.Pointer); ok {
			t = p.Elem()
		}
		s, ok := t.Underlying().(*types.Struct)
		if !ok || seen[s] {
			return
		}
		seen[s] = true
		for f := range s.Fields() {
			if f.Exported() {
				names[f.Name()] = true
			}
			if f.Embedded() {
				collect(f.Type())
			}
		}
	}
	collect(t)
	for _, name := range slices.Sorted(maps.Keys(names)) {
		found, path, _ := types.LookupFieldOrMethod(t, true, nil, name)
		switch field, ok := found.(*types.Var); {
		case !ok: // ambiguous, or hidden by a method
		case len(path) == 1:
			facts = append(facts, say(directField, name, " ", field.Type()))
		default:
			facts = append(facts, say(promotedField, name, " ", field.Type()))
		}
	}
	return facts
}

// methods returns the exported methods, the promoted ones included.
func methods(t *types.Named) (facts []fact) {
	ofValue := types.NewMethodSet(t)
	all := ofValue
	if !types.IsInterface(t) {
		all = types.NewMethodSet(types.NewPointer(t))
	}
	var names []string
	for m := range all.Methods() {
		if !m.Obj().Exported() {
			continue
		}
		name, kind := m.Obj().Name(), pointerMethod
		if ofValue.Lookup(nil, name) != nil {
			kind = valueMethod
		}
		facts = append(facts, say(kind, name, parameters{m.Type().(*types.Signature)}))
		names = append(names, " "+name)
	}
	if types.IsInterface(t) && !isSealed(t) {
		facts = append(facts, say(implementedBy, strings.Join(names, ",")))
	}
	return facts
}

// implemented returns the sealed interfaces that a type implements. For all other interfaces its exported methods decide that.
func (a *API) implemented(t *types.Named) (facts []fact) {
	if t.TypeParams() != nil {
		return nil
	}
	for _, sealed := range a.sealed {
		switch i := sealed.Underlying().(*types.Interface); {
		case sealed == t:
		case types.Implements(t, i):
			facts = append(facts, say(implements, sealed))
		case types.Implements(types.NewPointer(t), i):
			facts = append(facts, say(implements, sealed, " as a pointer"))
		}
	}
	return facts
}

// isSealed reports whether a type is an interface that other packages cannot implement.
func isSealed(t types.Type) bool {
	i, ok := t.Underlying().(*types.Interface)
	return ok && slices.ContainsFunc(slices.Collect(i.Methods()), func(m *types.Func) bool { return !m.Exported() })
}
