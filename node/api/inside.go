package api

import (
	"cmp"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
)

// This file tells a client on the machine or in a private network from a proxy there, behind which may be anybody.

var (
	// sharedSpace is that of RFC 6598, which VPNs and the networks of pods use.
	sharedSpace = netip.MustParsePrefix("100.64.0.0/10")

	proxyHeaders = []string{"X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto", "X-Real-Ip", "Forwarded", "Via"}
)

// fromInside reports whether a request comes directly from the machine or a private network. The address that a proxy
// names never counts: a TCP proxy passes on whatever its client claims.
func (c *Config) fromInside(r *http.Request) bool {
	peer := parseHop(r.RemoteAddr)
	if !peer.IsLoopback() && !peer.IsPrivate() && !sharedSpace.Contains(peer) || showsProxy(r) {
		return false
	}
	var local netip.AddrPort
	if a, ok := r.Context().Value(http.LocalAddrContextKey).(net.Addr); ok {
		local, _ = netip.ParseAddrPort(a.String())
	}
	asked := url.URL{Host: r.Host}
	usualPort := "80"
	if r.TLS != nil {
		usualPort = "443"
	}
	askedOwnPort := cmp.Or(asked.Port(), usualPort) == strconv.Itoa(int(local.Port()))
	mayBeProxy := c.BehindProxy || contains(c.TrustedProxies, peer)
	switch {
	case slices.Contains(c.TrustedProxies, netip.PrefixFrom(peer, peer.BitLen())):
		return false
	case peer.IsLoopback() || peer == local.Addr().Unmap():
		// A proxy on the machine can look like any client there. It has another port, which Host may show.
		return !mayBeProxy && askedOwnPort
	case mayBeProxy:
		// Prometheus may share a network with the proxies, as pods do. It asks for the node's own address.
		return askedOwnPort && parseHop(asked.Hostname()) == local.Addr().Unmap()
	}
	return true
}

// showsProxy reports whether a request has a proxy's header, or is HTTP/1.0, which nginx speaks unless told otherwise.
func showsProxy(r *http.Request) bool {
	has := func(name string) bool { return r.Header[name] != nil }
	return !r.ProtoAtLeast(1, 1) || slices.ContainsFunc(proxyHeaders, has)
}
