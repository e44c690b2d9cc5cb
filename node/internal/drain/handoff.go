package drain

import (
	"bufio"
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/http/httputil"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/trace"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/sfu/signal"
)

// handoffLimits are those of the streams on which nodes forward signalling, WHIP and WHEP as HTTP/1.1, one for each
// request. All clients of a large node may come back to it during its drain, and go to the same other node.
var handoffLimits = cluster.Limits{
	RequestBytes: cluster.ChunkBytes, AnswerBytes: cluster.ChunkBytes, Parallel: 1 << 15, WindowBytes: 256 << 10,
}

// clientAddrHeader is the header with the client's address.
const clientAddrHeader = "Meridian-Client"

// traceHeader is the header with the trace of the join (W3C Trace Context).
const traceHeader = "Traceparent"

// HandoffDeps has what NewHandoff builds on.
type HandoffDeps struct {
	Cluster        *cluster.Cluster
	Trace          *trace.Tracer // nil unless joins are traced
	ClientAddr     func(*http.Request) netip.Addr
	MeshAddress    func() netip.AddrPort
	MaxHeaderBytes int // as at the node's own HTTP server
}

// Handoff forwards the signalling of clients that connect to a draining node to another node. Clients still connect
// because DNS can return the draining node for another minute. The requests go over the mesh, so the nodes may have any
// URLs. Media goes directly to the other node. It does the same for clients that have moved to a nearer edge.
type Handoff struct {
	deps             HandoffDeps
	signalling, whip http.Handler
	log              *slog.Logger
	ctx              context.Context // ends when Run returns
	cancel           context.CancelFunc

	conns    *cluster.ConnMethod
	incoming chan net.Conn // requests forwarded by other nodes
	server   *http.Server

	forwarded atomic.Int64 // clients whose signalling is being forwarded
	mu        sync.Mutex
	ended     bool           // guarded by mu
	active    sync.WaitGroup // requests being forwarded; Add only under mu and before ended is set
}

// NewHandoff creates the handoff, and registers its service with the cluster.
func NewHandoff(deps HandoffDeps, log *slog.Logger) *Handoff {
	h := &Handoff{deps: deps, log: log, incoming: make(chan net.Conn)}
	h.ctx, h.cancel = context.WithCancel(context.Background())
	h.server = &http.Server{
		Handler:           http.HandlerFunc(h.serve),
		ReadHeaderTimeout: 10 * time.Second,
		IdleTimeout:       10 * time.Second,
		MaxHeaderBytes:    deps.MaxHeaderBytes,
		ErrorLog:          slog.NewLogLogger(log.Handler(), slog.LevelDebug),
	}
	h.conns = cluster.NewConnMethod(deps.Cluster.Service("handoff", handoffLimits), "http",
		func(_ mesh.NodeID, c net.Conn) {
			select {
			case h.incoming <- c:
			case <-h.ctx.Done():
				_ = c.Close()
			}
		})
	return h
}

// Use sets this node's own servers, before Run. It breaks a cycle: they ask package admission about each client,
// which hands clients off.
func (h *Handoff) Use(signalling, whip http.Handler) { h.signalling, h.whip = signalling, whip }

// Run serves the requests that other nodes forward until ctx ends. Then it closes the connections forwarded from here.
func (h *Handoff) Run(ctx context.Context) error {
	served := make(chan error, 1)
	go func() { served <- h.server.Serve(handoffListener{h}) }()
	select {
	case err := <-served:
		return err
	case <-ctx.Done():
	}
	h.mu.Lock()
	h.ended = true
	h.mu.Unlock()
	h.cancel()
	_ = h.server.Close()
	err := <-served
	h.active.Wait()
	if errors.Is(err, errHandoffEnded) || errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return err
}

// forwardedKey is the context key that marks requests forwarded by another node.
type forwardedKey struct{}

// AsForwarded marks the context of a join that must not be passed on to another node.
func AsForwarded(ctx context.Context) context.Context {
	return context.WithValue(ctx, forwardedKey{}, true)
}

// Forwarded reports whether a context comes from AsForwarded.
func Forwarded(ctx context.Context) bool { return ctx.Value(forwardedKey{}) != nil }

// serve handles a client that another node forwards to this one.
func (h *Handoff) serve(w http.ResponseWriter, r *http.Request) {
	addr, err := netip.ParseAddr(r.Header.Get(clientAddrHeader))
	if err != nil {
		httpapi.TextLine.Write(w, httpapi.New(http.StatusBadRequest, clientAddrHeader+" is missing", ""))
		return
	}
	r.RemoteAddr = netip.AddrPortFrom(addr, 0).String()
	r.Header.Del("X-Forwarded-For")
	r = r.WithContext(AsForwarded(r.Context()))
	if !signal.Handles(r.URL.Path) {
		h.whip.ServeHTTP(w, r)
		return
	}
	if join := h.deps.Trace.Continue(r.Header.Get(traceHeader), "join"); join != nil {
		defer join.End(nil)
		r = r.WithContext(trace.NewContext(r.Context(), join))
	}
	h.signalling.ServeHTTP(w, r)
}

// ServeHere serves a signalling request on this node after all, when TryProxy has failed.
func (h *Handoff) ServeHere(w http.ResponseWriter, r *http.Request) { h.signalling.ServeHTTP(w, r) }

// ProxyTo returns a handler that forwards requests to a node.
func (h *Handoff) ProxyTo(id mesh.NodeID) http.Handler {
	proxy := h.newProxy(id)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !h.forward(proxy, w, r) {
			refuseAsDraining(w)
		}
	})
}

func refuseAsDraining(w http.ResponseWriter) {
	httpapi.TextLine.Write(w, httpapi.New(signal.ErrDraining.Status, signal.ErrDraining.Text, ""))
}

// acceptPoll is how often a node that has yet to accept a WebSocket is checked for being alive.
const acceptPoll = 20 * time.Millisecond

// TryProxy forwards a WebSocket to a node, until it ends. If that node does not accept it within patience, it returns
// false and has written nothing.
func (h *Handoff) TryProxy(
	id mesh.NodeID, patience time.Duration, w http.ResponseWriter, r *http.Request,
) (accepted bool) {
	if !h.deps.Cluster.Alive(id) {
		return false
	}
	ctx, giveUp := context.WithCancel(r.Context())
	defer giveUp()
	waiting, stopWaiting := context.WithCancel(ctx)
	defer stopWaiting()
	go func() {
		for end := time.Now().Add(patience); wait.For(waiting, acceptPoll); {
			if !h.deps.Cluster.Alive(id) || time.Now().After(end) {
				giveUp()
			}
		}
	}()
	proxy := h.newProxy(id)
	modify := proxy.ModifyResponse
	proxy.ModifyResponse = func(res *http.Response) error {
		stopWaiting()
		if accepted = res.StatusCode == http.StatusSwitchingProtocols; !accepted {
			return errors.New(res.Status)
		}
		return modify(res)
	}
	proxy.ErrorHandler = func(_ http.ResponseWriter, _ *http.Request, err error) {
		h.log.Info("client not forwarded to its edge", "node", id, "err", err)
	}
	h.forward(proxy, w, r.WithContext(ctx))
	return accepted
}

func (h *Handoff) newProxy(id mesh.NodeID) *httputil.ReverseProxy {
	return &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme, r.Out.URL.Host = "http", string(id)
			client := h.deps.ClientAddr(r.In)
			if !client.IsValid() {
				client = netip.IPv6Unspecified()
			}
			r.Out.Header.Set(clientAddrHeader, client.String())
			r.Out.Header.Set(traceHeader, trace.FromContext(r.In.Context()).Parent())
		},
		Transport: &http.Transport{
			DisableKeepAlives: true,
			DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
				return h.conns.Dial(ctx, id)
			},
		},
		ModifyResponse: func(res *http.Response) error {
			for name := range res.Header { // this node sets its own
				if strings.HasPrefix(name, "Access-Control-") {
					res.Header.Del(name)
				}
			}
			return nil
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			h.log.Warn("client not forwarded to another node", "node", id, "err", err)
			refuseAsDraining(w)
		},
		ErrorLog: slog.NewLogLogger(h.log.Handler(), slog.LevelDebug),
	}
}

// forward serves a request with a proxy. It returns false, and does nothing, if this node is stopping.
func (h *Handoff) forward(proxy *httputil.ReverseProxy, w http.ResponseWriter, r *http.Request) bool {
	h.mu.Lock()
	if h.ended {
		h.mu.Unlock()
		return false
	}
	h.active.Add(1)
	h.mu.Unlock()
	defer h.active.Done()
	h.forwarded.Add(1)
	defer h.forwarded.Add(-1)
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(h.ctx, cancel)()
	proxy.ServeHTTP(noHalfClose{w}, r.WithContext(ctx))
	return true
}

// noHalfClose hides that a connection can be half-closed. httputil.ReverseProxy would half-close it after the other
// node has ended, and then wait for the client to close its direction.
type noHalfClose struct{ http.ResponseWriter }

// Unwrap supports http.ResponseController.
func (w noHalfClose) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// Hijack implements http.Hijacker.
func (w noHalfClose) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	c, rw, err := http.NewResponseController(w.ResponseWriter).Hijack()
	return struct{ net.Conn }{c}, rw, err
}

// handoffListener accepts the streams of other nodes for the HTTP server.
type handoffListener struct{ h *Handoff }

var errHandoffEnded = errors.New("node: no longer accepts clients of other nodes")

// Accept implements net.Listener.
func (l handoffListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.h.incoming:
		return c, nil
	case <-l.h.ctx.Done():
		return nil, errHandoffEnded
	}
}

// Close implements net.Listener.
func (l handoffListener) Close() error { l.h.cancel(); return nil }

// Addr implements net.Listener.
func (l handoffListener) Addr() net.Addr {
	return net.UDPAddrFromAddrPort(l.h.deps.MeshAddress())
}
