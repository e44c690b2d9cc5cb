package meshnet

import (
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
)

// This file has the statements of an issuer. They have the form of the CA's, and the signature is r and s of
// ECDSA P-256 with SHA-256 (RFC 7518 §3.4), which is as long as one of Ed25519.

const scalarBytes = 32

func (i *Issuer) key() *ecdsa.PrivateKey { return i.ca.key.(*ecdsa.PrivateKey) }

// SignStatement is CA.SignStatement by the issuer. Identity.VerifyStatement does not accept the result.
func (i *Issuer) SignStatement(kind string, claims any) (string, error) {
	if i.key().Params().BitSize != 8*scalarBytes {
		return "", errors.New("meshnet: only an issuer with a P-256 key signs statements")
	}
	body, err := json.Marshal(claims)
	if err != nil {
		return "", fmt.Errorf("meshnet: statement: %w", err)
	}
	text := kind + "." + base64.RawURLEncoding.EncodeToString(body)
	digest := sha256.Sum256([]byte(text))
	r, s, err := ecdsa.Sign(rand.Reader, i.key(), digest[:])
	if err != nil {
		return "", fmt.Errorf("meshnet: sign statement: %w", err)
	}
	sig := make([]byte, 2*scalarBytes)
	r.FillBytes(sig[:scalarBytes])
	s.FillBytes(sig[scalarBytes:])
	return text + "." + base64.RawURLEncoding.EncodeToString(sig), nil
}

// VerifyStatement decodes a statement that this issuer has signed. Another signature is ErrForeignStatement.
func (i *Issuer) VerifyStatement(kind, text string, claims any) error {
	signed, sig, err := readStatement(kind, text, claims)
	if err != nil {
		return err
	}
	if len(sig) != 2*scalarBytes {
		return ErrForeignStatement
	}
	digest := sha256.Sum256([]byte(signed))
	r, s := new(big.Int).SetBytes(sig[:scalarBytes]), new(big.Int).SetBytes(sig[scalarBytes:])
	if !ecdsa.Verify(&i.key().PublicKey, digest[:], r, s) {
		return ErrForeignStatement
	}
	return nil
}

// Root returns the fingerprint of the CA above the issuer.
func (i *Issuer) Root() Fingerprint {
	certs, _, _ := splitPEM(i.roots) // It was parsed before.
	return FingerprintOf(certs[0])
}
