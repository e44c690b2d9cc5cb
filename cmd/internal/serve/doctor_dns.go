package serve

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/cmd/internal/config"
	"github.com/meridian-sfu/meridian/cmd/internal/nodeapi"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/node/certificate"
)

const nameTime = 3 * time.Second // per name or handshake

// dns checks the DNS names by which clients know this node and the mesh.
func (r *checkup) dns(ctx context.Context, cfg *node.Config, offered []netip.Addr) {
	ctx, cancel := context.WithTimeout(ctx, nameTime)
	defer cancel()
	host := config.ClientHosts(cfg)[0]
	if _, err := netip.ParseAddr(host); err != nil && host != "localhost" {
		r.lookUp(ctx, host, ownAddresses(cfg, offered))
	}
	zone := cfg.DNS.Zone
	if zone == "" {
		return
	}
	servers, err := net.DefaultResolver.LookupNS(ctx, zone)
	var names []string
	for _, s := range servers {
		names = append(names, strings.TrimSuffix(s.Host, "."))
	}
	switch {
	case notFound(err) || err == nil && len(names) == 0:
		r.say("dns", api.FindingProblem, "the mesh's own zone %s is not delegated: create NS records for it in the parent zone, with the names of the nodes that have dns.listen", zone)
	case err != nil:
		r.say("zone", api.FindingWarning, "the name servers of %s do not answer: check that a node with dns.listen is running and that port 53 is open (%v)", zone, err)
	default:
		r.say("zone", api.FindingOK, "%s is delegated to %s", zone, strings.Join(names, ", "))
	}
}

func (r *checkup) lookUp(ctx context.Context, host string, own []netip.Addr) {
	addrs, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	var list []string
	here := false
	for _, a := range addrs {
		list = append(list, a.Unmap().String())
		here = here || slices.Contains(own, a.Unmap())
	}
	at := strings.Join(list, ", ")
	switch {
	case notFound(err):
		r.say("dns", api.FindingProblem, "the name %s does not exist: create a DNS record for it, or correct http.url", host)
	case err != nil:
		r.say("dns", api.FindingWarning, "%s cannot be looked up from here: %v", host, err)
	case here:
		r.say("dns", api.FindingOK, "%s points to this machine (%s)", host, at)
	default:
		r.say("dns", api.FindingWarning, "%s points to %s, which is not this machine: correct the record, unless that is a proxy or NAT", host, at)
	}
}

func notFound(err error) bool {
	var failed *net.DNSError
	return errors.As(err, &failed) && failed.IsNotFound
}

// ownAddresses returns the addresses of this machine, including those that reach it from outside.
func ownAddresses(cfg *node.Config, offered []netip.Addr) []netip.Addr {
	own := append(slices.Clone(offered), cfg.Mesh.Advertise.Addr(), cfg.HTTP.Listen.Addr())
	interfaces, _ := net.InterfaceAddrs()
	for _, a := range interfaces {
		if prefix, err := netip.ParsePrefix(a.String()); err == nil {
			own = append(own, prefix.Addr().Unmap())
		}
	}
	return own
}

// certificates checks the certificate for other nodes and the one for clients.
func (r *checkup) certificates(ctx context.Context, cfg *node.Config, running bool) {
	m := cfg.Mesh
	if id, err := meshnet.LoadIdentity(m.CAFile, m.CertFile, m.KeyFile); err == nil {
		r.say("certificate", api.FindingOK, "for other nodes: valid until %s", id.NotAfter().Format(time.DateOnly))
	}
	u, err := url.Parse(cfg.ClientURL())
	if err != nil || u.Scheme != "wss" {
		return
	}
	var cert *tls.Certificate
	if read := cfg.HTTP.TLS.Read; read != nil {
		if certPEM, keyPEM, err := read(); err == nil {
			cert, _ = certificate.Parse(certPEM, keyPEM)
		}
	} else {
		cert = seenCertificate(ctx, net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "443")), u.Hostname())
		if cert == nil && running && cfg.HTTP.TLS.On() {
			cert = seenCertificate(ctx, nodeapi.LocalAddr(cfg).String(), u.Hostname())
		}
	}
	if cert == nil {
		r.say("certificate", api.FindingWarning, "for clients: none found at %s: run this again while the node is running", u.Host)
		return
	}
	refusals := certificate.Refusals(cert, config.ClientHosts(cfg), nil, time.Now())
	for _, refusal := range refusals {
		state := api.FindingProblem
		if refusal.Unless {
			state = api.FindingWarning
		}
		r.say("certificate", state, "clients will reject it: %s", refusal.Text)
	}
	if len(refusals) == 0 {
		r.say("certificate", api.FindingOK, "for clients: valid until %s", cert.Leaf.NotAfter.Format(time.DateOnly))
	}
}

// seenCertificate returns the certificate that a server presents for a host name, or nil.
func seenCertificate(ctx context.Context, addr, host string) *tls.Certificate {
	ctx, cancel := context.WithTimeout(ctx, nameTime)
	defer cancel()
	d := tls.Dialer{Config: &tls.Config{ServerName: host, InsecureSkipVerify: true}} // the certificate is inspected even if it is invalid
	c, err := d.DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil
	}
	defer func() { _ = c.Close() }()
	conn, ok := c.(*tls.Conn)
	if !ok || len(conn.ConnectionState().PeerCertificates) == 0 {
		return nil
	}
	cert := &tls.Certificate{Leaf: conn.ConnectionState().PeerCertificates[0]}
	for _, x := range conn.ConnectionState().PeerCertificates {
		cert.Certificate = append(cert.Certificate, x.Raw)
	}
	return cert
}
