package node

import (
	"cmp"
	"net/netip"
	"net/url"
	"strconv"
)

// behindProxy reports whether the URL for clients leads elsewhere than to the node's own listener.
func (c *HTTPConfig) behindProxy() bool {
	u, err := url.Parse(c.clientURLAt(netip.IPv4Unspecified()))
	if err != nil {
		return true
	}
	if a, _ := netip.ParseAddr(u.Hostname()); a.IsLoopback() || u.Hostname() == "localhost" {
		return false // Only the machine itself has such clients.
	}
	secure, usualPort := u.Scheme == "wss" || u.Scheme == "https", "80"
	if secure {
		usualPort = "443"
	}
	return c.Listen.Addr().IsLoopback() || secure != c.TLS.On() ||
		cmp.Or(u.Port(), usualPort) != strconv.Itoa(int(c.Listen.Port()))
}
