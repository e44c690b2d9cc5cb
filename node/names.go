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

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/cluster/raft"
	"github.com/meridian-sfu/meridian/geo/nameserver"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/node/certificate"
)

// This file sets up the certificate and the DNS for the host names that clients connect to.

// nameLayer has the parts by which clients find and trust this node.
type nameLayer struct {
	challenges  *certificate.Challenges
	certificate *certificate.Manager // nil without TLS
	wildcard    *certificate.Manager // nil unless this node keeps it without using it
	plain       net.Listener         // plain HTTP in addition to HTTPS; nil unless configured
	nameserver  *nameserver.Server   // nil unless configured
	advertiser  *advertiser
}

// newNameLayer loads the certificate, and binds the ports for DNS and for plain HTTP if they are configured.
func newNameLayer(p *process, m *meshLayer, media *mediaLayer) (*nameLayer, error) {
	// Every node answers the ACME challenges of the others, whether or not it uses ACME itself.
	challenges := certificate.SharedChallenges(m.cluster, p.log)
	own, wildcard, err := newCertificates(p, m.cluster, challenges)
	if err != nil {
		return nil, err
	}
	var plain net.Listener
	if at := p.cfg.HTTP.TLS.Redirect; at.IsValid() {
		if plain, err = new(net.ListenConfig).Listen(context.Background(), "tcp", at.String()); err != nil {
			return nil, fmt.Errorf("node: http.tls.redirect: %w (http-01 needs port 80: free it, or use tls-alpn-01 "+
				"or dns-01; ports below 1024 need CAP_NET_BIND_SERVICE)", err)
		}
		p.closers.add(plain.Close)
	}
	var dns *nameserver.Server
	if c := &p.cfg.DNS; c.Listen.IsValid() {
		dc := nameserver.DefaultConfig()
		dc.Listen, dc.Zone, dc.ServerDomain = c.Listen, c.Zone, c.ServerDomain
		dns, err = nameserver.New(dc, nameserver.Deps{
			Edges: media.edges.Candidates, Asked: p.cfg.ID, Query: media.edges.PlanForDNS, TXT: challenges.TXT,
		}, p.log, p.reg)
		if err != nil {
			return nil, fmt.Errorf("node: dns: %w", err)
		}
		p.closers.add(dns.Close)
	}
	ad := newAdvertiser(p, m, own)
	ad.publishURL()
	m.address.finder.Use(media.prober.askObservers, media.prober.testAddress, ad.followAddress)
	return &nameLayer{
		challenges: challenges, certificate: own, wildcard: wildcard, plain: plain, nameserver: dns, advertiser: ad,
	}, nil
}

// newCertificates returns nil for a certificate that the node does not have.
func newCertificates(
	p *process, nodes *cluster.Cluster, challenges *certificate.Challenges,
) (own, forOthers *certificate.Manager, err error) {
	t := &p.cfg.HTTP.TLS
	if !t.On() {
		return nil, nil, nil
	}
	cc := certificate.Config{Read: t.Read, Audit: p.audit.Add}
	if t.Mode == TLSACME {
		cc.Read, cc.ACME = nil, &t.ACME
		if u, err := url.Parse(p.cfg.HTTP.ClientURL); err == nil {
			cc.Host = u.Hostname()
		}
	}
	shares := t.Mode == TLSACME && t.Wildcard
	wildcard, suffices := p.cfg.wildcard()
	if shares && suffices {
		cc.ACME = wildcard
	}
	if own, err = certificate.New(cc, challenges, p.log, p.reg); err != nil || !shares {
		return own, nil, err
	}
	if !suffices {
		cc.ACME = wildcard
		if forOthers, err = certificate.New(cc, challenges, p.log, prometheus.NewRegistry()); err != nil {
			return nil, nil, err
		}
	}
	cmp.Or(forOthers, own).Share(nodes, p.cfg.Ephemeral)
	return own, forOthers, nil
}

// components returns those of the layer's parts that are configured.
func (l *nameLayer) components(p *process, group *raft.Ownership) []component {
	keep := func(m *certificate.Manager) func(context.Context) error {
		return func(ctx context.Context) error { return keepCertificate(ctx, p.cfg, group, m) }
	}
	var list []component
	if l.nameserver != nil {
		list = append(list, component{"dns", l.nameserver.Run})
	}
	if l.certificate != nil {
		list = append(list, component{"certificate", keep(l.certificate)})
	}
	if l.wildcard != nil {
		list = append(list, component{"wildcard certificate", keep(l.wildcard)})
	}
	if l.plain != nil {
		list = append(list, component{"redirect", func(ctx context.Context) error {
			port := "443"
			if u, err := url.Parse(p.cfg.HTTP.ClientURL); err == nil && u.Port() != "" {
				port = u.Port()
			}
			return serveHTTP(ctx, &http.Server{
				Handler: certificate.Redirect(l.challenges, port), ReadTimeout: 5 * time.Second, WriteTimeout: 5 * time.Second,
				MaxHeaderBytes: 16 << 10, ErrorLog: httpLog(p.log),
			}, l.plain)
		}})
	}
	return list
}

// meshPatience is how long a starting node waits for its mesh before it orders a certificate anyway.
const meshPatience = 10 * time.Second

// keepCertificate renews the certificate. Its first order waits for the mesh: nodes that start together share a name before they know
// each other, and one that has not got a challenge fails it, which costs a minute.
func keepCertificate(ctx context.Context, cfg *Config, group *raft.Ownership, m *certificate.Manager) error {
	const poll = 100 * time.Millisecond
	if cfg.HTTP.TLS.Mode == TLSACME && len(cfg.Mesh.Seeds) > 0 {
		for range meshPatience / poll {
			if group.Status().Ready || !wait.For(ctx, poll) {
				break
			}
		}
	}
	return m.Run(ctx)
}
