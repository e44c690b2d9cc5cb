package api

import (
	"cmp"
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestWhoReadsMetricsWithoutAToken(t *testing.T) {
	const loopback, own, name = "127.0.0.1:7880", "10.0.0.5:7880", "call.example.org"
	for _, c := range []struct {
		what           string
		from, to, host string // host: that of the request; default to
		header         string
		trusted        string
		behind, http10 bool
		open           bool
	}{
		{what: "the Internet", from: "203.0.113.7", to: own},
		{what: "the Internet by IPv6", from: "2001:db8::7", to: "[2001:db8::5]:7880"},
		{what: "a private address that is only claimed", from: "203.0.113.7", to: own, header: "X-Forwarded-For: 10.0.0.9"},
		{what: "the machine", from: "127.0.0.1", to: loopback, open: true},
		{what: "the machine by name", from: "::1", to: "[::1]:7880", host: "localhost:7880", open: true},
		{what: "a private network", from: "10.0.0.9", to: own, host: "node-1:7880", open: true},
		{what: "a network of pods", from: "100.64.0.9", to: own, open: true},
		{what: "a pod beside a trusted ingress controller", from: "10.0.0.9", to: own, trusted: "10.0.0.0/16", behind: true, open: true},

		{what: "a trusted proxy", from: "127.0.0.1", to: loopback, trusted: "127.0.0.0/8", header: "X-Forwarded-For: 203.0.113.7"},
		{what: "a trusted proxy that passes a claim on", from: "127.0.0.1", to: loopback, trusted: "127.0.0.0/8", header: "X-Forwarded-For: 10.0.0.9"},
		{what: "a trusted proxy without headers", from: "127.0.0.1", to: loopback, trusted: "127.0.0.0/8"},
		{what: "a proxy that is not trusted", from: "127.0.0.1", to: loopback, header: "X-Forwarded-For: 203.0.113.7"},
		{what: "one with the header of RFC 7239", from: "127.0.0.1", to: loopback, header: "Forwarded: for=203.0.113.7"},
		{what: "one with X-Real-IP", from: "10.0.0.9", to: own, header: "X-Real-IP: 203.0.113.7"},
		{what: "one that keeps the Host", from: "127.0.0.1", to: loopback, host: name},
		{what: "nginx with only proxy_pass", from: "127.0.0.1", to: loopback, http10: true},
		{what: "one that only http.url shows", from: "127.0.0.1", to: loopback, behind: true},
		{what: "the same by the machine's private address", from: "10.0.0.5", to: own, behind: true},
		{what: "a TCP load balancer", from: "10.0.0.9", to: own, host: name, behind: true},
		{what: "a trusted proxy on another machine", from: "10.0.0.9", to: own, trusted: "10.0.0.9/32"},
	} {
		a, _ := newTestAPI(t, newStub(), func(cfg *Config) {
			if cfg.BehindProxy = c.behind; c.trusted != "" {
				cfg.TrustedProxies = []netip.Prefix{netip.MustParsePrefix(c.trusted)}
			}
		})
		get := func(token string) *httptest.ResponseRecorder {
			local := net.TCPAddrFromAddrPort(netip.MustParseAddrPort(c.to))
			r := httptest.NewRequestWithContext(context.WithValue(t.Context(), http.LocalAddrContextKey, local), http.MethodGet, "/metrics", nil)
			r.RemoteAddr, r.Host = net.JoinHostPort(c.from, "4242"), cmp.Or(c.host, c.to)
			if key, value, ok := strings.Cut(c.header, ": "); ok {
				r.Header.Set(key, value)
			}
			if c.http10 {
				r.ProtoMinor = 0
			}
			if token != "" {
				r.Header.Set("Authorization", "Bearer "+token)
			}
			w := httptest.NewRecorder()
			a.Handler().ServeHTTP(w, r)
			return w
		}
		if got := get(""); c.open {
			assert.Equal(t, http.StatusOK, got.Code, c.what)
		} else if assert.Equal(t, http.StatusUnauthorized, got.Code, c.what) {
			assert.Contains(t, got.Body.String(), "admin token")
		}
		assert.Equal(t, http.StatusOK, get(adminToken).Code, c.what)
	}
}
