package node

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/geo/nameserver"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/node/certificate"
)

// This file sets up the certificate and the DNS for the host names that clients connect to.

// buildNames loads the certificate, and binds the ports for DNS and for plain HTTP if they are configured.
func (n *Node) buildNames(reg prometheus.Registerer) (err error) {
	// Every node answers the ACME challenges of the others, whether or not it uses ACME itself.
	n.servers.challenges = certificate.SharedChallenges(n.cluster, n.log)
	t := &n.cfg.HTTP.TLS
	if t.On() {
		if err := n.buildCertificates(reg); err != nil {
			return err
		}
	}
	if t.Redirect.IsValid() {
		lc := net.ListenConfig{}
		if n.servers.plain, err = lc.Listen(context.Background(), "tcp", t.Redirect.String()); err != nil {
			return fmt.Errorf("node: http.tls.redirect: %w (http-01 needs port 80: free it, or use tls-alpn-01 or dns-01; "+
				"ports below 1024 need CAP_NET_BIND_SERVICE)", err)
		}
	}
	if n.cfg.DNS.Listen.IsValid() {
		dc := nameserver.DefaultConfig()
		dc.Listen, dc.Zone, dc.ServerDomain = n.cfg.DNS.Listen, n.cfg.DNS.Zone, n.cfg.DNS.ServerDomain
		n.servers.nameserver, err = nameserver.New(dc, nameserver.Deps{
			Edges: n.edges.candidates, Asked: n.cfg.ID, Query: n.edges.planForDNS, TXT: n.servers.challenges.TXT,
		}, n.log, reg)
		if err != nil {
			return fmt.Errorf("node: dns: %w", err)
		}
	}
	n.advertiser.publishURL()
	return nil
}

func (n *Node) buildCertificates(reg prometheus.Registerer) (err error) {
	t, s := &n.cfg.HTTP.TLS, &n.servers
	cc := certificate.Config{Read: t.Read, Audit: n.audit.Add}
	if t.Mode == TLSACME {
		cc.Read, cc.ACME = nil, &t.ACME
		if u, err := url.Parse(n.cfg.HTTP.ClientURL); err == nil {
			cc.Host = u.Hostname()
		}
	}
	shares := t.Mode == TLSACME && t.Wildcard
	wildcard, suffices := n.cfg.wildcard()
	if shares && suffices {
		cc.ACME = wildcard
	}
	if s.certificate, err = certificate.New(cc, s.challenges, n.log, reg); err != nil || !shares {
		return err
	}
	if !suffices {
		cc.ACME = wildcard
		if s.forOthers, err = certificate.New(cc, s.challenges, n.log, prometheus.NewRegistry()); err != nil {
			return err
		}
	}
	cmp.Or(s.forOthers, s.certificate).Share(n.cluster, n.cfg.Ephemeral)
	return nil
}

// nameComponents returns the components that buildNames created.
func (n *Node) nameComponents() []component {
	var list []component
	if n.servers.nameserver != nil {
		list = append(list, component{"dns", n.servers.nameserver.Run})
	}
	if n.servers.certificate != nil {
		list = append(list, component{"certificate", func(ctx context.Context) error { return n.keepCertificate(ctx, n.servers.certificate) }})
	}
	if n.servers.forOthers != nil {
		list = append(list, component{"wildcard certificate", func(ctx context.Context) error { return n.keepCertificate(ctx, n.servers.forOthers) }})
	}
	if n.servers.plain != nil {
		list = append(list, component{"redirect", func(ctx context.Context) error {
			port := "443"
			if u, err := url.Parse(n.cfg.HTTP.ClientURL); err == nil && u.Port() != "" {
				port = u.Port()
			}
			return serveHTTP(ctx, &http.Server{
				Handler: certificate.Redirect(n.servers.challenges, port), ReadTimeout: 5 * time.Second, WriteTimeout: 5 * time.Second,
				MaxHeaderBytes: 16 << 10, ErrorLog: httpLog(n.log),
			}, n.servers.plain)
		}})
	}
	return list
}

// meshPatience is how long a starting node waits for its mesh before it orders a certificate anyway.
const meshPatience = 10 * time.Second

// keepCertificate renews the certificate. Its first order waits for the mesh: nodes that start together share a name before they know
// each other, and one that has not got a challenge fails it, which costs a minute.
func (n *Node) keepCertificate(ctx context.Context, m *certificate.Manager) error {
	const poll = 100 * time.Millisecond
	if n.cfg.HTTP.TLS.Mode == TLSACME && len(n.cfg.Mesh.Seeds) > 0 {
		for range meshPatience / poll {
			if n.ownership.Status().Ready || !wait.For(ctx, poll) {
				break
			}
		}
	}
	return m.Run(ctx)
}
