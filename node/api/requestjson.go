package api

import (
	"bytes"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/meridian-sfu/meridian/tenant/token"
)

// decodeJSON decodes the JSON form of a message. Unknown fields are ignored, because newer SDKs send them. Enumeration values may have any form that
// token.EnumName knows. Unknown values are an error: protojson would drop them from a list, and an empty list of permitted sources permits all.
func decodeJSON(body []byte, m proto.Message) error {
	var tree any
	d := json.NewDecoder(bytes.NewReader(body))
	d.UseNumber()
	if err := d.Decode(&tree); err == nil { // otherwise protojson returns a better error
		changed, err := normalizeEnums(tree, m.ProtoReflect().Descriptor(), 0)
		if err != nil {
			return err
		}
		if changed {
			if body, err = json.Marshal(tree); err != nil {
				return fmt.Errorf("api: write JSON: %w", err)
			}
		}
	}
	return protojson.UnmarshalOptions{DiscardUnknown: true, RecursionLimit: maxNesting}.Unmarshal(body, m)
}

// jsonProblem matches the place and the field in an error of protojson, without the value, which may be a secret.
var jsonProblem = regexp.MustCompile(`\(line \d+:\d+\)(: invalid value for \w+ field \w+)?`)

const maxNesting = 100 // levels of nested messages in a request

// normalizeEnums replaces the enumeration values in a message by the names that protojson accepts. It reports whether there were any to replace.
func normalizeEnums(tree any, d protoreflect.MessageDescriptor, depth int) (changed bool, err error) {
	object, ok := tree.(map[string]any)
	if !ok || depth > maxNesting {
		return false, nil // protojson refuses it
	}
	for name, v := range object {
		field := d.Fields().ByJSONName(name)
		if field == nil {
			field = d.Fields().ByTextName(name)
		}
		if field == nil {
			continue
		}
		var one bool
		switch list, isList := v.([]any); {
		case field.IsMap():
		case isList:
			for i := range list {
				if list[i], one, err = normalizeEnum(list[i], field, depth); err != nil {
					return false, err
				}
				changed = changed || one
			}
		default:
			if object[name], one, err = normalizeEnum(v, field, depth); err != nil {
				return false, err
			}
			changed = changed || one
		}
	}
	return changed, nil
}

// normalizeEnum is normalizeEnums for one value of a field, which may be a message.
func normalizeEnum(v any, field protoreflect.FieldDescriptor, depth int) (normalized any, changed bool, err error) {
	if field.Message() != nil {
		changed, err = normalizeEnums(v, field.Message(), depth+1)
		return v, changed, err
	}
	s, ok := v.(string)
	if field.Enum() == nil || !ok {
		return v, false, nil
	}
	values := field.Enum().Values()
	if values.ByName(protoreflect.Name(s)) != nil {
		return v, false, nil
	}
	if name := strings.ToUpper(token.EnumName(s)); values.ByName(protoreflect.Name(name)) != nil {
		return name, true, nil
	}
	names := make([]string, values.Len())
	for i := range names {
		names[i] = string(values.Get(i).Name())
	}
	return nil, false, twirpError("invalid_argument", fmt.Sprintf("%s: unknown value %.64q, use one of %s", field.Name(), s, strings.Join(names, ", ")))
}
