package main

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/config"
	"github.com/meridian-sfu/meridian/test/support/reference"
)

// configKey is a key of the configuration file.
type configKey struct {
	path     string // "mesh.listen", or "webhooks[].url" for a key of the entries of a list
	kind     string
	variable string      // the environment variable that sets it; empty for a key of an entry
	example  config.File // has only this key, with a value that is not its default
}

// keyKinds has the name of each type of key, and a value for its environment variable that no key has as its default.
var keyKinds = map[reflect.Kind]struct{ name, example string }{
	reflect.String:  {"text", "192.0.2.9:9"},
	reflect.Bool:    {"boolean", "true"},
	reflect.Int:     {"integer", "7777"},
	reflect.Uint32:  {"integer", "7777"},
	reflect.Int64:   {"duration", "7777s"},
	reflect.Float64: {"number", "0.7777"},
	reflect.Map:     {"map", "a=b"},
	reflect.Slice:   {"list", "[{}]"},
}

func kindOfKey(t *testing.T, path string, of reflect.Type) (name, example string) {
	if of.Kind() == reflect.Pointer {
		of = of.Elem()
	}
	kind, ok := keyKinds[of.Kind()]
	require.True(t, ok, "add the type of %s to keyKinds", path)
	if of == reflect.TypeFor[[]int]() {
		return kind.name, "7777,7778"
	}
	return kind.name, kind.example
}

// allKeys returns the keys in the order of the file. It tries each environment variable.
func allKeys(t *testing.T) (keys []configKey) {
	config.EachKey(reflect.ValueOf(config.File{}), "", func(path string, v reflect.Value) {
		kind, example := kindOfKey(t, path, v.Type())
		key := configKey{path: path, kind: kind, variable: config.EnvName(path)}
		require.NoError(t, key.example.Override([]string{key.variable + "=" + example}))
		config.EachKey(reflect.ValueOf(key.example), "", func(other string, v reflect.Value) {
			require.Equal(t, other == path, !v.IsZero(), "%s must set %s and nothing else, see %s", key.variable, path, other)
		})
		keys = append(keys, key)
		if v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Struct {
			config.EachKey(reflect.Zero(v.Type().Elem()), path+"[].", func(path string, v reflect.Value) {
				kind, _ := kindOfKey(t, path, v.Type())
				keys = append(keys, configKey{path: path, kind: kind})
			})
		}
	})
	return keys
}

// otherVariables returns the environment variables that the commands read by name.
func otherVariables(t *testing.T) (names []string) {
	require.NoError(t, fs.WalkDir(os.DirFS(repository), "cmd", func(dir string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.IsDir() {
			return err
		}
		source := sourceOf(t, dir)
		for _, use := range source.Uses() {
			if use.Of == "os.Getenv" || use.Of == "os.LookupEnv" || use.Of == "getenv" {
				names = append(names, source.Text(use.Args[0]))
			}
		}
		return nil
	}))
	slices.Sort(names)
	return slices.Compact(names)
}

func TestReleaseConfig(t *testing.T) {
	var facts []string
	for _, key := range allKeys(t) {
		facts = append(facts, fmt.Sprintf("key %s %s", key.path, key.kind))
		if key.variable != "" {
			facts = append(facts, fmt.Sprintf("variable %s sets %s", key.variable, key.path))
		}
	}
	for _, name := range otherVariables(t) {
		facts = append(facts, "variable "+name)
	}
	require.NoError(t, reference.CheckListing(releaseListing("config"), facts))
}

func TestReferenceConfiguration(t *testing.T) {
	comments := sourceOf(t, "cmd/internal/config").Comments("File", "yaml")
	describe := func(path string) string {
		assert.NotEmpty(t, comments[path], "%s has no description: write a comment above its field in config.File", path)
		return comments[path]
	}
	sections := []string{""} // the keys outside of sections come first
	rows := map[string][][]string{}
	for _, key := range allKeys(t) {
		section := ""
		if first, _, nested := strings.Cut(key.path, "."); nested || key.kind == "list" {
			section = strings.TrimSuffix(first, "[]")
		}
		if !slices.Contains(sections, section) {
			sections = append(sections, section)
		}
		rows[section] = append(rows[section], keyRow(t, key, describe(key.path)))
	}
	var text strings.Builder
	for _, section := range sections {
		switch {
		case section == "":
			text.WriteString("### Outside of sections\n\n")
		case strings.HasPrefix(rows[section][0][0], reference.Code(section)): // a list, which its first row describes
			fmt.Fprintf(&text, "### %s\n\n", section)
		default:
			fmt.Fprintf(&text, "### %s\n\n%s\n\n", section, describe(section))
		}
		text.WriteString(reference.Table([]string{"Key and variable", "Type", "Default", "Meaning"}, rows[section]) + "\n")
	}
	page := referencePage(t, "configuration")
	page.Fill("keys", text.String())

	var variables [][]string
	for _, name := range otherVariables(t) {
		variables = append(variables, []string{reference.Code(name)})
	}
	page.Explain("variables", []string{"Variable", "Meaning"}, variables)
	require.NoError(t, page.Check())
}

func TestReferenceConfigurationHasAValidExample(t *testing.T) {
	text, err := os.ReadFile(filepath.Join(repository, "docs/reference/configuration.md"))
	require.NoError(t, err)
	_, example, _ := strings.Cut(string(text), "```yaml\n")
	example, _, _ = strings.Cut(example, "```")
	example = strings.ReplaceAll(example, "example.org", "mesh.test")
	file := filepath.Join(t.TempDir(), "meridian.yaml")
	require.NoError(t, os.WriteFile(file, []byte(example), 0o600))
	_, err = config.Load(file)
	require.NoError(t, err)
}

// keyRow takes the default from the end of the comment if that has "Required." or "Default: …", and otherwise from the program.
func keyRow(t *testing.T, key configKey, comment string) []string {
	name := reference.Code(key.path)
	if key.variable != "" {
		name += "<br>" + reference.Code(key.variable)
	}
	if meaning, ok := strings.CutSuffix(comment, " Required."); ok {
		return []string{name, key.kind, "required", meaning}
	}
	if meaning, initial, ok := strings.Cut(comment, " Default: "); ok {
		return []string{name, key.kind, strings.TrimSuffix(initial, "."), meaning}
	}
	return []string{name, key.kind, defaultOf(t, key), comment}
}

// defaultOf finds the field of node.Config that a key changes, and returns its value for an empty file.
func defaultOf(t *testing.T, key configKey) string {
	if key.variable == "" || key.kind == "list" || key.kind == "map" {
		return ""
	}
	fieldsFor := func(f config.File) map[string]any {
		cfg, _ := f.NodeConfig() // an example need not make sense
		fields := map[string]any{}
		collectFields(reflect.ValueOf(cfg), "", fields)
		return fields
	}
	changed, with := fieldsFor(config.File{}), fieldsFor(key.example)
	maps.DeleteFunc(changed, func(name string, value any) bool { return reflect.DeepEqual(value, with[name]) })
	if key.kind == "boolean" && len(changed) == 0 { // the example, true, is the default
		return reference.Code("true")
	}
	if !assert.Len(t, changed, 1, `%s does not set exactly one field of node.Config: end its comment with "Default: …"`, key.path) {
		return ""
	}
	value := slices.Collect(maps.Values(changed))[0]
	if d, ok := value.(time.Duration); ok {
		value = config.Duration(d)
		if d > 0 && d%cli.Day == 0 {
			value = fmt.Sprintf("%dd", d/cli.Day)
		}
	} else if key.kind == "text" && reflect.ValueOf(value).IsZero() {
		return ""
	}
	return reference.Code(fmt.Sprint(value))
}

// collectFields adds the fields of a struct and of the structs in it, by their paths. A struct with private fields, such as an address, is one value.
func collectFields(v reflect.Value, path string, into map[string]any) {
	if v.Kind() != reflect.Struct || !v.Type().Field(0).IsExported() {
		into[path] = v.Interface()
		return
	}
	for i := range v.NumField() {
		collectFields(v.Field(i), path+"."+v.Type().Field(i).Name, into)
	}
}
