package devmesh

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/account"
)

// balancer stands for the name that the nodes of a real mesh share. It serves as long as one node runs.
type balancer struct {
	nodes  []*Node
	port   int
	server *http.Server
}

// startBalancer listens at the last of the first node's ports. Its goroutines end with close.
func startBalancer(ctx context.Context, nodes []*Node) (*balancer, error) {
	b := &balancer{nodes: nodes, port: nodes[0].Port + portsPerNode - 1}
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", b.address())
	if err != nil {
		return nil, fmt.Errorf("port %d is in use: stop the other program or choose others with --port (%w)", b.port, err)
	}
	b.server = &http.Server{ReadHeaderTimeout: 10 * time.Second, Handler: b.proxy()}
	go func() { _ = b.server.Serve(l) }()
	return b, nil
}

func (b *balancer) proxy() http.Handler {
	return &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			rest, _ := strings.CutPrefix(r.In.URL.Path, mesh.EdgePath)
			edge, _, _ := strings.Cut(rest, "/")
			r.Out.URL.Scheme, r.Out.URL.Host = "http", "any"
			if _, err := mesh.ParseNodeID(edge); err == nil {
				r.Out.URL.Host = edge
			}
		},
		Transport:     &http.Transport{DialContext: b.dial, DisableKeepAlives: true},
		FlushInterval: -1,
		ErrorLog:      log.New(io.Discard, "", 0), // A client gets status 502.
	}
}

func (b *balancer) address() string { return b.nodes[0].listen(b.port) }

func (b *balancer) close() { _ = b.server.Close() }

// environment returns the settings by which nodes hand out the balancer's URLs. They are not in the nodes' files,
// which also work without 'meridian dev'. Browsers offer no passkeys at an IP address.
func (b *balancer) environment() []string {
	var origins []string
	for _, n := range b.nodes[:min(len(b.nodes), account.MaxOrigins)] {
		origins = append(origins, fmt.Sprintf("http://localhost:%d", n.Port))
	}
	return []string{
		"MERIDIAN_HTTP_SHARED_URL=ws://" + b.address(),
		fmt.Sprintf("MERIDIAN_AUTH_PASSKEYS_URL=http://localhost:%d", b.port),
		"MERIDIAN_AUTH_PASSKEYS_ORIGINS=" + strings.Join(origins, ","),
	}
}

// dial connects to the first node that accepts. The host of address, if it is a node's ID, comes first.
func (b *balancer) dial(ctx context.Context, network, address string) (net.Conn, error) {
	edge, _, _ := net.SplitHostPort(address)
	first := max(0, slices.IndexFunc(b.nodes, func(n *Node) bool { return string(n.ID) == edge }))
	var errs []error
	for _, n := range slices.Concat(b.nodes[first:], b.nodes[:first]) {
		c, err := new(net.Dialer).DialContext(ctx, network, n.listen(n.Port))
		if err == nil {
			return c, nil
		}
		errs = append(errs, err)
	}
	return nil, errors.Join(errs...)
}
