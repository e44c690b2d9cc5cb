package api

import (
	"net/http"
	"strings"

	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/internal/overload"
)

// errOverloaded is not "unavailable": after that, the client libraries ask every other node at once, which would multiply a storm by the size of the mesh.
var errOverloaded = httpapi.Coded(http.StatusTooManyRequests, "too_many", "this node is overloaded", "try again in a moment")

// kindOf returns the queue in which a route's requests wait. It is empty for what belongs to a running call, or can take a right away.
func kindOf(pattern string) overload.Kind {
	switch method, path, _ := strings.Cut(pattern, " "); {
	case pattern == "POST /v1/calls", path == "/v1/calls/{id}/invite":
		return overload.Ring
	case path == "/v1/inbox":
		return overload.Inbox
	case strings.HasPrefix(path, "/v1/calls/{id}"), method == http.MethodDelete, pattern == "PUT /v1/users/{id}":
		return ""
	}
	return overload.Request
}

// passGate waits until the node has time for a request, or refuses it.
func (a *API) passGate(r *request) error {
	kind := kindOf(r.Pattern)
	if r.calls == nil {
		kind = overload.Anonymous
	}
	if kind != "" && a.Gate.Admit(r.Context(), r.project, kind) != nil {
		return errOverloaded
	}
	return nil
}
