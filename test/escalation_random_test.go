package test

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// This file makes the random requests of TestARightNeverGrows. Routes come from the authorization matrix, and fields
// from LiveKit's descriptors and the OpenAPI description, so a new one is tried without a change here.

type routeList struct {
	guarded []string            // routes that need a token, without those that only take something away
	fields  map[string][]string // of a route's JSON body, where the OpenAPI description has them
}

// otherFields are those of the routes that have no description.
var otherFields = []string{"name", "title", "role", "project", "user", "replace", "consent", "end_encryption"}

func documentedRoutes(t *testing.T) routeList {
	page, err := os.ReadFile("../docs/reference/authorization.md")
	require.NoError(t, err)
	list := routeList{fields: map[string][]string{}}
	for _, row := range regexp.MustCompile("(?m)^\\| (`.*?`) \\|  \\|").FindAllStringSubmatch(string(page), -1) {
		for route := range strings.SplitSeq(strings.ReplaceAll(row[1], "`", ""), "<br>") {
			if !strings.Contains(route, " ") {
				route = "POST /twirp/livekit." + route
			}
			if !regexp.MustCompile(`^DELETE|/Remove|/Delete|admin-token`).MatchString(route) {
				list.guarded = append(list.guarded, route)
			}
		}
	}
	list.guarded = append(list.guarded, "POST /v1/meeting/join")
	require.Greater(t, len(list.guarded), 100)

	text, err := os.ReadFile("../services/calls/api/openapi.yaml")
	require.NoError(t, err)
	var api struct {
		Paths      map[string]map[string]any
		Components struct{ Schemas map[string]any }
	}
	require.NoError(t, yaml.Unmarshal(text, &api))
	for path, operations := range api.Paths {
		for method, operation := range operations {
			if o, ok := operation.(map[string]any); ok {
				list.fields[strings.ToUpper(method)+" "+path] = propertiesOf(o["requestBody"], api.Components.Schemas)
			}
		}
	}
	return list
}

// propertiesOf returns the names of the outermost properties below a part of the OpenAPI description.
func propertiesOf(part any, schemas map[string]any) (names []string) {
	switch part := part.(type) {
	case string:
		return propertiesOf(schemas[strings.TrimPrefix(part, "#/components/schemas/")], schemas)
	case []any:
		for _, item := range part {
			names = append(names, propertiesOf(item, schemas)...)
		}
	case map[string]any:
		if properties, ok := part["properties"].(map[string]any); ok {
			return slices.Sorted(maps.Keys(properties))
		}
		for _, key := range slices.Sorted(maps.Keys(part)) {
			names = append(names, propertiesOf(part[key], schemas)...)
		}
	}
	return names
}

func oneOf[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

// word returns a text that fits a field, or none. No word is a URL or names a bucket, so a node connects nowhere.
func (x *explorer) word(h *holding, field string) string {
	says := h.body()
	room, self := cmp.Or(says.Video.Room, "ours"), cmp.Or(says.Sub, "mallory")
	switch field {
	case "room", "room_name", "Room.name", "CreateRoomRequest.name":
		return oneOf(x.rand, room, room, room, room, "theirs", "annex")
	case "destination_room":
		return oneOf(x.rand, "annex", "annex", "theirs")
	case "identity", "participant_identity", "user", "users", "to", "hosts", "contacts", "name":
		return oneOf(x.rand, self, self, self, "bob", "carol", "resident")
	case "project":
		return oneOf(x.rand, "shop", "shop", "default")
	case "device":
		return oneOf(x.rand, "phone", "phone", "laptop")
	case "role":
		return oneOf(x.rand, "administrator", "project-administrator")
	case "admission":
		return oneOf(x.rand, "hosts", "users", "anybody")
	case "call":
		return oneOf(x.rand, "", "", oneOf(x.rand, x.ids["calls"]...))
	case "link":
		if other := oneOf(x.rand, x.held()...); other.kind == meetingCode {
			return other.text
		}
	case "cid", "title":
		return fmt.Sprint("text", x.rand.IntN(1000))
	}
	return ""
}

func (x *explorer) randomJoinQuery() (query string) {
	for _, name := range []string{"publish", "auto_subscribe", "hidden", "recorder", "reconnect", "room", "identity"} {
		if x.rand.IntN(4) == 0 {
			query += "&" + name + "=" + oneOf(x.rand, "1", "theirs", "resident")
		}
	}
	return query
}

var pathWildcard = regexp.MustCompile(`\{[^}]*\}`)

func (x *explorer) randomRequest(h *holding, route string, ids []string) (path string, body any) {
	method, pattern, _ := strings.Cut(route, " ")
	query := url.Values{}
	for _, name := range []string{"user", "project", "room", "device"} {
		if wanted := name == "user" && h.body().Sub == "" || name == "project"; x.rand.IntN(5) == 0 != wanted {
			query.Set(name, x.word(h, name))
		}
	}
	id := "x"
	if len(ids) > 0 {
		id = oneOf(x.rand, ids[len(ids)-1], oneOf(x.rand, ids...))
	}
	path = pathWildcard.ReplaceAllLiteralString(pattern, url.PathEscape(id)) + "?" + query.Encode()

	var message protoreflect.MessageDescriptor
	if name, ok := strings.CutPrefix(pattern, "/twirp/"); ok {
		d, err := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(strings.ReplaceAll(name, "/", ".")))
		require.NoError(x.t, err)
		message = d.(protoreflect.MethodDescriptor).Input()
	} else if pattern == "/v1/edge" {
		message = new(livekit.TokenSourceRequest).ProtoReflect().Descriptor()
	}
	switch fields, described := x.routes.fields[route]; {
	case method == "GET":
		return path, nil
	case message != nil:
		m := dynamicpb.NewMessage(message)
		x.fill(h, m, 0)
		return path, protojson.MarshalOptions{}.Format(m)
	case described:
		return path, x.randomJSON(h, fields)
	default:
		return path, x.randomJSON(h, slices.DeleteFunc(slices.Clone(otherFields), func(string) bool { return x.rand.IntN(4) > 0 }))
	}
}

func (x *explorer) randomJSON(h *holding, fields []string) map[string]any {
	body := map[string]any{}
	for _, name := range fields {
		switch word := x.word(h, name); {
		case x.rand.IntN(5) == 0:
		case slices.Contains([]string{"to", "users", "hosts", "contacts"}, name):
			body[name] = []string{word}
		case slices.Contains([]string{"replace", "consent", "end_encryption", "prepared", "video"}, name):
			body[name] = x.rand.IntN(2) == 0
		case word != "":
			body[name] = word
		}
	}
	return body
}

// fill sets random fields of a message, and one of each oneof. The deeper a field is, the rarer it is set.
func (x *explorer) fill(h *holding, m protoreflect.Message, depth int) {
	fields := m.Descriptor().Fields()
	for _, i := range x.rand.Perm(fields.Len()) {
		f := fields.Get(i)
		if oneof := f.ContainingOneof(); oneof != nil && m.WhichOneof(oneof) != nil || x.rand.IntN(6) <= depth {
			continue
		}
		switch {
		case f.IsMap() && strings.HasSuffix(string(f.Name()), "attributes"):
			if x.rand.IntN(3) == 0 {
				key := oneOf(x.rand, mesh.UserAttribute, mesh.ConsentAttribute, "meridian.viewer", "colour")
				m.Mutable(f).Map().Set(protoreflect.ValueOf(key).MapKey(), protoreflect.ValueOf(x.word(h, "user")))
			}
		case f.IsMap() || f.IsList():
		case f.Message() != nil:
			if !regexp.MustCompile(`Upload|Output|Egress|Config|^google`).MatchString(string(f.Message().FullName())) {
				x.fill(h, m.Mutable(f).Message(), depth+1)
			}
		case f.Enum() != nil:
			m.Set(f, protoreflect.ValueOfEnum(f.Enum().Values().Get(x.rand.IntN(f.Enum().Values().Len())).Number()))
		case f.Kind() == protoreflect.BoolKind:
			m.Set(f, protoreflect.ValueOfBool(x.rand.IntN(3) > 0))
		case f.Kind() == protoreflect.StringKind:
			qualified := string(m.Descriptor().Name()) + "." + string(f.Name())
			m.Set(f, protoreflect.ValueOfString(cmp.Or(x.word(h, qualified), x.word(h, string(f.Name())))))
		}
	}
}
