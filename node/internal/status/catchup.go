package status

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/internal/wait"
)

const (
	projectsWait = 2 * time.Second // of a request, for a node that has just started
	projectsPoll = 50 * time.Millisecond
)

// operatorPaths begin the routes that an operator needs without a quorum. No project's key or state decides about them.
var operatorPaths = []string{
	"/healthz", "/readyz", "/metrics", "/debug/", "/v1/status", "/v1/mesh", "/v1/usage",
	"/v1/drain", "/v1/reload", "/v1/config", "/v1/examine", "/v1/backup",
}

// notCaughtUp is an error both of Twirp (code, msg) and of the other APIs (status, code, error, hint).
const notCaughtUp = `{"status":503,"code":"unavailable","msg":"this node has not reached a quorum since it started",` +
	`"error":"this node has not reached a quorum since it started, so it cannot tell which keys are valid",` +
	`"hint":"try again, or use another node"}`

// RefusedUntilCaughtUp answers a request of an application with status 503 while this node may not know of a withdrawn
// key or a suspension.
func (rd *Readiness) RefusedUntilCaughtUp(w http.ResponseWriter, r *http.Request) bool {
	if rd.KnowsKeys() || !dependsOnProjects(r) {
		return false
	}
	ctx, cancel := context.WithTimeout(r.Context(), projectsWait)
	defer cancel()
	for wait.For(ctx, projectsPoll) {
		if rd.KnowsKeys() {
			return false
		}
	}
	h := w.Header()
	h.Set("Access-Control-Allow-Origin", "*")
	h.Set("Retry-After", "1")
	httpapi.WriteJSON(w, http.StatusServiceUnavailable, json.RawMessage(notCaughtUp))
	return true
}

// KnowsKeys reports whether the node knows which API keys are valid. That needs no quorum in a mesh with neither a seal
// key nor a shared configuration.
func (rd *Readiness) KnowsKeys() bool {
	return (!rd.cfg.HasProjects || rd.deps.Registry.CaughtUp()) && rd.deps.Shared.UpToDate()
}

func dependsOnProjects(r *http.Request) bool {
	under := func(prefix string) bool { return strings.HasPrefix(r.URL.Path, prefix) }
	if r.Method == http.MethodOptions || slices.ContainsFunc(operatorPaths, under) {
		return false
	}
	return r.Method == http.MethodPost || r.Header.Get("Authorization") != "" || r.Header.Get("Upgrade") != "" ||
		r.URL.Query().Has("access_token") || under("/v1/projects") || under("/v1/recordings")
}
