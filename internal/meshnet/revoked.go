package meshnet

import (
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// ErrRevoked reports that a certificate was revoked.
var ErrRevoked = errors.New("certificate has been revoked")

// Revocations lists what a mesh CA has revoked. It is immutable once an identity uses it.
type Revocations struct {
	// Number grows with each edition.
	Number uint64 `json:"number"`
	// Nodes are revoked with every certificate issued up to the given time, in seconds since 1970. Later certificates are valid.
	Nodes map[mesh.NodeID]int64 `json:"nodes,omitempty"`
	// Issuers are revoked together with everything they signed. The key is the fingerprint of their certificate in hex.
	Issuers map[string]int64 `json:"issuers,omitempty"`
	// Tokens are revoked join tokens, by ID.
	Tokens map[string]int64 `json:"tokens,omitempty"`
}

// RevokesNode reports whether the node of a certificate is revoked by name, also if the certificate has expired.
func (r *Revocations) RevokesNode(certPEM []byte) bool {
	certs, _, err := splitPEM(certPEM)
	return err == nil && len(certs) > 0 && r.check(certs[:1]) != nil
}

// check returns ErrRevoked, wrapped, if a chain is revoked. r may be nil.
func (r *Revocations) check(chain []*x509.Certificate) error {
	if r == nil {
		return nil
	}
	issued := chain[0].NotBefore.Add(clockSkew) // see template
	if until, ok := r.Nodes[mesh.NodeID(chain[0].Subject.CommonName)]; ok && issued.Unix() <= until {
		return fmt.Errorf("%w: node %s, on %s", ErrRevoked, chain[0].Subject.CommonName, time.Unix(until, 0).UTC().Format(time.DateTime))
	}
	for _, c := range chain[1:] {
		if _, ok := r.Issuers[FingerprintOf(c).String()]; ok {
			return fmt.Errorf("%w: issuer %q", ErrRevoked, c.Subject.CommonName)
		}
	}
	return nil
}
