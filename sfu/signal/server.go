package signal

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// Server is the HTTP handler for signalling. It serves the paths that Handles reports. Do not mount it on an http.ServeMux, which redirects
// paths with doubled slashes.
type Server struct {
	cfg    Config
	keys   func() token.Keys
	joiner Joiner
	log    *slog.Logger
	m      *metrics
	guard  *lossGuard

	mu       sync.Mutex
	conns    map[*Conn]struct{}   // guarded by mu
	draining bool                 // guarded by mu
	tests    map[mesh.Project]int // guarded by mu; the clients that test their connection
	ctx      context.Context      // ends when the server shuts down
	cancel   context.CancelFunc   // ends ctx
	active   sync.WaitGroup       // requests and connections being served; Add only under mu and while not draining
}

// New returns a server that admits clients through joiner. keys is called for every request, so the keys may change.
func New(cfg Config, keys func() token.Keys, joiner Joiner, log *slog.Logger, reg prometheus.Registerer) (*Server, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if keys == nil || joiner == nil || log == nil || reg == nil {
		return nil, errors.New("signal: keys, joiner, log and registerer are needed")
	}
	m, err := newMetrics(reg)
	if err != nil {
		return nil, fmt.Errorf("signal: metrics: %w", err)
	}
	s := &Server{cfg: cfg, keys: keys, joiner: joiner, log: log, m: m, guard: newLossGuard(), conns: make(map[*Conn]struct{}), tests: map[mesh.Project]int{}}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s, nil
}

// Run waits until ctx ends. Then it refuses new clients, tells the connected ones to reconnect, and returns when the last connection has
// ended, within Config.ShutdownTimeout and a second. It fails only if a method of a Session does not return.
func (s *Server) Run(ctx context.Context) error {
	<-ctx.Done()
	s.mu.Lock()
	s.draining = true
	conns := slices.Collect(maps.Keys(s.conns))
	s.mu.Unlock()
	s.cancel()
	for _, c := range conns {
		c.shutDown()
	}
	gone := make(chan struct{})
	go func() { s.active.Wait(); close(gone) }()
	select {
	case <-gone:
		return nil
	case <-time.After(s.cfg.ShutdownTimeout):
	}
	s.mu.Lock()
	conns = slices.Collect(maps.Keys(s.conns))
	s.mu.Unlock()
	for _, c := range conns {
		c.abort(ErrShutdown)
	}
	select {
	case <-gone:
		return nil
	case <-time.After(time.Second):
		return errors.New("signal: a method of a session does not return")
	}
}

// route is the result of parsing a request path.
type route struct {
	v1       bool
	validate bool
	test     bool
}

// parsePath finds the route of a path. Repeated slashes count as one and any prefix is allowed, because clients append the route to the base
// URL they were given.
func parsePath(path string) (route, bool) {
	var parts []string
	for p := range strings.SplitSeq(path, "/") {
		if p != "" {
			parts = append(parts, p)
		}
	}
	var rt route
	last := func(name string) bool {
		if n := len(parts); n > 0 && parts[n-1] == name {
			parts = parts[:n-1]
			return true
		}
		return false
	}
	if rt.test = last("check"); rt.test {
		return rt, last("rtc")
	}
	rt.validate = last("validate")
	rt.v1 = last("v1")
	return rt, last("rtc")
}

// Handles reports whether this server serves a URL path.
func Handles(path string) bool {
	_, ok := parsePath(path)
	return ok
}

// ServeHTTP serves /rtc, /rtc/v1, /rtc/validate, /rtc/v1/validate and /rtc/check under any prefix. Other paths get 404.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	rt, ok := parsePath(r.URL.Path)
	allowAnyOrigin(w, r)
	switch {
	case !ok:
		w.WriteHeader(http.StatusNotFound)
	case r.Method == http.MethodOptions:
		w.WriteHeader(http.StatusNoContent)
	case rt.test && !isUpgrade(r):
		w.Header().Set("Upgrade", "websocket")
		httpapi.Text.Write(w, httpapi.New(http.StatusUpgradeRequired, "this path needs a WebSocket", "")) // the status tells pages that the node supports the path
	case rt.test:
		s.serveConnectionTest(w, r)
	case !rt.validate && !isUpgrade(r):
		w.WriteHeader(http.StatusNotFound)
	case r.Method != http.MethodGet && r.Method != http.MethodPost:
		w.Header().Set("Allow", "GET, POST, OPTIONS")
		w.WriteHeader(http.StatusMethodNotAllowed)
	default:
		serve := s.serveJoin
		if rt.validate {
			serve = s.serveValidate
		}
		if otherNode := serve(w, r, rt); otherNode != nil {
			otherNode.ServeHTTP(w, r) // not counted in active: the connection belongs to the other node
		}
	}
}

// allowAnyOrigin permits requests from pages of any origin. Access depends on the token; no cookie is used.
func allowAnyOrigin(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Access-Control-Allow-Origin", "*")
	h.Set("Access-Control-Expose-Headers", "Retry-After")
	if r.Method != http.MethodOptions {
		return
	}
	h.Set("Access-Control-Allow-Methods", "GET, POST, HEAD, OPTIONS, PUT, PATCH, DELETE")
	headers := r.Header.Get("Access-Control-Request-Headers")
	if headers == "" || len(headers) > 1024 {
		headers = "*"
	}
	h.Set("Access-Control-Allow-Headers", headers) // "*" does not include Authorization
	h.Set("Access-Control-Max-Age", "86400")
}

func isUpgrade(r *http.Request) bool {
	for p := range strings.SplitSeq(r.Header.Get("Upgrade"), ",") {
		if strings.EqualFold(strings.TrimSpace(p), "websocket") {
			return r.Method == http.MethodGet
		}
	}
	return false
}

// begin counts a request as active. It reports false when the server shuts down.
func (s *Server) begin() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.draining {
		return false
	}
	s.active.Add(1)
	return true
}
