package goapi

import (
	"errors"
	"fmt"
	"go/token"
	"go/types"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// Break is a line of a listing that is no longer true.
type Break struct {
	Name string // of the entry
	Was  string // the line
	Now  string // what holds instead; empty if it is gone
}

func (b Break) String() string {
	if b.Now == "" {
		return fmt.Sprintf("%s: %s: gone", b.Name, b.Was)
	}
	return fmt.Sprintf("%s: %s: now %s", b.Name, b.Was, b.Now)
}

// Breaks returns the lines of a listing that the API does not keep, sorted by name. Lines that begin with # are comments. It fails if the
// text is no listing.
func (a *API) Breaks(listing string) ([]Break, error) {
	entries, err := parse(listing)
	if err != nil {
		return nil, err
	}
	c := comparison{api: a, entries: entries, today: map[string]*types.TypeName{}}
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		c.find(name)
	}
	// Checking an entry may find further types, which join the queue. Interfaces are compared last, when all of them have been found.
	for i := 0; i < len(c.queue); i++ {
		c.check(c.queue[i], func(line string) bool { return !strings.HasPrefix(line, implements) })
	}
	for _, name := range c.queue {
		c.check(name, func(line string) bool { return strings.HasPrefix(line, implements) })
	}
	c.checkDistinct()
	slices.SortStableFunc(c.breaks, func(a, b Break) int { return strings.Compare(a.Name, b.Name) })
	return c.breaks, nil
}

// parse returns the lines of each entry.
func parse(listing string) (map[string][]string, error) {
	entries := map[string][]string{}
	var name string
	for i, line := range strings.Split(listing, "\n") {
		if line == "" || line[0] == '#' {
			continue
		}
		rest, indented := strings.CutPrefix(line, "\t")
		if !indented {
			name, rest, _ = strings.Cut(line, " ")
		}
		if rest == "" || !strings.Contains(name, ".") {
			return nil, fmt.Errorf("goapi: line %d of the listing belongs to no entry: %q", i+1, line)
		}
		entries[name] = append(entries[name], rest)
	}
	if len(entries) == 0 {
		return nil, errors.New("goapi: the listing is empty")
	}
	return entries, nil
}

// comparison holds an API against a listing. All names in it are those of the listing.
type comparison struct {
	api     *API
	entries map[string][]string
	today   map[string]*types.TypeName // what has become of each defined type, as far as it is known
	queue   []string                   // the entries that have been found in the API
	breaks  []Break
}

// find looks for an entry under its name. A type that programs cannot name may have another one now: then match finds it.
func (c *comparison) find(name string) {
	o, first := c.api.objects[name], c.entries[name][0]
	if o == nil {
		if dot := strings.LastIndex(name, "."); token.IsExported(name[dot+1:]) && !isInternal(name[:dot]) {
			c.breaks = append(c.breaks, Break{Name: name, Was: first})
		}
		return
	}
	if _, isType := o.(*types.TypeName); isType && strings.HasPrefix(first, "type") {
		if t, ok := types.Unalias(o.Type()).(*types.Named); ok {
			c.today[name] = t.Obj()
		}
	}
	c.queue = append(c.queue, name)
}

// check compares the selected lines of an entry.
func (c *comparison) check(name string, selected func(line string) bool) {
	var facts []fact
	o := c.api.objects[name]
	if t := c.today[name]; t != nil {
		facts = c.api.facts(t)
	} else if _, isType := o.(*types.TypeName); isType {
		facts = []fact{say(aliasOf, o.Type())} // the type of an alias may be defined under the alias's name now
	} else {
		facts = c.api.facts(o)
	}
	for i, line := range c.entries[name] {
		if !selected(line) || slices.ContainsFunc(facts, func(f fact) bool { return c.match(line, f) || c.match(line, weaker(f)) }) {
			continue
		}
		b := Break{Name: name, Was: line}
		if i == 0 {
			b.Now = facts[0].format(c.api.name)
		} else if at := slices.IndexFunc(facts, func(f fact) bool { return subject(f.text) == subject(line) }); at >= 0 {
			b.Now = facts[at].format(c.api.name)
		}
		c.breaks = append(c.breaks, b)
	}
}

// weaker returns what follows from a fact: a selector finds a direct field too, and a pointer has the methods of the value.
func weaker(f fact) fact {
	if rest, ok := strings.CutPrefix(f.text, directField); ok {
		f.text = promotedField + rest
	} else if rest, ok := strings.CutPrefix(f.text, valueMethod); ok {
		f.text = pointerMethod + rest
	} else if f.text == implements+gap {
		f.text += " as a pointer"
	}
	return f
}

var (
	member   = regexp.MustCompile(`^(?:promoted |pointer )?(?:field|method) (\pL[\pL\pN_]*)`)
	typeName = regexp.MustCompile(`^[\pL\pN_./~-]+`)
)

// subject returns what a line is about, so that a changed line can be shown beside the former one.
func subject(line string) string {
	if m := member.FindStringSubmatch(line); m != nil {
		return "." + m[1]
	}
	if strings.HasPrefix(line, implementedBy) {
		return implementedBy
	}
	return line
}

// match reports whether a fact says the same as a line. If so, it learns what has become of the types in the line that find has missed.
func (c *comparison) match(line string, f fact) bool {
	learned := map[string]*types.TypeName{}
	for i, text := range strings.Split(f.text, gap) {
		var ok bool
		if line, ok = strings.CutPrefix(line, text); !ok {
			return false
		}
		if i == len(f.types) {
			break
		}
		name, t := typeName.FindString(line), f.types[i]
		line = line[len(name):]
		switch {
		case c.entries[name] == nil: // a type of another module
			ok = name == c.api.name(t)
		case c.today[name] != nil:
			ok = c.today[name] == t
		default:
			ok = learned[name] == nil || learned[name] == t
			learned[name] = t
		}
		if !ok {
			return false
		}
	}
	if line != "" {
		return false
	}
	for _, name := range slices.Sorted(maps.Keys(learned)) {
		c.today[name] = learned[name]
		c.queue = append(c.queue, name)
	}
	return true
}

// checkDistinct finds two types that have become one. A type switch with a case for each no longer compiles.
func (c *comparison) checkDistinct() {
	names := map[*types.TypeName]string{}
	for _, name := range slices.Sorted(maps.Keys(c.today)) {
		if other, taken := names[c.today[name]]; taken {
			c.breaks = append(c.breaks, Break{Name: name, Was: c.entries[name][0], Now: "the same type as " + other})
		}
		names[c.today[name]] = name
	}
}
