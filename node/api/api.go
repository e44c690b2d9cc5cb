package api

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/internal/audit"
	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/internal/logonce"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/ratelimit"
	"github.com/meridian-sfu/meridian/internal/session/report"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// API holds the handlers. Handler may be called any number of times.
type API struct {
	cfg     Config
	deps    Deps
	log     *slog.Logger
	metrics *metrics
	handler http.Handler
	routed  []string // such as "POST /v1/edge"; "* /twirp/" if the handler checks the method

	sessions        *report.Reader
	reads           audit.Reads
	sessionProblems logonce.Problems

	adminRequests *ratelimit.Keyed[asker]
	consoleKey    atomic.Pointer[consoleKey]
	hlsRequests   hlsRequests
}

// New checks the configuration and creates the handlers. The error lists all problems of cfg, or says that reg already has the metrics of another
// API.
func New(cfg Config, deps Deps, log *slog.Logger, reg prometheus.Registerer) (*API, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if err := deps.validate(); err != nil {
		return nil, err
	}
	if deps.Keys == nil {
		deps.Keys = func() token.Keys { return cfg.Keys }
	}
	if deps.AdminToken == nil {
		deps.AdminToken = func() string { return cfg.AdminToken }
	}
	if deps.Revoked == nil {
		deps.Revoked = func(*token.Claims) bool { return false }
	}
	if deps.Allows == nil {
		deps.Allows = func(context.Context, *token.Claims, token.Use) error { return nil }
	}
	if deps.Admit == nil {
		deps.Admit = func(mesh.Project) error { return nil }
	}
	if deps.Audit == nil {
		deps.Audit = func(audit.Entry) {}
	}
	m, err := newMetrics(reg)
	if err != nil {
		return nil, fmt.Errorf("api: register metrics: %w", err)
	}
	a := &API{cfg: cfg, deps: deps, log: log, metrics: m, sessions: report.New(deps.Sessions), reads: audit.NewReads(), adminRequests: newAdminRequests()}
	a.handler = a.routes()
	return a, nil
}

// verify returns the claims of an access token that is valid now.
func (a *API) verify(raw string) (*token.Claims, error) {
	claims, err := token.Verify(a.deps.Keys(), raw, time.Now())
	switch {
	case err != nil:
		return nil, err
	case a.deps.Revoked(claims):
		return nil, token.ErrRevoked
	case a.deps.Remaining != nil:
		return a.deps.Remaining(claims), nil
	}
	return claims, nil
}

// Paths returns the paths at which to mount Handler. It serves everything below a path that ends in a slash.
func (a *API) Paths() []string {
	return []string{"/healthz", "/readyz", "/v1/", "/settings/", "/debug/rooms/", "/debug/pprof/", "/metrics", "/twirp/"}
}

// Handler serves the requests for Paths; other paths get 404.
func (a *API) Handler() http.Handler { return a.handler }

func (a *API) routes() http.Handler {
	mux := http.NewServeMux()
	handle := func(path, route string, methods []string, public bool, h http.HandlerFunc) {
		mux.Handle(path, a.withDefaults(route, methods, public, h))
		if methods == nil {
			a.routed = append(a.routed, "* "+path)
		}
		for _, m := range methods {
			a.routed = append(a.routed, m+" "+path)
		}
	}
	get, post := []string{http.MethodGet, http.MethodHead}, []string{http.MethodPost}
	handle("/healthz", "healthz", get, true, a.healthz)
	handle("/readyz", "readyz", get, true, a.readyz)
	handle("/v1/edges", "edges", get, true, a.limited(a.edges))
	handle("/v1/edge", "edge", post, true, a.limited(a.gated(a.tokenSource)))
	handle("/settings/regions", "regions", get, true, a.limited(a.regions))
	handle("/v1/status", "status", get, false, a.requireStatusAccess(a.status))
	handle("/v1/mesh", "mesh", get, false, a.requireStatusAccess(a.mesh))
	if a.deps.Usage != nil {
		handle("/v1/usage", "mesh", get, false, a.requireStatusAccess(a.usage))
	}
	if a.deps.Drain != nil {
		handle("/v1/drain", "drain", []string{http.MethodGet, http.MethodPost, http.MethodDelete}, false, a.audited(a.auditDrain, a.requireAdmin(a.drain)))
	}
	if a.deps.Reload != nil {
		handle("/v1/reload", "reload", post, false, a.audited(auditReload, a.requireAdmin(a.reload)))
	}
	if a.deps.ChangeShared != nil {
		handle("/v1/config", "config", post, false, a.audited(auditShared, a.requireAdmin(a.changeShared)))
	}
	if a.deps.Backup != nil {
		handle(backupRoute, "backup", []string{http.MethodGet}, false, a.audited(auditBackup, a.requireAdmin(a.backup)))
	}
	if a.deps.Examine != nil {
		handle("/v1/examine", "examine", get, false, a.requireAdmin(a.examine))
	}
	if a.deps.Sessions != nil {
		handle(sessionsRoute, "sessions", get, false, a.auditedSessions(a.listSessions))
		handle(reportRoute, "sessions", get, false, a.auditedSessions(a.reportRoom))
		handle(sessionRoute, "sessions", get, false, a.findSession)
		handle(overviewRoute, "sessions", get, false, a.sessionOverview) // It names nobody.
	}
	if a.deps.Manager != nil {
		handle(projectsRoute, "projects", []string{http.MethodGet, http.MethodHead, http.MethodPost}, false, byMethod(map[string]http.HandlerFunc{
			http.MethodGet:  a.listProjects,
			http.MethodPost: a.changing(audit.ProjectCreate, operator, a.createProject),
		}))
		handle(projectRoute, "projects", []string{http.MethodGet, http.MethodHead, http.MethodPatch, http.MethodDelete}, false, byMethod(map[string]http.HandlerFunc{
			http.MethodGet:    a.forProject(a.showProject),
			http.MethodPatch:  a.changing(audit.ProjectUpdate, operator, a.patchProject),
			http.MethodDelete: a.changing(audit.ProjectDelete, operator, a.deleteProject),
		}))
		handle(projectRoute+"/keys", "projects", post, false, a.changing(audit.KeyAdd, administrator, a.addKey))
		handle(projectRoute+"/keys/{key}", "projects", []string{http.MethodDelete}, false, a.changing(audit.KeyRemove, administrator, a.withdrawKey))
		handle(projectRoute+"/admin-token", "projects", post, false, a.changing(audit.ProjectToken, administrator, a.replaceAdminToken))
	}
	if a.deps.Rooms != nil {
		handle(projectRoute+"/rooms", "projects", get, false, a.forProject(a.listProjectRooms))
	}
	if a.deps.ProjectUsage != nil {
		handle(projectUsageRoute, "projects", get, false, a.forProject(a.showProjectUsage))
		handle(allUsageRoute, "projects", get, false, a.forOperator(a.showAllUsage))
	}
	a.activityRoutes(handle)
	a.consoleRoutes(handle)
	a.broadcastRoutes(handle)
	handle(recordingsPath, "recordings", []string{http.MethodGet, http.MethodPost}, true, a.limited(a.gated(a.recordings)))
	handle(recordingsPath+"/consent", "recordings", []string{http.MethodPut}, true, a.limited(a.forParticipant("", token.Act, a.consent)))
	handle(recordingsPath+"/{id}", "recordings", []string{http.MethodDelete}, true, a.limited(a.forParticipant(audit.RecordingDelete, token.Discard, a.deleteRecording)))
	handle(recordingsPath+"/{id}/stop", "recordings", post, true, a.limited(a.forParticipant(audit.RecordingStop, token.Record, a.stopRecording)))
	handle(videoRoute, "recording_file", get, true, a.limited(a.gated(a.recordingFile)))
	handle(filesRoute, "recording_file", get, true, a.limited(a.gated(a.recordingFile)))
	handle(hlsRoute, "hls", get, true, a.hlsFile)
	handle("/debug/rooms/{name...}", "room", get, false, a.requireStatusAccess(a.room))
	handle(pprofRoute, "pprof", []string{http.MethodGet}, false, a.requireAdmin(serveProfile))
	handle("/twirp/{service}/{method}", "twirp", nil, true, a.twirp)
	handle("/twirp/", "twirp", nil, true, a.twirp)
	if a.cfg.ServeMetrics && a.deps.Gatherer != nil {
		handle("/metrics", "metrics", get, false, a.metricsPage())
	}
	handle("/", "other", nil, true, func(w http.ResponseWriter, _ *http.Request) {
		httpapi.JSON.Write(w, httpapi.New(http.StatusNotFound, "no such path", "use GET /v1/edges, POST /v1/edge, GET /v1/status or GET /healthz"))
	})
	return mux
}

// withDefaults adds the parts that all routes have in common: response headers, a check of the method (unless methods is nil), a timeout, and
// metrics. If the route is public, pages of any origin may read the response, as with LiveKit's server. Those for operators are not.
func (a *API) withDefaults(route string, methods []string, public bool, h http.HandlerFunc) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		start := time.Now()
		rec := &recorder{ResponseWriter: w}
		defer func() { a.metrics.request(route, rec.status, time.Since(start)) }()
		header := w.Header()
		header.Set("X-Content-Type-Options", "nosniff")
		header.Set("Referrer-Policy", "no-referrer")
		header.Set("Content-Security-Policy", "default-src 'none'; frame-ancestors 'none'")
		header.Set("Cache-Control", "no-store")
		if public {
			// Any origin may send requests: no cookies are used, and access depends on tokens.
			header.Set("Access-Control-Allow-Origin", "*")
			header.Set("Access-Control-Expose-Headers", "*")
			if r.Method == http.MethodOptions {
				header.Set("Access-Control-Allow-Methods", "GET, HEAD, POST, PUT, PATCH, DELETE, OPTIONS")
				header.Set("Access-Control-Allow-Headers", "Authorization, Content-Type, *")
				header.Set("Access-Control-Max-Age", "86400")
				rec.WriteHeader(http.StatusNoContent)
				return
			}
		}
		if methods != nil && !slices.Contains(methods, r.Method) {
			usual := slices.DeleteFunc(slices.Clone(methods), func(m string) bool { return m == http.MethodHead })
			header.Set("Allow", strings.Join(usual, ", "))
			httpapi.JSON.Write(rec, httpapi.New(http.StatusMethodNotAllowed, "method not allowed", "use "+strings.Join(usual, " or ")))
			return
		}
		if !checkQuery(rec, r) {
			return
		}
		ctx, cancel := context.WithTimeout(r.Context(), a.timeoutFor(r))
		defer cancel()
		h(rec, r.WithContext(ctx))
	})
}

// timeoutFor returns how long a request may take. An RPC takes as long as the participant's client.
func (a *API) timeoutFor(r *http.Request) time.Duration {
	if r.URL.Path == "/twirp/livekit.RoomService/PerformRpc" {
		return maxRPCTimeout + a.cfg.RequestTimeout
	}
	if r.Pattern == videoRoute || r.Pattern == filesRoute {
		return fileTimeout
	}
	if r.Pattern == hlsRoute {
		return hlsTimeout
	}
	if r.Pattern == backupRoute {
		return backupTimeout
	}
	if r.Pattern == pprofRoute {
		return pprofTimeout
	}
	return a.cfg.RequestTimeout
}

// limited refuses requests that Deps.AllowIn does not allow.
func (a *API) limited(h http.HandlerFunc) http.HandlerFunc {
	if a.deps.AllowIn == nil {
		return h
	}
	return func(w http.ResponseWriter, r *http.Request) {
		if err := a.deps.AllowIn(a.payer(r), ClientAddr(r, a.cfg.TrustedProxies)); err != nil {
			w.Header().Set("Retry-After", "1")
			httpapi.JSON.Write(w, httpapi.New(http.StatusTooManyRequests, err.Error(), "try again in a second"))
			return
		}
		h(w, r)
	}
}

// payer returns the project for whose limit a request counts.
func (a *API) payer(r *http.Request) mesh.Project {
	if len(a.deps.Projects.Current().All()) > 1 {
		raw, _ := token.FromRequest(r)
		if claims, err := token.Verify(a.deps.Keys(), raw, time.Now()); err == nil {
			return claims.Project
		}
	}
	return mesh.DefaultProject
}

// requireStatusAccess restricts a handler to the admin token and named administrators, unless Config.OpenStatus is set.
func (a *API) requireStatusAccess(h http.HandlerFunc) http.HandlerFunc {
	if a.cfg.OpenStatus {
		return h
	}
	return func(w http.ResponseWriter, r *http.Request) {
		if c, isNamed := a.namedCaller(r); !isNamed {
			a.requireAdmin(h)(w, r)
		} else if a.authorize(w, r, c, operator) {
			h(w, r)
		}
	}
}

// requireAdmin restricts a handler to requests with the admin token. It guards what acts on a machine or gives out the mesh's secrets, which no role may.
func (a *API) requireAdmin(h http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if !a.HasAdminToken(r) {
			httpapi.JSON.Write(w, a.errStranger())
			return
		}
		h(w, r)
	}
}

// errStranger is the answer to a request that lacks the admin token.
func (a *API) errStranger() *httpapi.Error {
	if a.deps.AdminToken() == "" {
		return httpapi.New(http.StatusUnauthorized, "this path is disabled on this node", "set the admin token in the node's configuration and send it as 'Authorization: Bearer …'")
	}
	return httpapi.New(http.StatusUnauthorized, "the admin token is missing or wrong", "send the admin token of the node's configuration as 'Authorization: Bearer …'")
}

// MayReadStatus reports whether a request would get /v1/status.
func (a *API) MayReadStatus(r *http.Request) bool { return a.cfg.OpenStatus || a.isAdministrator(r) }

// HasAdminToken reports whether a request has the admin token.
func (a *API) HasAdminToken(r *http.Request) bool {
	raw, ok := token.Bearer(r)
	admin := a.deps.AdminToken()
	got, want := sha256.Sum256([]byte(raw)), sha256.Sum256([]byte(admin)) // equal lengths, so the time of the comparison reveals nothing
	return ok && admin != "" && subtle.ConstantTimeCompare(got[:], want[:]) == 1
}
