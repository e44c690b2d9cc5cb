package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/geo/nameserver"
	"github.com/meridian-sfu/meridian/internal/overload"
	"github.com/meridian-sfu/meridian/internal/trace"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/node/certificate"
	"github.com/meridian-sfu/meridian/node/internal/rawtcp"
	"github.com/meridian-sfu/meridian/node/reachability"
	"github.com/meridian-sfu/meridian/services/agents"
	"github.com/meridian-sfu/meridian/sfu/signal"
	"github.com/meridian-sfu/meridian/sfu/turn"
	"github.com/meridian-sfu/meridian/web"
)

// maxHeaderBytes limits the URL and the headers of a request. It is far above token.MaxTokenBytes, so that a token that
// is too long gets a refusal with the cause: net/http hangs up on a client that is still sending its request.
const maxHeaderBytes = 1 << 20

// clientServers contains the HTTP servers for clients, their certificate, and the DNS server.
type clientServers struct {
	http        *http.Server
	listener    net.Listener
	plain       net.Listener // plain HTTP in addition to HTTPS; nil unless configured
	challenges  *certificate.Challenges
	certificate *certificate.Manager // nil without TLS
	forOthers   *certificate.Manager // the wildcard certificate, if this node keeps it without using it
	nameserver  *nameserver.Server   // nil unless configured
}

// unbind releases the ports of servers that never ran.
func (s *clientServers) unbind() {
	for _, l := range []net.Listener{s.listener, s.plain} {
		if l != nil {
			_ = l.Close()
		}
	}
	if s.nameserver != nil {
		_ = s.nameserver.Close()
	}
}

// run serves HTTP until ctx ends.
func (s *clientServers) run(ctx context.Context) error { return serveHTTP(ctx, s.http, s.listener) }

// buildHTTP binds the HTTP port and routes requests to signalling, the API, reachability checks, ACME challenges or the web page.
func (n *Node) buildHTTP(reg prometheus.Registerer) (err error) {
	if n.servers.listener, err = n.cfg.listenTCP(n.cfg.HTTP.Listen); err != nil {
		return fmt.Errorf("node: http.listen: %w (is another program using the port?)", err)
	}
	n.servers.listener = rawtcp.Listen(n.servers.listener)
	if n.gate != nil && n.cfg.Host == nil {
		paced, err := overload.Listen(n.servers.listener)
		if err != nil {
			return err
		}
		n.servers.listener = paced
	}
	mux := http.NewServeMux()
	for _, path := range n.api.Paths() {
		mux.Handle(path, n.api.Handler())
	}
	for _, path := range n.whip.Paths() {
		mux.Handle(path, n.whip)
	}
	// Signalling and agents take their paths under any prefix, except below these: there a user, a device or a room may be called "rtc" or "agent".
	named := []string{"/debug/rooms/"}
	calls := n.callsAPI(reg)
	calls.Gate = n.gate
	for _, path := range calls.Paths() {
		if mux.Handle(path, calls); strings.HasSuffix(path, "/") {
			named = append(named, path)
		}
	}
	mux.Handle(reachability.Path, n.checker)
	mux.Handle(certificate.Path, n.servers.challenges) // challenges also arrive here when port 80 is forwarded to this port
	page := http.FileServerFS(web.FS())
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		if answeredAsServer(w, r) || n.redirectedToSignIn(w, r) {
			return
		}
		if r.URL.Path == "/console" { // a separate page
			r = r.Clone(r.Context())
			r.URL.Path = "/console.html"
		}
		h := w.Header()
		h.Set("Content-Security-Policy", "default-src 'self'; script-src 'self' 'wasm-unsafe-eval'; connect-src * blob:; img-src 'self' data: blob:; "+
			"media-src * blob:; style-src 'self' 'unsafe-inline'; worker-src 'self' blob:; frame-ancestors 'self'")
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "no-referrer")
		if r.URL.Path == "/manifest.webmanifest" { // a type that Go does not know
			h.Set("Content-Type", "application/manifest+json")
		}
		if strings.HasPrefix(r.URL.Path, "/assets/") {
			h.Set("Cache-Control", "public, max-age=31536000, immutable") // file names contain a hash of the content
		} else {
			h.Set("Cache-Control", "no-cache")
		}
		page.ServeHTTP(w, r)
	})
	n.servers.http = &http.Server{
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			n.proxies.Note(r)
			if misdirected(w, r) || n.readiness.refusedUntilCaughtUp(w, r) {
				return
			}
			switch path := r.URL.Path; {
			case slices.ContainsFunc(named, func(prefix string) bool { return strings.HasPrefix(path, prefix) }):
				mux.ServeHTTP(w, r)
			case signal.Handles(path):
				n.signalling.serve(w, r, n.signalling.traceJoin(r))
			case agents.Handles(path):
				n.agents.ServeHTTP(w, r)
			default:
				mux.ServeHTTP(w, r)
			}
		}),
		ReadHeaderTimeout: 10 * time.Second,
		IdleTimeout:       2 * time.Minute,
		MaxHeaderBytes:    maxHeaderBytes,
		ErrorLog:          httpLog(n.log),
	}
	if n.servers.certificate != nil {
		n.servers.http.TLSConfig = n.servers.certificate.TLSConfig()
	}
	if n.cfg.relays() {
		n.servers.listener = turn.Listen(n.servers.listener, n.servers.http.TLSConfig, n.turn.Take)
	}
	return nil
}

// httpLog receives the errors of net/http. Failed TLS handshakes are logged at debug level, because port scanners cause many.
func httpLog(to *slog.Logger) *log.Logger { return log.New(httpErrors{to}, "", 0) }

type httpErrors struct{ log *slog.Logger }

func (w httpErrors) Write(b []byte) (int, error) {
	level := slog.LevelError
	if bytes.HasPrefix(b, []byte("http: TLS handshake error")) {
		level = slog.LevelDebug
	}
	w.log.Log(context.Background(), level, "HTTP server", "err", strings.TrimSpace(string(b)))
	return len(b), nil
}

// serveHTTP serves on l until ctx ends, over TLS if srv.TLSConfig is set. A turn.Listener does TLS itself.
func serveHTTP(ctx context.Context, srv *http.Server, l net.Listener) error {
	served := make(chan error, 1)
	go func() {
		if _, secure := l.(*turn.Listener); srv.TLSConfig != nil && !secure {
			served <- srv.ServeTLS(l, "", "")
			return
		}
		served <- srv.Serve(l)
	}()
	select {
	case err := <-served:
		return err
	case <-ctx.Done():
	}
	stop, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	if err := srv.Shutdown(stop); err != nil {
		_ = srv.Close()
	}
	if err := <-served; !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// signalHandler serves signalling requests, each under the trace of its join.
type signalHandler struct {
	trace  *trace.Tracer
	signal *signal.Server
}

// traceJoin begins the trace of a WebSocket request, if joins are traced.
func (sh *signalHandler) traceJoin(r *http.Request) *trace.Span {
	if sh.trace == nil || r.Header.Get("Upgrade") == "" {
		return nil
	}
	return sh.trace.Begin("join")
}

// serve serves a signalling request. join is its trace or nil.
func (sh *signalHandler) serve(w http.ResponseWriter, r *http.Request, join *trace.Span) {
	if join != nil {
		defer join.End(nil)
		r = r.WithContext(trace.NewContext(r.Context(), join))
	}
	sh.signal.ServeHTTP(w, r)
}

// clientAddr returns the address a request came from. X-Forwarded-For counts only if a trusted proxy sent it.
func (c *Config) clientAddr(r *http.Request) netip.Addr {
	return api.ClientAddr(r, c.HTTP.TrustedProxies)
}
