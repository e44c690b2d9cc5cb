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

// httpServer serves clients, applications and operators.
type httpServer struct {
	server   *http.Server
	listener net.Listener
}

// run serves HTTP until ctx ends.
func (s *httpServer) run(ctx context.Context) error { return serveHTTP(ctx, s.server, s.listener) }

// newHTTPServer binds the HTTP port and routes requests to signalling, the API, reachability checks, ACME challenges or
// the web page.
func newHTTPServer(l layers, server *api.API) (*httpServer, error) {
	listener, err := l.cfg.listenTCP(l.cfg.HTTP.Listen)
	if err != nil {
		return nil, fmt.Errorf("node: http.listen: %w (is another program using the port?)", err)
	}
	l.closers.add(func() error { return listener.Close() }) // with the wrappers that follow
	listener = rawtcp.Listen(listener)
	if l.cfg.Host == nil {
		paced, err := overload.Listen(listener)
		if err != nil {
			return nil, err
		}
		listener = paced
	}
	mux := http.NewServeMux()
	for _, path := range server.Paths() {
		mux.Handle(path, server.Handler())
	}
	for _, path := range l.entry.whip.Paths() {
		mux.Handle(path, l.entry.whip)
	}
	// Signalling and agents take their paths under any prefix, except below these: there a user, a device or a room may be called "rtc" or "agent".
	named := []string{"/debug/rooms/"}
	calls := newCallsAPI(l, server)
	calls.Gate = l.entry.gate
	for _, path := range calls.Paths() {
		if mux.Handle(path, calls); strings.HasSuffix(path, "/") {
			named = append(named, path)
		}
	}
	mux.Handle(reachability.Path, l.mesh.checker)
	mux.Handle(certificate.Path, l.names.challenges) // challenges also arrive here when port 80 is forwarded to this port
	page := http.FileServerFS(web.FS())
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		if answeredAsServer(w, r) || l.redirectedToSignIn(w, r) {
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
		if !l.servedWithCanonical(w, r) {
			page.ServeHTTP(w, r)
		}
	})
	srv := &http.Server{
		Handler: l.entry.redirector.SharedURLs(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			l.proxies.Note(r)
			if misdirected(w, r) || l.services.readiness.RefusedUntilCaughtUp(w, r) {
				return
			}
			switch path := r.URL.Path; {
			case slices.ContainsFunc(named, func(prefix string) bool { return strings.HasPrefix(path, prefix) }):
				mux.ServeHTTP(w, r)
			case signal.Handles(path):
				serveSignalling(w, r, l.entry.signal, l.trace)
			case agents.Handles(path):
				l.entry.agents.ServeHTTP(w, r)
			default:
				mux.ServeHTTP(w, r)
			}
		})),
		ReadHeaderTimeout: 10 * time.Second,
		IdleTimeout:       2 * time.Minute,
		MaxHeaderBytes:    maxHeaderBytes,
		ErrorLog:          httpLog(l.log),
	}
	if l.names.certificate != nil {
		srv.TLSConfig = l.names.certificate.TLSConfig()
	}
	if l.cfg.relays() {
		listener = turn.Listen(listener, srv.TLSConfig, l.media.turn.Take)
	}
	return &httpServer{server: srv, listener: listener}, nil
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

// serveSignalling serves a signalling request, and a WebSocket under the trace of its join if joins are traced.
func serveSignalling(w http.ResponseWriter, r *http.Request, server *signal.Server, tracer *trace.Tracer) {
	if tracer != nil && r.Header.Get("Upgrade") != "" {
		if join := tracer.Begin("join"); join != nil {
			defer join.End(nil)
			r = r.WithContext(trace.NewContext(r.Context(), join))
		}
	}
	server.ServeHTTP(w, r)
}

// clientAddr returns the address a request came from. X-Forwarded-For counts only if a trusted proxy sent it.
func (c *Config) clientAddr(r *http.Request) netip.Addr {
	return api.ClientAddr(r, c.HTTP.TrustedProxies)
}
