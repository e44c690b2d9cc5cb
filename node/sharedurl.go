package node

import (
	"bytes"
	"fmt"
	"html"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"strings"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/web"
)

// This file finds the URL that a node shares with others, and tells the web app. mesh.URLs has its purpose.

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

// servedWithCanonical serves the web app with the shared URL as its canonical one, if a request names this node alone.
// The app begins its links with that. The page of the passkeys keeps its address, at which people are signed in.
func (l layers) servedWithCanonical(w http.ResponseWriter, r *http.Request) bool {
	self, _ := l.mesh.gossip.Lookup(l.cfg.ID)
	isHostOf := func(text string) bool {
		u, err := url.Parse(text)
		return err == nil && strings.EqualFold(u.Host, r.Host)
	}
	name := (&url.URL{Host: r.Host}).Hostname()
	alone := isHostOf(self.ClientURL) || name == "localhost" || net.ParseIP(name) != nil
	keeps := isHostOf(self.SharedURL) || isHostOf(l.cfg.Auth.Passkeys.URL)
	if r.URL.Path != "/" || self.SharedURL == "" || !alone || keeps {
		return false
	}
	page, err := fs.ReadFile(web.FS(), "index.html")
	if err != nil {
		return false
	}
	link := `<link rel="canonical" href="` + html.EscapeString(mesh.HTTPURL(self.SharedURL)) + `/"></head>`
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	_, _ = w.Write(bytes.Replace(page, []byte("</head>"), []byte(link), 1))
	return true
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
