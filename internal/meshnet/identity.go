package meshnet

import (
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quic-go/quic-go"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/userinput"
)

// Identity holds a node's certificate and key, and the CAs and revocations by which it trusts peers. It is immutable and safe for
// concurrent use.
type Identity struct {
	id        mesh.NodeID
	cert      tls.Certificate // the node's certificate, then its issuer's if there is one
	roots     *x509.CertPool
	rootCerts []*x509.Certificate    // the certificates in roots
	revoked   *Revocations           // nil if nothing was revoked
	reset     quic.StatelessResetKey // derived from the key, so that it survives a restart
}

// maxBundle is the maximum number of mesh CAs a node trusts at once. A rotation needs two.
const maxBundle = 8

// LoadIdentity reads a node's identity. It rejects a certificate that is expired, belongs to another CA or names no node. Errors
// name the file and the cause.
func LoadIdentity(caFile, certFile, keyFile string) (*Identity, error) {
	var pems [3][]byte
	for i, f := range []struct{ what, name string }{{"CA certificate", caFile}, {"node certificate", certFile}, {"node key", keyFile}} {
		b, err := userinput.ReadFile(f.name)
		if err != nil {
			return nil, fmt.Errorf("meshnet: read %s: %w", f.what, err)
		}
		pems[i] = b
	}
	id, err := NewIdentity(pems[0], pems[1], pems[2])
	if err != nil {
		return nil, fmt.Errorf("%w (CA %s, certificate %s, key %s)", err, caFile, certFile, keyFile)
	}
	return id, nil
}

// NewIdentity creates an identity from PEM data. caPEM may hold several certificates, for rotation. It returns
// ErrForeignCertificate, ErrExpiredCertificate or ErrNamelessCertificate, wrapped.
func NewIdentity(caPEM, certPEM, keyPEM []byte) (*Identity, error) {
	rootCerts, _, err := splitPEM(caPEM)
	switch {
	case err != nil:
		return nil, fmt.Errorf("meshnet: CA certificate: %w", err)
	case len(rootCerts) == 0:
		return nil, errors.New("meshnet: CA certificate: no PEM certificate found")
	}
	roots := x509.NewCertPool()
	for _, c := range rootCerts {
		roots.AddCert(c)
	}
	key, err := parseKey(keyPEM)
	if err != nil {
		return nil, fmt.Errorf("meshnet: node key: %w", err)
	}
	cert, err := tls.X509KeyPair(certPEM, keyPEM)
	if err != nil {
		return nil, fmt.Errorf("meshnet: node certificate: %w", err)
	}
	i := &Identity{cert: cert, roots: roots, rootCerts: rootCerts}
	chain, err := i.chain()
	if err != nil {
		return nil, fmt.Errorf("meshnet: node certificate: %w", err)
	}
	for _, usage := range nodeUsages {
		if i.id, err = i.verify(chain, usage, time.Now()); err != nil {
			return nil, fmt.Errorf("meshnet: node certificate: %w", err)
		}
	}
	raw, err := key.Bytes()
	if err != nil {
		return nil, fmt.Errorf("meshnet: node key: %w", err)
	}
	mac := hmac.New(sha256.New, raw)
	mac.Write([]byte("meridian stateless reset key"))
	i.reset = quic.StatelessResetKey(mac.Sum(nil))
	return i, nil
}

// NodeID returns the node named by the certificate.
func (i *Identity) NodeID() mesh.NodeID { return i.id }

// NotAfter returns when the certificate expires.
func (i *Identity) NotAfter() time.Time { return i.cert.Leaf.NotAfter }

// NotBefore returns when the certificate was issued, minus the allowance for clock differences.
func (i *Identity) NotBefore() time.Time { return i.cert.Leaf.NotBefore }

// CAs returns the certificates of the mesh CAs, as PEM.
func (i *Identity) CAs() []byte { return encodeCerts(i.rootCerts) }

// FirstCA returns the fingerprint of the first of the mesh CAs.
func (i *Identity) FirstCA() Fingerprint { return FingerprintOf(i.rootCerts[0]) }

// LifeOfFirstCA returns the validity period of the first mesh CA.
func (i *Identity) LifeOfFirstCA() (from, until time.Time) {
	return i.rootCerts[0].NotBefore, i.rootCerts[0].NotAfter
}

// UnderFirstCA reports whether the certificate was issued by the first of the mesh CAs: in a rotation, the new one.
func (i *Identity) UnderFirstCA() bool {
	first := Identity{roots: x509.NewCertPool()}
	first.roots.AddCert(i.rootCerts[0])
	chain, err := i.chain()
	if err == nil {
		_, err = first.verify(chain, x509.ExtKeyUsageClientAuth, i.NotAfter())
	}
	return err == nil
}

// Revocations returns the revocations known to the identity, or nil. The caller must not modify them.
func (i *Identity) Revocations() *Revocations { return i.revoked }

// WithRevocations returns a copy of the identity that rejects everything revoked in r. If its own certificate is among them, peers
// will reject it, and Revoked reports it.
func (i *Identity) WithRevocations(r *Revocations) *Identity {
	next := *i
	next.revoked = r
	return &next
}

// Revoked returns ErrRevoked, wrapped, if this node's own certificate was revoked.
func (i *Identity) Revoked() error {
	chain, err := i.chain()
	if err != nil {
		return err
	}
	return i.revoked.check(chain)
}

func (i *Identity) chain() ([]*x509.Certificate, error) {
	chain := make([]*x509.Certificate, 0, len(i.cert.Certificate))
	for _, der := range i.cert.Certificate {
		c, err := x509.ParseCertificate(der)
		if err != nil {
			return nil, err
		}
		chain = append(chain, c)
	}
	return chain, nil
}

// verify checks a peer's chain against the mesh CAs at the given time and returns the node it names.
func (i *Identity) verify(chain []*x509.Certificate, usage x509.ExtKeyUsage, at time.Time) (mesh.NodeID, error) {
	if len(chain) == 0 {
		return "", fmt.Errorf("%w: no certificate was sent", ErrForeignCertificate)
	}
	inter := x509.NewCertPool()
	for _, c := range chain[1:] {
		inter.AddCert(c)
	}
	if _, err := chain[0].Verify(x509.VerifyOptions{
		Roots: i.roots, Intermediates: inter, KeyUsages: []x509.ExtKeyUsage{usage}, CurrentTime: at,
	}); err != nil {
		return "", certificateError(err, at)
	}
	if err := i.revoked.check(chain); err != nil {
		return "", err
	}
	return certNodeID(chain[0])
}

// certNodeID returns the node a certificate names: its common name, repeated as a DNS name.
func certNodeID(c *x509.Certificate) (mesh.NodeID, error) {
	id, err := mesh.ParseNodeID(c.Subject.CommonName)
	if err != nil {
		return "", fmt.Errorf("%w: common name: %w", ErrNamelessCertificate, err)
	}
	if !slices.Contains(c.DNSNames, string(id)) {
		return "", fmt.Errorf("%w: common name %q is not among its DNS names", ErrNamelessCertificate, id)
	}
	return id, nil
}

// regionPrefix begins the organizational unit that names a region. Certificates that operators make themselves may have other units.
const regionPrefix = "meridian-region:"

// certRegion returns the region that a certificate binds its node to, or "".
func certRegion(c *x509.Certificate) mesh.Region {
	for _, unit := range c.Subject.OrganizationalUnit {
		if region, ok := strings.CutPrefix(unit, regionPrefix); ok {
			return mesh.Region(region)
		}
	}
	return ""
}

// Region returns the region that the certificate binds the node to, or "".
func (i *Identity) Region() mesh.Region { return certRegion(i.cert.Leaf) }

// serverTLS returns the TLS configuration of the listener. refused is called for every peer that fails verification.
func (i *Identity) serverTLS(alpns []string, refused func(error)) *tls.Config {
	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		Certificates:           []tls.Certificate{i.cert},
		ClientAuth:             tls.RequireAnyClientCert, // verified below, by node ID instead of host name
		NextProtos:             alpns,
		SessionTicketsDisabled: true, // a resumed session would skip the certificate check
		VerifyConnection: func(cs tls.ConnectionState) error {
			_, err := i.verify(cs.PeerCertificates, x509.ExtKeyUsageClientAuth, time.Now())
			if err != nil {
				refused(err)
			}
			return err
		},
	}
}

// clientTLS returns the TLS configuration of a dial that offers alpns. An empty want accepts any node of the mesh.
func (i *Identity) clientTLS(want mesh.NodeID, alpns []string) *tls.Config {
	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		Certificates:           []tls.Certificate{i.cert},
		InsecureSkipVerify:     true, // disables only the host name check: VerifyConnection checks chain and node ID
		NextProtos:             alpns,
		SessionTicketsDisabled: true,
		VerifyConnection: func(cs tls.ConnectionState) error {
			id, err := i.verify(cs.PeerCertificates, x509.ExtKeyUsageServerAuth, time.Now())
			if err != nil {
				return err
			}
			if want != "" && id != want {
				return fmt.Errorf("%w: %s instead of %s", ErrWrongNode, id, want)
			}
			return nil
		},
	}
}
