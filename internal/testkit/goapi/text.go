package goapi

import (
	"fmt"
	"go/types"
	"strconv"
	"strings"
)

// gap stands in the text of a fact for the name of a type.
const gap = "\x00"

// fact is a line of a listing. The names of types are left open, because an earlier listing may know them by other names.
type fact struct {
	text  string
	types []*types.TypeName // one for each gap
}

// parameters are the parameters and results of a function.
type parameters struct{ *types.Signature }

// say returns the fact that consists of the parts, which are what write takes.
func say(parts ...any) fact {
	var f fact
	f.write(parts...)
	return f
}

// format returns the line, with the types named by name.
func (f *fact) format(name func(types.Object) string) string {
	text := f.text
	for _, t := range f.types {
		text = strings.Replace(text, gap, name(t), 1)
	}
	return text
}

// write appends strings, types, parameters, and lists of type parameters.
func (f *fact) write(parts ...any) {
	for _, part := range parts {
		switch p := part.(type) {
		case string:
			f.text += p
		case parameters:
			f.writeParameters(p)
		case *types.TypeParamList:
			if p.Len() > 0 {
				f.writeList("[", "]", p.Len(), func(i int) { f.write(p.At(i), " ", p.At(i).Constraint()) })
			}
		default:
			f.writeType(p.(types.Type))
		}
	}
}

// writeType spells identical types alike: without aliases, and without the names of parameters.
func (f *fact) writeType(t types.Type) {
	switch t := types.Unalias(t).(type) {
	case *types.Basic:
		f.write(strings.Replace(types.Typ[t.Kind()].String(), "uint8", "byte", 1))
	case *types.Named:
		if t.Obj().Pkg() == nil { // error, comparable
			f.write(t.Obj().Name())
			return
		}
		f.write(gap)
		f.types = append(f.types, t.Obj())
		if args := t.TypeArgs(); args.Len() > 0 {
			f.writeList("[", "]", args.Len(), func(i int) { f.write(args.At(i)) })
		}
	case *types.TypeParam:
		f.write("T", strconv.Itoa(t.Index()+1))
	case *types.Pointer:
		f.write("*", t.Elem())
	case *types.Slice:
		f.write("[]", t.Elem())
	case *types.Array:
		f.write(fmt.Sprintf("[%d]", t.Len()), t.Elem())
	case *types.Map:
		f.write("map[", t.Key(), "]", t.Elem())
	case *types.Chan:
		f.write([]string{types.SendRecv: "chan ", types.SendOnly: "chan<- ", types.RecvOnly: "<-chan "}[t.Dir()], t.Elem())
	case *types.Signature:
		f.write("func", parameters{t})
	case *types.Struct:
		f.writeList("struct{", "}", t.NumFields(), func(i int) {
			if t.Field(i).Embedded() {
				f.write("embedded ")
			}
			f.write(t.Field(i).Name(), " ", t.Field(i).Type())
			if t.Tag(i) != "" { // it is part of the identity of a type without a name
				f.write(" ", strconv.Quote(t.Tag(i)))
			}
		})
	case *types.Interface:
		f.writeInterface(t)
	case *types.Union:
		f.writeList("one of (", ")", t.Len(), func(i int) {
			if t.Term(i).Tilde() {
				f.write("~")
			}
			f.write(t.Term(i).Type())
		})
	default:
		panic(fmt.Sprintf("goapi: unknown kind of type %T", t))
	}
}

func (f *fact) writeInterface(t *types.Interface) {
	if t.Empty() {
		f.write("any")
		return
	}
	f.writeList("interface{", "}", t.NumMethods(), func(i int) { f.write(t.Method(i).Name(), parameters{t.Method(i).Signature()}) })
	if !t.IsMethodSet() {
		for embedded := range t.EmbeddedTypes() {
			f.write(" and ", embedded)
		}
	}
}

func (f *fact) writeParameters(s parameters) {
	in, out := s.Params(), s.Results()
	f.writeList("(", ")", in.Len(), func(i int) {
		if s.Variadic() && i == in.Len()-1 {
			f.write("...", in.At(i).Type().(*types.Slice).Elem())
		} else {
			f.write(in.At(i).Type())
		}
	})
	if out.Len() == 1 {
		f.write(" ", out.At(0).Type())
	} else if out.Len() > 1 {
		f.writeList(" (", ")", out.Len(), func(i int) { f.write(out.At(i).Type()) })
	}
}

func (f *fact) writeList(first, last string, n int, item func(i int)) {
	f.write(first)
	for i := range n {
		if i > 0 {
			f.write(", ")
		}
		item(i)
	}
	f.write(last)
}
