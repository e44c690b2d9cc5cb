package api

import (
	"net/http"
	"strings"
	"sync"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/internal/userinput"
)

// This file says which names the routes know, so that package userinput can report the others.

// parameters has the query parameters of the routes that take some, by their pattern.
var parameters = map[string][]string{
	"/v1/edges":                 {"region", fakeAddressQuery, "explain", "room", "project", "access_token"},
	"/v1/edge":                  {"region", fakeAddressQuery, "explain"},
	"/settings/regions":         {"region", fakeAddressQuery, "access_token"},
	"/v1/status":                {"project"},
	"/v1/mesh":                  {"room", "project"},
	"/debug/rooms/{name...}":    {"project"},
	pprofRoute:                  {"seconds", "debug", "gc"},
	"/v1/drain":                 {"within"},
	sessionsRoute:               {"room", "user", "call", "search", "bad", "from", "to", "limit", "after", "project"},
	reportRoute:                 {"room", "call", "from", "to", "at", "project"},
	sessionRoute:                {"from", "to", "project"},
	overviewRoute:               {"hours", "project"},
	projectUsageRoute:           {"from", "to", "format"},
	allUsageRoute:               {"from", "to", "format"},
	participantsRoute:           {"room", "identity"},
	projectRecordingsRoute:      {"room", "id", "after"},
	auditRoute:                  {"project", "search", "before", "limit"},
	recordingsPath:              {"room", "id", "after"},
	watchRoute + "/webrtc":      {"region", fakeAddressQuery},
	videoRoute:                  {"key", "expires", "signature"},
	"/twirp/{service}/{method}": {"access_token"},
}

// checkQuery reports the unknown parameters of a request. If one is a misspelling, it sends the error and returns false.
func checkQuery(w http.ResponseWriter, r *http.Request) bool {
	if r.URL.RawQuery == "" || r.Pattern == "/" {
		return true
	}
	err := userinput.CheckQuery(w.Header(), r.URL.Query(), parameters[r.Pattern]...)
	if err == nil || strings.HasPrefix(r.Pattern, "/twirp/") { // whose errors have another form
		return true
	}
	httpapi.JSON.Write(w, httpapi.New(http.StatusBadRequest, err.Error(), "correct the request"))
	return false
}

var fieldsOfMessages sync.Map // protoreflect.FullName → *userinput.Fields

// fieldsOf returns the names that protojson decodes into a message.
func fieldsOf(d protoreflect.MessageDescriptor) *userinput.Fields {
	f, ok := fieldsOfMessages.Load(d.FullName())
	if !ok {
		f, _ = fieldsOfMessages.LoadOrStore(d.FullName(), collectFields(d, map[protoreflect.FullName]*userinput.Fields{}))
	}
	return f.(*userinput.Fields)
}

func collectFields(d protoreflect.MessageDescriptor, seen map[protoreflect.FullName]*userinput.Fields) *userinput.Fields {
	if d == nil || d.IsMapEntry() || d.FullName().Parent() == "google.protobuf" { // these have a JSON form of their own
		return nil
	}
	if f := seen[d.FullName()]; f != nil {
		return f
	}
	f := &userinput.Fields{Known: map[string]*userinput.Fields{}}
	seen[d.FullName()] = f
	for i := range d.Fields().Len() {
		field := d.Fields().Get(i)
		inner := collectFields(field.Message(), seen)
		f.Known[field.TextName()], f.Known[field.JSONName()] = inner, inner
	}
	return f
}
