package pki

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"net/netip"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/internal/userinput"
)

// Member describes a member of the mesh and the path to it, as far as this is public.
type Member struct {
	Node       mesh.NodeID
	Addr       netip.AddrPort
	Observed   netip.Addr    // of this machine, as the member sees it; invalid from earlier releases
	ClockAhead time.Duration // difference between this machine's clock and the member's, in whole seconds
	PathBytes  int           // largest packet size known to reach it, in bytes of UDP payload
}

// Visit returns the member that answers at a seed's address (host:port). It needs no certificate, only the mesh CA or its
// fingerprint. Half of ctx's time is reserved for determining the packet size.
func (c *Config) Visit(ctx context.Context, seed string) (Member, error) {
	ca, err := c.meshCA()
	if err != nil {
		return Member{}, err
	}
	return visitSeed(ctx, seed, ca)
}

func visitSeed(ctx context.Context, seed string, ca meshnet.Fingerprint) (Member, error) {
	addrs, err := lookup(ctx, seed)
	if err != nil {
		return Member{}, err
	}
	var errs []error
	for i, addr := range addrs {
		end, _ := ctx.Deadline()
		own, cancel := context.WithTimeout(ctx, time.Until(end)/time.Duration(len(addrs)-i))
		m, err := visit(own, addr, ca)
		cancel()
		if err == nil {
			return m, nil
		}
		errs = append(errs, err)
	}
	return Member{}, errors.Join(errs...)
}

func visit(ctx context.Context, addr netip.AddrPort, ca meshnet.Fingerprint) (Member, error) {
	conn, err := dial(ctx, addr, ca)
	if err != nil {
		return Member{}, err
	}
	defer func() { _ = conn.Close() }()
	end, _ := ctx.Deadline()
	search, cancel := context.WithTimeout(ctx, time.Until(end)/2)
	defer cancel()
	m := Member{Node: conn.Peer, Addr: addr, PathBytes: conn.PathBytes(search)}
	a, err := roundTrip(conn, addr, listRequest(""))
	if err != nil {
		return m, err
	}
	m.ClockAhead = clockError(a)
	m.Observed, _ = netip.ParseAddr(a.GetObserved())
	return m, nil
}

// meshCA returns the CA named by the node's certificate files, its issuer or its join token.
func (c *Config) meshCA() (f meshnet.Fingerprint, err error) {
	if id, err := meshnet.LoadIdentity(c.CAFile, c.CertFile, c.KeyFile); err == nil {
		return id.FirstCA(), nil
	}
	if issuer, err := c.readIssuer(); err == nil && issuer != nil {
		if block, _ := pem.Decode(issuer.Roots()); block != nil {
			root, err := x509.ParseCertificate(block.Bytes)
			if err != nil {
				return f, err
			}
			return meshnet.FingerprintOf(root), nil
		}
	}
	text, err := userinput.ReadFile(c.TokenFile)
	if err != nil {
		return f, err
	}
	token, err := ParseToken(string(text))
	if err != nil {
		return f, err
	}
	return meshnet.ParseFingerprint(token.CA)
}
