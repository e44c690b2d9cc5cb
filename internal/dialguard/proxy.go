package dialguard

import (
	"net/http"
	"net/netip"
	"net/url"
)

// OrProxy sends requests by direct, which is a guarded transport, unless the environment names an HTTP proxy for them.
// The proxy looks the host up itself, so the guard can only refuse what its own look-up finds.
func (g Guard) OrProxy(direct, proxied http.RoundTripper) http.RoundTripper {
	return &proxyChooser{g, http.ProxyFromEnvironment, direct, proxied}
}

type proxyChooser struct {
	guard           Guard
	proxy           func(*http.Request) (*url.URL, error)
	direct, proxied http.RoundTripper
}

// RoundTrip implements http.RoundTripper.
func (c *proxyChooser) RoundTrip(r *http.Request) (*http.Response, error) {
	if proxy, err := c.proxy(r); proxy == nil && err == nil {
		return c.direct.RoundTrip(r)
	}
	all, _ := c.guard.Resolver.LookupNetIP(r.Context(), "ip", r.URL.Hostname()) // Often only the proxy knows the name.
	for _, a := range all {
		if err := c.guard.Check(netip.AddrPortFrom(a, 0)); err != nil {
			if r.Body != nil {
				_ = r.Body.Close()
			}
			return nil, err
		}
	}
	return c.proxied.RoundTrip(r)
}
