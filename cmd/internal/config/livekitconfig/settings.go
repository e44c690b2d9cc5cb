package livekitconfig

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/meridian-sfu/meridian/internal/userinput"
)

// setting is a key that has a value.
type setting struct {
	key
	value  *yaml.Node
	name   string // as its owner wrote it: "rtc.node_ip", "--node-ip" or "NODE_IP"
	judged bool   // the verdict is for this value, even if that is off
}

// settings has the values of all sources. Its methods note bad values in errs, and go on with a default.
type settings struct {
	byPath  map[string]*setting
	lenient bool     // unknown keys are no error
	unknown []string // the keys that were skipped for that reason
	stray   []string // variables of other programs, such as LIVEKIT_URL
	unread  []string // variables that name a section of the file, but none of its keys
	unused  bool     // there is a file, but LIVEKIT_CONFIG or its flag takes its place
	errs    []error
}

func readSettings(in Input) *settings {
	s := &settings{byPath: map[string]*setting{}}
	env := variables(in.Environ)
	for _, f := range flags {
		if value, ok := env[f.variable]; ok {
			s.override(f, f.variable, value)
		}
	}
	for _, f := range flags {
		if value, ok := in.Flags[f.Name]; ok {
			s.override(f, "--"+f.Name, value)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(env)) {
		rest, ok := strings.CutPrefix(name, variablePrefix)
		switch section, _, _ := strings.Cut(rest, "_"); {
		case !ok || slices.ContainsFunc(flags, func(f Flag) bool { return f.variable == name }):
		case slices.Contains([]string{"RTC", "ROOM", "TURN", "LIMIT", "WEBHOOK", "AUDIO", "VIDEO"}, section):
			s.unread = append(s.unread, name)
		default:
			s.stray = append(s.stray, name)
		}
	}
	s.lenient = s.boolean(pathLenient, false)
	text, source := in.File, ""
	if body := s.byPath[pathBody]; body != nil && body.value.Value != "" {
		text, source, s.unused = []byte(body.value.Value), body.name+": ", len(in.File) > 0
	}
	switch root, err := userinput.ParseYAML(text); {
	case err != nil:
		s.errs = append(s.errs, fmt.Errorf("%s%w", source, err))
	case root != nil:
		s.readSection(root, "")
	}
	return s
}

// override sets a key from a flag or a variable.
func (s *settings) override(f Flag, name, text string) {
	k, _ := keyAt(f.path)
	value := &yaml.Node{Kind: yaml.ScalarNode, Value: text}
	if f.path == "keys" {
		switch parsed, err := userinput.ParseYAML([]byte(text)); {
		case errors.Is(err, userinput.ErrInvisible):
			s.errs = append(s.errs, fmt.Errorf("%s: %w", name, err))
			return
		case parsed != nil: // otherwise apiKeys says how to write them
			value = parsed
		}
	}
	s.byPath[f.path] = &setting{key: k, value: value, name: name}
}

// readSection adds the keys of a section of the file that no flag or variable has set.
func (s *settings) readSection(n *yaml.Node, prefix string) {
	entries, ok := entriesOf(n)
	if !ok {
		s.errs = append(s.errs, fmt.Errorf("line %d: %s must have one 'key: value' a line, each key once, with a space after the colon",
			n.Line, cmp.Or(strings.TrimSuffix(prefix, "."), "the configuration")))
		return
	}
	known := namesUnder(prefix)
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		path, value := prefix+name, entries[name]
		k, isKey := keyAt(path)
		switch {
		case !slices.Contains(known, name) && s.lenient:
			s.unknown = append(s.unknown, withoutValue(path))
		case !slices.Contains(known, name):
			hint := "LiveKit's server 1.13 has none of that name"
			if near := userinput.Nearest(name, known); near != "" {
				hint = fmt.Sprintf("did you mean %q?", prefix+near)
			}
			s.errs = append(s.errs, fmt.Errorf("line %d: unknown key %q: %s", value.Line, withoutValue(path), hint))
		case value.ShortTag() == "!!null":
		case !isKey:
			s.readSection(value, path+".")
		case s.byPath[path] == nil:
			s.byPath[path] = &setting{key: k, value: value, name: path}
		}
	}
}

// withoutValue returns an unknown key for a message. Where the space after a colon is missing, YAML takes the value, which may be a secret, for
// a part of the key.
func withoutValue(name string) string {
	if key, _, found := strings.Cut(name, ":"); found {
		return key + ":…"
	}
	return name
}

// entriesOf returns the values of a mapping, with aliases and merges resolved.
func entriesOf(n *yaml.Node) (map[string]*yaml.Node, bool) {
	var values map[string]yaml.Node
	if n = resolve(n); n.Kind != yaml.MappingNode || n.Decode(&values) != nil {
		return nil, false
	}
	entries := make(map[string]*yaml.Node, len(values))
	for name, value := range values {
		entries[name] = resolve(&value)
	}
	return entries, true
}

func resolve(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}

func (s *settings) has(path string) bool { return s.byPath[path] != nil }

// bad notes a problem with the value of a key that is set.
func (s *settings) bad(path, format string, args ...any) {
	err := fmt.Errorf("%s: %w", s.byPath[path].name, fmt.Errorf(format, args...))
	if !slices.ContainsFunc(s.errs, func(known error) bool { return known.Error() == err.Error() }) { // a key may be read twice
		s.errs = append(s.errs, err)
	}
}

// judge changes the verdict on those of the keys that are set.
func (s *settings) judge(verdict Verdict, why string, paths ...string) {
	for _, path := range paths {
		if x := s.byPath[path]; x != nil {
			x.verdict, x.why, x.judged = verdict, why, true
		}
	}
}

func (s *settings) text(path string) string {
	x := s.byPath[path]
	if x == nil {
		return ""
	}
	if x.value.Kind != yaml.ScalarNode {
		s.bad(path, "must be a single value")
	}
	return strings.TrimSpace(x.value.Value)
}

func (s *settings) boolean(path string, unset bool) bool {
	if !s.has(path) {
		return unset
	}
	b, err := userinput.ParseBool(s.text(path))
	if err != nil {
		s.bad(path, "%w", err)
	}
	return b
}

// number returns a whole number from 0 to most.
func (s *settings) number(path string, unset, most int) int {
	if !s.has(path) {
		return unset
	}
	n, err := strconv.ParseInt(s.text(path), 0, 64)
	if err != nil || n < 0 || n > int64(most) {
		s.bad(path, "%q is not a whole number from 0 to %d", s.byPath[path].value.Value, most)
		return unset
	}
	return int(n)
}

func (s *settings) port(path string, unset int) int { return s.number(path, unset, 65535) }

// list returns a list of texts. A single text is split at its commas, as LiveKit's server splits --bind.
func (s *settings) list(path string) (items []string) {
	x := s.byPath[path]
	switch {
	case x == nil:
	case x.value.Kind == yaml.ScalarNode:
		items = strings.Split(x.value.Value, ",")
	case x.value.Decode(&items) != nil:
		s.bad(path, "must be a list, such as [a, b]")
	}
	for i := range items {
		items[i] = strings.TrimSpace(items[i])
	}
	return items
}

// records returns a list of sections with single values under the given names.
func (s *settings) records(path string, names ...string) (out []map[string]string) {
	x := s.byPath[path]
	if x == nil {
		return nil
	}
	if x.value.Decode(&out) != nil {
		s.bad(path, "must be a list whose entries have the keys %s", strings.Join(names, ", "))
		return nil
	}
	for _, record := range out {
		for _, name := range slices.Sorted(maps.Keys(record)) {
			if !slices.Contains(names, name) && !s.lenient {
				s.bad(path, "unknown key %q: an entry has the keys %s", withoutValue(name), strings.Join(names, ", "))
			}
		}
	}
	return out
}

// isOff reports whether a value is false, zero or empty, or the -1 that turns a limit off. A section is off if it has only empty values.
func isOff(n *yaml.Node) bool {
	if n.Kind == yaml.ScalarNode {
		b, err := userinput.ParseBool(n.Value)
		return n.Value == "" || n.Value == "-1" || err == nil && !b
	}
	for i, below := range n.Content {
		isName := n.Kind == yaml.MappingNode && i%2 == 0
		if below = resolve(below); !isName && below.ShortTag() != "!!null" && (below.Value != "" || len(below.Content) > 0) {
			return false
		}
	}
	return true
}

// notes returns the verdicts, with one Note for each reason, and an error for each restriction that the node cannot apply.
func (s *settings) notes() (notes []Note, err error) {
	add := func(verdict Verdict, why string, names ...string) {
		i := slices.IndexFunc(notes, func(n Note) bool { return n.Verdict == verdict && n.Why == why })
		if i >= 0 {
			notes[i].Settings = slices.Compact(append(notes[i].Settings, names...)) // LIVEKIT_PROMETHEUS_PORT sets two keys
		} else if len(names) > 0 {
			notes = append(notes, Note{verdict, names, why})
		}
	}
	if body := s.byPath[pathBody]; body != nil {
		add(Taken, "", body.name)
		if s.unused {
			add(Unhonoured, body.name+" takes the place of the whole file", "--config")
		}
	}
	for _, k := range keys {
		switch x := s.byPath[k.path]; {
		case x == nil:
		case x.verdict == Taken:
			add(Taken, "", x.name)
		case x.verdict != Unneeded && !x.judged && isOff(x.value):
			add(Unneeded, "it is off", x.name)
		case x.verdict == restricts:
			err = errors.Join(err, fmt.Errorf("%s: %s, so it would be more open than this setting means: remove the setting to accept that", x.name, x.why))
		default:
			add(x.verdict, x.why, x.name)
		}
	}
	add(Unneeded, "these variables are no settings of the node", s.stray...)
	add(Unhonoured, "the node reads no variable of that name", s.unread...)
	add(Unhonoured, "these keys are unknown, and --disable-strict-config skips them", s.unknown...)
	slices.SortStableFunc(notes, func(a, b Note) int { return cmp.Compare(a.Verdict, b.Verdict) })
	return notes, err
}
