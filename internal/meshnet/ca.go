package meshnet

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"path/filepath"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/userinput"
)

// Names of the files written by CA.Save.
const (
	CACertFile = "ca.crt"
	CAKeyFile  = "ca.key"
)

// clockSkew is how far in the past a new certificate becomes valid, so that nodes whose clocks are behind accept it.
const clockSkew = 5 * time.Minute

// CA is a mesh's certificate authority. Whoever holds its key decides which nodes belong to the mesh. It is safe for concurrent
// use.
type CA struct {
	cert    *x509.Certificate
	key     crypto.Signer
	certPEM []byte
}

// NewCA creates a certificate authority with the given name, valid for ttl from now.
func NewCA(name string, ttl time.Duration) (*CA, error) {
	if name == "" {
		return nil, errors.New("meshnet: a CA needs a name")
	}
	if ttl <= 0 {
		return nil, fmt.Errorf("meshnet: CA validity must be positive, not %s", ttl)
	}
	_, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("meshnet: make CA key: %w", err)
	}
	tmpl, err := template(name, time.Now().Add(ttl))
	if err != nil {
		return nil, err
	}
	tmpl.IsCA = true
	tmpl.BasicConstraintsValid = true
	tmpl.MaxPathLen = 1 // issuers, which may sign node certificates only
	tmpl.KeyUsage = x509.KeyUsageCertSign | x509.KeyUsageCRLSign
	der, err := x509.CreateCertificate(rand.Reader, tmpl, tmpl, key.Public(), key)
	if err != nil {
		return nil, fmt.Errorf("meshnet: sign CA certificate: %w", err)
	}
	return newCA(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), key)
}

// LoadCA reads the files written by Save. Errors name the file and the cause.
func LoadCA(certFile, keyFile string) (*CA, error) {
	certPEM, err := userinput.ReadFile(certFile)
	if err != nil {
		return nil, fmt.Errorf("meshnet: read CA certificate: %w", err)
	}
	keyPEM, err := userinput.ReadFile(keyFile)
	if err != nil {
		return nil, fmt.Errorf("meshnet: read CA key: %w", err)
	}
	key, err := parseSigner(keyPEM)
	if err != nil {
		return nil, fmt.Errorf("meshnet: CA key %s: %w", keyFile, err)
	}
	ca, err := newCA(certPEM, key)
	if err != nil {
		return nil, fmt.Errorf("meshnet: CA certificate %s: %w", certFile, err)
	}
	return ca, nil
}

func newCA(certPEM []byte, key crypto.Signer) (*CA, error) {
	cert, err := parseCert(certPEM)
	switch {
	case err != nil:
		return nil, err
	case !cert.IsCA:
		return nil, errors.New("not a CA certificate")
	case !sameKey(key.Public(), cert.PublicKey):
		return nil, errors.New("the key does not belong to the certificate")
	}
	return &CA{cert: cert, key: key, certPEM: certPEM}, nil
}

func sameKey(a, b crypto.PublicKey) bool {
	k, ok := a.(interface{ Equal(crypto.PublicKey) bool })
	return ok && k.Equal(b)
}

// CertPEM returns the CA's certificate, the trust root of every node. The caller must not modify it.
func (ca *CA) CertPEM() []byte { return ca.certPEM }

// Fingerprint returns the SHA-256 of the CA's certificate, which identifies the mesh to joining nodes.
func (ca *CA) Fingerprint() Fingerprint { return FingerprintOf(ca.cert) }

// KeyPEM returns the private key.
func (ca *CA) KeyPEM() ([]byte, error) { return encodeKey(ca.key) }

// Save writes ca.crt and ca.key (mode 0600) into dir and creates dir if necessary. It never overwrites files: the error then names
// the existing file and matches fs.ErrExist.
func (ca *CA) Save(dir string) error {
	keyPEM, err := ca.KeyPEM()
	if err != nil {
		return err
	}
	return writePair(filepath.Join(dir, CACertFile), ca.certPEM, filepath.Join(dir, CAKeyFile), keyPEM)
}

// Issue creates a key and a certificate for node id. The certificate is valid for ttl, but no longer than the CA's own.
func (ca *CA) Issue(id mesh.NodeID, ttl time.Duration) (certPEM, keyPEM []byte, err error) {
	if err := ca.checkIssue(id, ttl); err != nil {
		return nil, nil, err
	}
	return ca.issue(id, time.Now().Add(ttl))
}

func (ca *CA) checkIssue(id mesh.NodeID, ttl time.Duration) error {
	if _, err := mesh.ParseNodeID(string(id)); err != nil {
		return fmt.Errorf("meshnet: issue: %w", err)
	}
	switch {
	case ttl <= 0:
		return fmt.Errorf("meshnet: issue %s: validity must be positive, not %s", id, ttl)
	case time.Now().After(ca.cert.NotAfter):
		return fmt.Errorf("meshnet: issue %s: the CA's own: %w", id, ErrExpiredCertificate)
	}
	return nil
}

func (ca *CA) issue(id mesh.NodeID, notAfter time.Time) (certPEM, keyPEM []byte, err error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, fmt.Errorf("meshnet: make key of %s: %w", id, err)
	}
	if certPEM, err = ca.sign(id, "", key.Public(), notAfter); err != nil {
		return nil, nil, err
	}
	keyPEM, err = encodeKey(key)
	return certPEM, keyPEM, err
}

// nodeUsages are the extended key usages of a node's certificate: nodes are both clients and servers.
var nodeUsages = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}

func (ca *CA) sign(id mesh.NodeID, region mesh.Region, pub crypto.PublicKey, notAfter time.Time) (certPEM []byte, err error) {
	tmpl, err := template(string(id), ca.until(notAfter))
	if err != nil {
		return nil, err
	}
	if region != "" {
		tmpl.Subject.OrganizationalUnit = []string{regionPrefix + string(region)}
	}
	tmpl.DNSNames = []string{string(id)}
	tmpl.BasicConstraintsValid = true
	tmpl.KeyUsage = x509.KeyUsageDigitalSignature
	tmpl.ExtKeyUsage = nodeUsages
	der, err := x509.CreateCertificate(rand.Reader, tmpl, ca.cert, pub, ca.key)
	if err != nil {
		return nil, fmt.Errorf("meshnet: sign certificate of %s: %w", id, err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), nil
}

// until returns t, or the end of the CA's validity if that is earlier.
func (ca *CA) until(t time.Time) time.Time {
	if t.After(ca.cert.NotAfter) {
		return ca.cert.NotAfter
	}
	return t
}

func template(name string, notAfter time.Time) (*x509.Certificate, error) {
	serial, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 127)) // RFC 5280 §4.1.2.2: at most 20 octets
	if err != nil {
		return nil, fmt.Errorf("meshnet: make serial number: %w", err)
	}
	notBefore := time.Now().Add(-clockSkew)
	if notAfter.Before(notBefore) {
		notBefore = notAfter.Add(-clockSkew)
	}
	return &x509.Certificate{
		SerialNumber: serial,
		Subject:      pkix.Name{CommonName: name, Organization: []string{"Meridian mesh"}},
		NotBefore:    notBefore,
		NotAfter:     notAfter,
	}, nil
}
