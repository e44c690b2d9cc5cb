package userinput

import (
	"errors"
	"fmt"
	"math"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"
)

// ErrEmpty is returned for a file that is empty or has only comments.
var ErrEmpty = errors.New("the file is empty")

// DecodeYAML reads a YAML file into the value that into points to. It returns all problems, joined, each with its line. Valid parts
// are stored even if there are problems. keysAt names the list of all keys, for errors about unknown ones.
//
// In addition to its yaml tag, a struct field may have the tag unit: "minute" allows a number to be written as a duration, "share"
// as a percentage. The unit of a map is that of its values.
func DecodeYAML(data []byte, into any, keysAt string) error {
	root, err := ParseYAML(data)
	if err != nil {
		return err
	}
	if root == nil {
		return ErrEmpty
	}
	t := reflect.TypeOf(into).Elem()
	c := checker{keysAt: keysAt, paths: Keys(t)}
	if c.check(root, t, "", "") {
		c.bad(root, "", root.Decode(into))
	}
	return errors.Join(c.errs...)
}

// ParseYAML returns the tree of a file, or nil if the file is empty. It is for files whose keys no Go type describes.
func ParseYAML(data []byte) (*yaml.Node, error) {
	text, err := Text(data)
	if err != nil {
		return nil, err
	}
	lines := lineEnd.Split(string(text), -1)
	root, err := parse(maskInvisible(string(text)))
	if err != nil {
		return nil, explain(lines, err)
	}
	if root == nil {
		return nil, nil
	}
	if err := checkReadable(root, lines); err != nil {
		return nil, err
	}
	return root, nil
}

// Keys returns the full path of every key that can be read into a struct: "mesh.listen".
func Keys(t reflect.Type) (paths []string) {
	if t.Kind() != reflect.Struct {
		return nil
	}
	for field := range t.Fields() {
		name := field.Tag.Get("yaml")
		if below := Keys(field.Type); below != nil {
			for _, path := range below {
				paths = append(paths, name+"."+path)
			}
		} else {
			paths = append(paths, name)
		}
	}
	return paths
}

// checker compares a YAML tree with a Go type. It converts values that are unambiguous and removes invalid ones.
type checker struct {
	keysAt string
	paths  []string
	errs   []error
	within []*yaml.Node // aliases being followed
}

func (c *checker) bad(n *yaml.Node, path string, err error) bool {
	if err == nil {
		return true
	}
	if path != "" {
		err = fmt.Errorf("%s: %w", path, err)
	}
	c.errs = append(c.errs, fmt.Errorf("line %d: %w", n.Line, err))
	return false
}

var durations = []reflect.Type{reflect.TypeFor[Duration](), reflect.TypeFor[time.Duration]()}

// check reports whether the node can be read into a value of type t.
func (c *checker) check(n *yaml.Node, t reflect.Type, path, unit string) bool {
	if n.Kind == yaml.AliasNode {
		if slices.Contains(c.within, n) {
			return c.bad(n, path, errors.New("the value contains itself"))
		}
		c.within = append(c.within, n)
		defer func() { c.within = c.within[:len(c.within)-1] }()
		return c.check(n.Alias, t, path, unit)
	}
	if t.Kind() == reflect.Pointer {
		return c.check(n, t.Elem(), path, unit)
	}
	if n.Kind == yaml.ScalarNode {
		if smart.MatchString(n.Value) && n.Style&(yaml.DoubleQuotedStyle|yaml.SingleQuotedStyle) == 0 {
			return c.bad(n, path, errors.New(`the quotes are typographic: use "straight" ones`))
		}
		if isNull(n) && n.Anchor == "" {
			return true // treated as a missing key
		}
	}
	switch {
	case slices.Contains(durations, t):
		return c.scalar(n, path, "a duration, such as 20s, 5m or 7d", func() error {
			_, err := ParseDuration(n.Value)
			return err
		})
	case t.Kind() == reflect.Struct:
		return c.fields(n, t, path)
	case t.Kind() == reflect.Map:
		return c.entries(n, t, path, unit)
	case t.Kind() == reflect.Slice:
		return c.items(n, t, path)
	case t.Kind() == reflect.String:
		return c.scalar(n, path, "text: put it in quotes", func() error {
			if n.Value == "" && n.Anchor != "" || strings.HasPrefix(n.Tag, "!") && !strings.HasPrefix(n.Tag, "!!") {
				return errors.New("a value that begins with & or ! must be in quotes")
			}
			n.Tag = "!!str"
			return nil
		})
	case t.Kind() == reflect.Bool:
		return c.scalar(n, path, "true or false", func() error { return truth(n) })
	case t.Kind() == reflect.Interface:
		return true
	}
	return c.scalar(n, path, "a number", func() error { return number(n, t, unit) })
}

func (c *checker) scalar(n *yaml.Node, path, wanted string, read func() error) bool {
	if n.Kind != yaml.ScalarNode {
		return c.bad(n, path, fmt.Errorf("must be %s", wanted))
	}
	return c.bad(n, path, read())
}

// fields checks the keys of a struct.
func (c *checker) fields(n *yaml.Node, t reflect.Type, path string) bool {
	if n.Kind != yaml.MappingNode {
		err := errors.New("must be keys with values, one 'key: value' per line")
		if n.Kind == yaml.ScalarNode && strings.Contains(n.Value, ":") {
			err = errors.New("a space is missing after a colon, or a line is not indented")
		}
		return c.bad(n, path, err)
	}
	names := make([]string, t.NumField())
	for i := range names {
		names[i] = t.Field(i).Tag.Get("yaml")
	}
	c.pairs(n, path, func(key, value *yaml.Node) bool {
		if key.Value == "<<" {
			return c.merged(value, t, path)
		}
		i := slices.Index(names, key.Value)
		if i < 0 {
			return c.bad(key, "", fmt.Errorf("unknown key %q%s", key.Value, c.suggest(key.Value, path, names)))
		}
		return c.check(value, t.Field(i).Type, join(path, key.Value), t.Field(i).Tag.Get("unit"))
	})
	return true
}

// merged checks content included with '<<' from elsewhere in the file.
func (c *checker) merged(n *yaml.Node, t reflect.Type, path string) bool {
	if n.Kind != yaml.SequenceNode {
		return c.check(n, t, path, "")
	}
	for _, item := range n.Content {
		if !c.check(item, t, path, "") {
			return false
		}
	}
	return true
}

func (c *checker) entries(n *yaml.Node, t reflect.Type, path, unit string) bool {
	if n.Kind != yaml.MappingNode {
		return c.bad(n, path, errors.New("must be 'key: value', one per line, with a space after the colon"))
	}
	if unit == "share" && mixesPercentages(n) {
		return c.bad(n, path, errors.New("some shares have a % sign and some do not: write all of them the same way"))
	}
	c.pairs(n, path, func(key, value *yaml.Node) bool {
		if key.Value == "<<" && value.Kind != yaml.ScalarNode {
			return true
		}
		if !c.check(key, t.Key(), path, "") {
			return false
		}
		at := path
		if value.Kind != yaml.ScalarNode || t.Elem().Kind() != reflect.String { // text values may be secrets
			at = join(path, key.Value)
		}
		return c.check(value, t.Elem(), at, unit)
	})
	return true
}

// mixesPercentages reports whether a map has a percentage beside a plain number above 1, which would count a hundred times as much as it seems.
func mixesPercentages(n *yaml.Node) bool {
	var percent, plain bool
	for i := 1; i < len(n.Content); i += 2 {
		text := strings.TrimSpace(n.Content[i].Value)
		v, err := strconv.ParseFloat(text, 64)
		percent, plain = percent || strings.HasSuffix(text, "%"), plain || err == nil && v > 1
	}
	return percent && plain
}

// pairs removes duplicate keys, and those that ok rejects.
func (c *checker) pairs(n *yaml.Node, path string, ok func(key, value *yaml.Node) bool) {
	lines := map[string]int{}
	good := n.Content[:0:0]
	for i := 0; i+1 < len(n.Content); i += 2 {
		key, value := n.Content[i], n.Content[i+1]
		if key.Kind != yaml.ScalarNode {
			c.bad(key, path, errors.New("a key must be text"))
			continue
		}
		if first := lines[key.Value]; first != 0 && key.Value != "<<" {
			way := "remove one"
			if value.Kind == yaml.MappingNode {
				way = "move these keys there"
			}
			c.bad(key, "", fmt.Errorf("%s is already defined on line %d: %s", join(path, key.Value), first, way))
			continue
		}
		if i > 0 && n.Style == yaml.FlowStyle && value.Tag == "!!null" && grouped.MatchString("1,"+key.Value) {
			c.bad(key, path, fmt.Errorf("the comma before %s ends the value: write numbers without separators of thousands", key.Value))
			continue
		}
		lines[key.Value] = key.Line
		if ok(key, value) {
			good = append(good, key, value)
		}
	}
	n.Content = good
}

func join(path, key string) string { return strings.TrimPrefix(path+"."+key, ".") }

// items checks a list. A single item without brackets is allowed, as are several separated by commas, as in environment variables.
func (c *checker) items(n *yaml.Node, t reflect.Type, path string) bool {
	if n.Kind == yaml.ScalarNode && t.Elem().Kind() == reflect.String {
		list := yaml.Node{Kind: yaml.SequenceNode, Tag: "!!seq", Line: n.Line}
		for item := range strings.SplitSeq(n.Value, ",") {
			if item = strings.TrimSpace(item); item != "" {
				list.Content = append(list.Content, &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: item, Line: n.Line})
			}
		}
		*n = list
	}
	if n.Kind != yaml.SequenceNode {
		return c.bad(n, path, errors.New("must be a list, such as [a, b]"))
	}
	good := true
	for _, item := range n.Content {
		good = c.check(item, t.Elem(), path, "") && good
	}
	return good
}

// suggest names the known key closest to an unknown one, preferably in the same section.
func (c *checker) suggest(unknown, path string, beside []string) string {
	if section, key, dotted := strings.Cut(unknown, "."); dotted && slices.Contains(beside, section) {
		return fmt.Sprintf(": write %q indented on a line below %q", key+":", section+":")
	}
	if near := Nearest(unknown, beside); near != "" {
		return fmt.Sprintf(": did you mean %q?", join(path, near))
	}
	return SuggestKey(unknown, c.paths, c.keysAt)
}

// SuggestKey returns a hint for an unknown key: the path of the most similar key, or where all keys are listed.
func SuggestKey(unknown string, paths []string, keysAt string) string {
	var parts []string
	for _, path := range paths {
		parts = append(parts, strings.Split(path, ".")...)
	}
	near := Nearest(unknown, parts)
	if near == "" {
		if keysAt == "" {
			return ""
		}
		return " (" + keysAt + " lists all keys)"
	}
	at := slices.IndexFunc(paths, func(path string) bool { return slices.Contains(strings.Split(path, "."), near) })
	return fmt.Sprintf(": did you mean %q?", paths[at])
}

func truth(n *yaml.Node) error {
	b, err := ParseBool(n.Value)
	n.Tag, n.Style, n.Value = "!!bool", 0, strconv.FormatBool(b)
	return err
}

// ParseBool accepts true and false, yes and no, on and off, 1 and 0.
func ParseBool(s string) (bool, error) {
	switch strings.ToLower(strings.TrimSpace(s)) {
	case "true", "yes", "on", "y", "t", "1":
		return true, nil
	case "false", "no", "off", "n", "f", "0":
		return false, nil
	}
	return false, fmt.Errorf("%q is neither true nor false", s)
}

// number converts a value written as text to a number.
func number(n *yaml.Node, t reflect.Type, unit string) error {
	text := strings.ReplaceAll(strings.TrimSpace(n.Value), "_", "")
	v, err := strconv.ParseFloat(text, 64)
	if whole, intErr := strconv.ParseInt(text, 0, 64); err != nil && intErr == nil { // 0x1F90
		v, err = float64(whole), nil
	}
	if err != nil {
		v, err = withUnit(text, unit)
	}
	if err != nil || math.IsInf(v, 0) || math.IsNaN(v) {
		return fmt.Errorf("%q is not a number%s", n.Value, wayToWrite(text))
	}
	n.Tag, n.Style, n.Value = "!!float", 0, strconv.FormatFloat(v, 'g', -1, 64)
	if kind := t.Kind(); kind == reflect.Float32 || kind == reflect.Float64 {
		return nil
	}
	if grouped.MatchString(text) {
		return fmt.Errorf("%q is not a whole number%s", text, wayToWrite(text))
	}
	if v != math.Trunc(v) || math.Abs(v) > 1<<53 {
		return fmt.Errorf("%q is not a whole number", text)
	}
	n.Tag, n.Value = "!!int", strconv.FormatInt(int64(v), 10)
	return nil
}

func withUnit(text, unit string) (float64, error) {
	switch unit {
	case "minute":
		d, err := ParseDuration(text)
		return d.Minutes(), err
	case "share":
		percent, ok := strings.CutSuffix(text, "%")
		if v, err := strconv.ParseFloat(strings.TrimSpace(percent), 64); ok && err == nil {
			return v / 100, nil
		}
	}
	return 0, strconv.ErrSyntax
}

// grouped matches a whole number with separators of thousands: 1,200 or 1.200 or 1 200 or 1'200.
var grouped = regexp.MustCompile(`^[1-9]\d{0,2}([,.'’\p{Zs}]\d{3})+$`)

// wayToWrite suggests the correct form for separators of thousands and for a decimal comma.
func wayToWrite(text string) string {
	if grouped.MatchString(text) {
		digits := strings.Join(strings.FieldsFunc(text, func(r rune) bool { return r < '0' || r > '9' }), "")
		return fmt.Sprintf(": write it as %s, without separators of thousands", digits)
	}
	before, after, comma := strings.Cut(text, ",")
	if _, err := strconv.ParseFloat(before+"."+after, 64); comma && err == nil {
		return fmt.Sprintf(": write it as %s.%s", before, after)
	}
	return ""
}
