package node

import (
	"fmt"
	"net"
	"net/url"
	"strings"
)

// This file finds the URL that a node shares with others. mesh.URLs has its purpose.

// sharedURL returns that of a node with its own URL, or "", and whether the names of regions in the zone work too.
// covers reports whether clients accept the node under a host name.
func (c *Config) sharedURL(own string, covers func(host string) bool) (shared string, regionNames bool) {
	zone := c.DNS.Zone
	u, err := url.Parse(own)
	if c.HTTP.SharedURL != "" {
		u, err = url.Parse(c.HTTP.SharedURL)
	} else if err != nil || zone == "" || !covers(zone) {
		return "", false
	} else if port := u.Port(); port != "" {
		u.Host = net.JoinHostPort(zone, port)
	} else {
		u.Host = zone
	}
	if err != nil { // Validate reports it.
		return "", false
	}
	behindTLSProxy := u.Scheme == "wss" && !c.HTTP.TLS.On() // whose certificate is unknown
	return u.String(), u.Hostname() == zone && !behindTLSProxy && covers("any-region."+zone)
}

func (c *HTTPConfig) validateSharedURL() error {
	if c.SharedURL == "" {
		return nil
	}
	u, err := url.Parse(c.SharedURL)
	switch {
	case err != nil, u.Scheme != "ws" && u.Scheme != "wss", u.Hostname() == "", u.User != nil,
		strings.ContainsAny(c.SharedURL, "?# "):
		return fmt.Errorf("http.shared_url: write it as wss://call.example.org, not %q", c.SharedURL)
	case c.TLS.On() && u.Scheme == "ws":
		return fmt.Errorf("http.shared_url: must begin with wss://, not %q: http.tls is on", c.SharedURL)
	}
	return nil
}
