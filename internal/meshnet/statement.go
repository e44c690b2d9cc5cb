package meshnet

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"
)

// MaxStatementBytes is the maximum length of a statement.
const MaxStatementBytes = 64 << 10

// ErrForeignStatement reports that a statement was not signed by a CA this mesh trusts, or was modified.
var ErrForeignStatement = errors.New("not signed by this mesh's CA")

// Fingerprint is the SHA-256 of a certificate or a key in DER.
type Fingerprint [sha256.Size]byte

func fingerprint(der []byte) Fingerprint { return sha256.Sum256(der) }

// FingerprintOf returns the fingerprint of a certificate.
func FingerprintOf(c *x509.Certificate) Fingerprint { return fingerprint(c.Raw) }

// String returns f in lower-case hex.
func (f Fingerprint) String() string { return hex.EncodeToString(f[:]) }

// ParseFingerprint parses 64 hex digits.
func ParseFingerprint(s string) (f Fingerprint, err error) {
	b, err := hex.DecodeString(s)
	if err != nil || len(b) != len(f) {
		return f, fmt.Errorf("%.80q is not a SHA-256 fingerprint of 64 hex digits", s)
	}
	return Fingerprint(b), nil
}

// SignStatement creates a statement signed by the CA. It is one line of text, which may be passed on by anybody:
//
//	kind . base64url(JSON claims) . base64url(signature over all before its dot)
func (ca *CA) SignStatement(kind string, claims any) (string, error) {
	body, err := json.Marshal(claims)
	if err != nil {
		return "", fmt.Errorf("meshnet: statement: %w", err)
	}
	text := kind + "." + base64.RawURLEncoding.EncodeToString(body)
	var sig []byte
	if _, ok := ca.key.Public().(ed25519.PublicKey); ok {
		sig, err = ca.key.Sign(rand.Reader, []byte(text), crypto.Hash(0))
	} else { // CAs of the first releases
		digest := sha256.Sum256([]byte(text))
		sig, err = ca.key.Sign(rand.Reader, digest[:], crypto.SHA256)
	}
	if err != nil {
		return "", fmt.Errorf("meshnet: sign statement: %w", err)
	}
	return text + "." + base64.RawURLEncoding.EncodeToString(sig), nil
}

// ReadStatement decodes the claims of a statement of the given kind without verifying the signature.
func ReadStatement(kind, text string, claims any) error {
	_, _, err := readStatement(kind, text, claims)
	return err
}

func readStatement(kind, text string, claims any) (signed string, sig []byte, err error) {
	if len(text) > MaxStatementBytes {
		return "", nil, fmt.Errorf("has %d bytes, at most %d are allowed", len(text), MaxStatementBytes)
	}
	parts := strings.Split(text, ".")
	if len(parts) != 3 || parts[0] != kind {
		return "", nil, fmt.Errorf("must be one line that begins with %q and has two dots", kind+".")
	}
	body, err := base64.RawURLEncoding.DecodeString(parts[1])
	if err == nil {
		sig, err = base64.RawURLEncoding.DecodeString(parts[2])
	}
	if err == nil {
		err = json.Unmarshal(body, claims)
	}
	if err != nil {
		return "", nil, fmt.Errorf("is damaged: %w", err)
	}
	return parts[0] + "." + parts[1], sig, nil
}

// VerifyStatement decodes a statement signed by a CA that this node trusts. Otherwise it returns ErrForeignStatement, wrapped, or a
// description of what is wrong with the text.
func (i *Identity) VerifyStatement(kind, text string, claims any) error {
	signed, sig, err := readStatement(kind, text, claims)
	if err != nil {
		return err
	}
	for _, root := range i.rootCerts {
		switch pub := root.PublicKey.(type) {
		case ed25519.PublicKey:
			if ed25519.Verify(pub, []byte(signed), sig) {
				return nil
			}
		case *ecdsa.PublicKey:
			if digest := sha256.Sum256([]byte(signed)); ecdsa.VerifyASN1(pub, digest[:], sig) {
				return nil
			}
		}
	}
	return ErrForeignStatement
}

// VerifySigned returns ErrForeignStatement unless a CA that this node trusts has signed the certificate itself, and not through an issuer.
func (i *Identity) VerifySigned(cert *x509.Certificate) error {
	for _, root := range i.rootCerts {
		if cert.CheckSignatureFrom(root) == nil {
			return nil
		}
	}
	return ErrForeignStatement
}

// VerifyStatement is Identity.VerifyStatement for this CA alone.
func (ca *CA) VerifyStatement(kind, text string, claims any) error {
	cert, key, err := ca.Issue("verifier", time.Minute)
	if err != nil {
		return err
	}
	id, err := NewIdentity(ca.certPEM, cert, key)
	if err != nil {
		return err
	}
	return id.VerifyStatement(kind, text, claims)
}
