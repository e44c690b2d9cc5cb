package meshnet

import (
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"regexp"
	"strings"
)

// A root key is a whole CA in one line, for a password manager:
//
//	mca1 . base64url(certificate, DER) . base64url(seed of the Ed25519 key)
const rootKeyKind = "mca1"

var wholeRootKey = regexp.MustCompile(rootKeyKind + `\.([\w-]+)\.([\w-]{43})`)

// RootKey returns the CA as one line, with its secret key.
func (ca *CA) RootKey() (string, error) {
	key, ok := ca.key.(ed25519.PrivateKey)
	if !ok {
		return "", errors.New("meshnet: only a CA with an Ed25519 key fits into a line")
	}
	encode := base64.RawURLEncoding.EncodeToString
	return rootKeyKind + "." + encode(ca.cert.Raw) + "." + encode(key.Seed()), nil
}

// Secret derives a secret for a purpose from the CA's key, so that whoever keeps the root key has that too.
func (ca *CA) Secret(purpose string) (string, error) {
	key, ok := ca.key.(ed25519.PrivateKey)
	if !ok {
		return "", errors.New("meshnet: only a CA with an Ed25519 key gives secrets")
	}
	secret, err := hkdf.Key(sha256.New, key.Seed(), nil, purpose, sha256.Size)
	return hex.EncodeToString(secret), err
}

// ParseRootKey finds a root key in a pasted text, which may have line breaks. Its error does not quote the text.
func ParseRootKey(pasted string) (*CA, error) {
	damaged := errors.New("the root key is cut short or damaged: copy all of the line that begins with " + rootKeyKind)
	parts := wholeRootKey.FindStringSubmatch(strings.Join(strings.Fields(pasted), ""))
	if parts == nil {
		return nil, damaged
	}
	der, certErr := base64.RawURLEncoding.DecodeString(parts[1])
	seed, seedErr := base64.RawURLEncoding.DecodeString(parts[2])
	if certErr != nil || seedErr != nil {
		return nil, damaged
	}
	ca, err := newCA(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), ed25519.NewKeyFromSeed(seed))
	if err != nil || ca.cert.CheckSignatureFrom(ca.cert) != nil {
		return nil, damaged
	}
	return ca, nil
}
