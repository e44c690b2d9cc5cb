package node

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/meridian-sfu/meridian/node/certificate"
)

// The modes of TLSConfig.
const (
	TLSACME  = "acme"  // the node gets certificates from an authority by ACME
	TLSFiles = "files" // the certificate is read from files that something else renews
	TLSPlain = "plain" // no TLS on the node: a proxy in front of it terminates TLS
)

// TLSConfig configures the certificate that the node's HTTP server shows to clients.
type TLSConfig struct {
	// Mode is TLSACME, TLSFiles or TLSPlain. Empty means TLSPlain, and is allowed on a loopback address only.
	Mode string
	// Read returns the certificate chain and key as PEM, for TLSFiles. It is called every 10 s.
	Read func() (certPEM, keyPEM []byte, err error)
	// ACME is for TLSACME. Domains defaults to DNSConfig.Zone and the hosts of HTTPConfig's URLs, Dir to "acme" in
	// DataDir.
	ACME certificate.ACME
	// Wildcard makes the nodes share one certificate for DNSConfig.Zone and the names in it, with TLSACME.
	Wildcard bool
	// Redirect is the address for plain HTTP, which answers HTTP-01 challenges and redirects everything else to https://. Default: port 80
	// of HTTPConfig.Listen if ACME uses HTTP-01, otherwise none.
	Redirect netip.AddrPort
}

// On reports whether the node terminates TLS itself.
func (c *TLSConfig) On() bool { return c.Mode == TLSACME || c.Mode == TLSFiles }

// ClientURL returns the base URL that clients connect to.
func (c *Config) ClientURL() string {
	d := c.withURLs()
	return d.HTTP.clientURL()
}

// withURLs returns the configuration with defaults that depend on other fields: the URL for clients, and the domains to certify.
func (c *Config) withURLs() Config {
	d := *c
	t := &d.HTTP.TLS
	if d.HTTP.ClientURL == "" && !t.On() && d.Mesh.PublicPort != 0 && d.HTTP.Listen.Addr().IsUnspecified() {
		d.HTTP.ClientURL = fmt.Sprintf("ws://%s:%d", publicHost, d.HTTP.Listen.Port())
	}
	if d.HTTP.ClientURL == "" && t.On() {
		host := ""
		switch {
		case len(t.ACME.Domains) > 0:
			host = t.ACME.Domains[0]
		case d.DNS.Zone != "":
			host = string(d.ID) + "." + d.DNS.Zone // served by the mesh's name server
		case !d.HTTP.Listen.Addr().IsUnspecified():
			host = d.HTTP.Listen.Addr().String()
		}
		if port := d.HTTP.Listen.Port(); port != 443 {
			host = net.JoinHostPort(host, strconv.Itoa(int(port)))
		}
		d.HTTP.ClientURL = "wss://" + host
	}
	if t.Mode != TLSACME {
		return d
	}
	if len(t.ACME.Domains) == 0 {
		if u, err := url.Parse(d.HTTP.ClientURL); err == nil && u.Hostname() != "" {
			t.ACME.Domains = []string{u.Hostname()}
		}
		if d.DNS.Zone != "" {
			t.ACME.Domains = append(t.ACME.Domains, d.DNS.Zone)
		}
		u, err := url.Parse(d.HTTP.SharedURL)
		if err == nil && u.Host != "" && !slices.Contains(t.ACME.Domains, u.Hostname()) {
			t.ACME.Domains = append(t.ACME.Domains, u.Hostname())
		}
	}
	if t.ACME.Dir == "" {
		t.ACME.Dir = filepath.Join(d.DataDir, "acme")
	}
	if http01 := t.ACME.Challenge == "" || t.ACME.Challenge == certificate.HTTP01; http01 && !t.Redirect.IsValid() {
		t.Redirect = netip.AddrPortFrom(d.HTTP.Listen.Addr(), 80)
	}
	return d
}

// validateTLS checks a configuration that withURLs has completed.
func (c *Config) validateTLS() error {
	t := &c.HTTP.TLS
	switch t.Mode {
	case "":
		if !c.HTTP.Listen.Addr().IsLoopback() {
			return errors.New("http.tls.mode: clients would connect without encryption, and browsers then refuse camera and microphone. " +
				"Set acme (a certificate authority issues the certificate), files (http.tls.cert and http.tls.key), or plain (a proxy in front does TLS)")
		}
	case TLSPlain:
	case TLSFiles:
		if t.Read == nil {
			return errors.New("http.tls.cert, http.tls.key: name the files of the certificate chain and its key (PEM)")
		}
	case TLSACME:
		if errs := t.ACME.Problems(); len(errs) > 0 {
			for i, err := range errs {
				errs[i] = fmt.Errorf("http.tls.acme.%w", err)
			}
			return errors.Join(errs...)
		}
		if t.Wildcard && c.DNS.Zone == "" {
			return errors.New("http.tls.acme.wildcard: needs the mesh's own name server: set its zone in dns.zone")
		}
		if t.ACME.Challenge == certificate.DNS01 {
			return c.validateDNS01()
		}
	default:
		return fmt.Errorf("http.tls.mode: %q is none of acme, files, plain", t.Mode)
	}
	if t.On() && strings.HasPrefix(c.HTTP.ClientURL, "ws://") {
		return fmt.Errorf("http.url: must begin with wss://, not %q: http.tls is on", c.HTTP.ClientURL)
	}
	return nil
}

func (c *Config) validateDNS01() error {
	if c.DNS.Zone == "" {
		return errors.New("http.tls.acme.challenge: dns-01 needs the mesh's own name server: set its zone in dns.zone, or use http-01 or tls-alpn-01")
	}
	for _, d := range c.HTTP.TLS.ACME.Domains {
		if d != c.DNS.Zone && !strings.HasSuffix(d, "."+c.DNS.Zone) {
			return fmt.Errorf("http.tls.acme.domains: %s is not in the zone %s, so dns-01 cannot validate it: use http-01 or tls-alpn-01", d, c.DNS.Zone)
		}
	}
	return nil
}

// wildcard returns the order of the shared certificate, and whether that covers all names of this node.
func (c *Config) wildcard() (_ *certificate.ACME, suffices bool) {
	a, zone := c.HTTP.TLS.ACME, c.DNS.Zone
	suffices = !slices.ContainsFunc(a.Domains, func(name string) bool {
		_, parent, _ := strings.Cut(name, ".")
		return name != zone && parent != zone
	})
	a.Domains, a.Challenge, a.Dir = []string{zone, "*." + zone}, certificate.DNS01, filepath.Join(a.Dir, "wildcard")
	return &a, suffices
}
