package config

import (
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/meridian-sfu/meridian/internal/userinput"
)

const envPrefix = "MERIDIAN_"

// EnvName returns the variable that overrides a key: mesh.join_token_file → MERIDIAN_MESH_JOIN_TOKEN_FILE.
func EnvName(path string) string {
	return envPrefix + strings.ToUpper(strings.ReplaceAll(path, ".", "_"))
}

// EachKey calls fn for every key of the configuration file with its full path, in the order of the file.
func EachKey(v reflect.Value, prefix string, fn func(path string, value reflect.Value)) {
	for i := range v.NumField() {
		path := prefix + v.Type().Field(i).Tag.Get("yaml")
		if field := v.Field(i); field.Kind() == reflect.Struct {
			EachKey(field, path+".", fn)
		} else {
			fn(path, field)
		}
	}
}

// Override applies environment variables, which take precedence over the file. An empty variable counts as unset, because compose
// files and templates set missing values to an empty string. Lists are comma-separated, maps are "key=value,…".
func (f *File) Override(environ []string) error {
	given := map[string]string{}
	for _, variable := range environ {
		if name, value, _ := strings.Cut(variable, "="); strings.HasPrefix(name, envPrefix) && value != "" {
			given[name] = value
		}
	}
	var errs []error
	EachKey(reflect.ValueOf(f).Elem(), "", func(path string, v reflect.Value) {
		name := EnvName(path)
		if value, ok := given[name]; ok {
			if err := setFromText(v, value); err != nil {
				errs = append(errs, fmt.Errorf("%s (environment variable): %w", name, err))
			}
		}
	})
	return errors.Join(errs...)
}

// setFromText sets a key from text. Its errors do not quote maps and lists, because these may contain secrets.
func setFromText(v reflect.Value, text string) error {
	if v.Type() == reflect.TypeFor[Duration]() {
		d, err := userinput.ParseDuration(text)
		if err != nil {
			return err
		}
		v.SetInt(int64(d))
		return nil
	}
	switch v.Kind() {
	case reflect.Pointer:
		p := reflect.New(v.Type().Elem())
		if err := setFromText(p.Elem(), text); err != nil {
			return err
		}
		v.Set(p)
	case reflect.String:
		v.SetString(text)
	case reflect.Bool:
		b, err := userinput.ParseBool(text)
		if err != nil {
			return err
		}
		v.SetBool(b)
	case reflect.Int:
		n, err := strconv.Atoi(text)
		if err != nil {
			return fmt.Errorf("%q is not a whole number", text)
		}
		v.SetInt(int64(n))
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Int {
			if yaml.Unmarshal([]byte("["+strings.Trim(text, "[] ")+"]"), v.Addr().Interface()) != nil {
				return fmt.Errorf("%q is not a list of whole numbers, such as 720,360", text)
			}
			return nil
		}
		if v.Type().Elem().Kind() != reflect.String {
			return decodeText(v, text)
		}
		list := []string{}
		for item := range strings.SplitSeq(text, ",") {
			if item = strings.TrimSpace(item); item != "" {
				list = append(list, item)
			}
		}
		v.Set(reflect.ValueOf(list).Convert(v.Type()))
	case reflect.Map:
		m := map[string]string{}
		for item := range strings.SplitSeq(text, ",") {
			key, value, ok := strings.Cut(strings.TrimSpace(item), "=")
			if !ok {
				return errors.New("write it as key=value,key=value")
			}
			m[key] = value
		}
		v.Set(reflect.ValueOf(m).Convert(v.Type()))
	default:
		return decodeText(v, text)
	}
	return nil
}

// decodeText parses a value like the configuration file.
func decodeText(v reflect.Value, text string) error {
	if err := yaml.Unmarshal([]byte(text), v.Addr().Interface()); err != nil {
		if v.Kind() == reflect.Slice {
			return errors.New("write it as in the configuration file, on one line: [{…}, {…}]")
		}
		return fmt.Errorf("is not a valid %s", v.Kind())
	}
	return nil
}

// injected matches variables that Kubernetes sets for a service whose name starts with meridian.
var injected = regexp.MustCompile(`_SERVICE_(HOST|PORT)|_PORT(_\d+_|$)`)

// StrayVariables returns a warning for every variable that looks like a configuration key but is unknown.
func StrayVariables(environ []string) []string {
	known := map[string]bool{}
	sections := map[string]bool{}
	for _, path := range configKeys() {
		known[EnvName(path)] = true
		if section, _, ok := strings.Cut(path, "."); ok {
			sections[EnvName(section)+"_"] = true
		}
	}
	var out []string
	for _, variable := range environ {
		name, _, _ := strings.Cut(variable, "=")
		if known[name] || injected.MatchString(name) {
			continue
		}
		for section := range sections {
			if strings.HasPrefix(name, section) {
				out = append(out, fmt.Sprintf("%s (environment variable) matches no key%s", name, suggestVariable(name, section)))
				break
			}
		}
	}
	slices.Sort(out)
	return out
}

// suggestVariable returns a hint for an unknown variable: the most similar one with the section's prefix, or where all keys are listed.
func suggestVariable(name, section string) string {
	var keys []string
	for _, path := range configKeys() {
		if key, ok := strings.CutPrefix(EnvName(path), section); ok {
			keys = append(keys, key)
		}
	}
	if near := userinput.Nearest(strings.TrimPrefix(name, section), keys); near != "" {
		return ": did you mean " + section + near + "?"
	}
	return " (" + KeysAt + " lists all keys)"
}

// WithoutOverrides returns the environment for a node whose configuration was written by this program.
func WithoutOverrides(environ []string) []string {
	known := map[string]bool{}
	for _, path := range configKeys() {
		known[EnvName(path)] = true
	}
	return slices.DeleteFunc(slices.Clone(environ), func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")
		return known[name]
	})
}
