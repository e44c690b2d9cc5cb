package pki

import (
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
)

// tokenKind starts the join tokens of MintToken; the number is its version.
const tokenKind = "mjt1"

// Limits of a token.
const (
	MaxTokenUses  = 1000
	maxTokenBytes = 4 << 10
	maxTokenID    = 64 // bytes
)

// Token admits machines of one region to the mesh. The JSON names are fixed, because Terraform reads them.
type Token struct {
	ID      string      `json:"id"`
	Region  mesh.Region `json:"region"`
	Uses    int         `json:"uses"`
	Made    int64       `json:"iat"` // seconds since 1970; a removed node can only join with a token made after its removal
	Expires int64       `json:"exp"` // seconds since 1970
	CA      string      `json:"ca"`  // fingerprint of the mesh CA's certificate

	// PerDay makes Uses count for each day in UTC. Earlier releases count them once.
	PerDay bool `json:"per_day,omitempty"`
	// Invitation is set in a token for 'meridian join', which has no region.
	Invitation *Invitation `json:"invitation,omitempty"`
}

// MintToken creates a join token for a region: one line of text. It fails if uses is not 1 to MaxTokenUses or ttl is not positive.
func MintToken(ca *meshnet.CA, region mesh.Region, uses int, ttl time.Duration) (string, error) {
	return mint(ca, ca.Fingerprint(), Token{Region: region, Uses: uses}, ttl)
}

// MintDailyToken is MintToken for autoscaling: uses count for each day.
func MintDailyToken(ca *meshnet.CA, region mesh.Region, uses int, ttl time.Duration) (string, error) {
	return mint(ca, ca.Fingerprint(), Token{Region: region, Uses: uses, PerDay: true}, ttl)
}

// counted returns the token against which a use counts. That of one day expires with it, so that the mesh forgets its uses.
func (t Token) counted(now time.Time) Token {
	if t.PerDay {
		day := now.UTC().Truncate(24 * time.Hour)
		t.ID, t.Expires = fmt.Sprintf("%.50s/%s", t.ID, day.Format(time.DateOnly)), day.AddDate(0, 0, 1).Unix()
	}
	return t
}

// signer is the mesh CA or an issuer.
type signer interface {
	SignStatement(kind string, claims any) (string, error)
}

func mint(by signer, ca meshnet.Fingerprint, t Token, ttl time.Duration) (string, error) {
	now := time.Now()
	t.ID, t.Made, t.Expires, t.CA = strings.ToLower(rand.Text()), now.Unix(), now.Add(ttl).Unix(), ca.String()
	if ttl <= 0 {
		return "", fmt.Errorf("admission: a token must be valid for some time, not %s", ttl)
	}
	if err := t.validate(); err != nil {
		return "", fmt.Errorf("admission: %w", err)
	}
	return by.SignStatement(tokenKind, t)
}

// ParseToken parses a token without verifying its signature, for callers that do not have the mesh CA.
func ParseToken(text string) (t Token, err error) {
	text = strings.TrimSpace(text)
	if text == "" {
		return t, errors.New("join token: is empty")
	}
	if len(text) > maxTokenBytes {
		return t, fmt.Errorf("join token: has %d bytes, at most %d allowed", len(text), maxTokenBytes)
	}
	if isCertificateToken(text) {
		t, _, err = readCertificateToken(text)
	} else {
		err = meshnet.ReadStatement(tokenKind, text, &t)
	}
	if err != nil {
		return t, fmt.Errorf("join token: %w", err)
	}
	return t, t.validate()
}

// verifyToken checks that a CA which the node trusts has signed a token.
func verifyToken(id *meshnet.Identity, text string) error {
	if !isCertificateToken(text) {
		return id.VerifyStatement(tokenKind, text, new(Token))
	}
	_, cert, err := readCertificateToken(text)
	if err != nil {
		return err
	}
	return id.VerifySigned(cert)
}

func (t Token) validate() error {
	if _, err := mesh.ParseRegion(string(t.Region)); err != nil && t.Invitation == nil {
		return fmt.Errorf("join token: %w", err)
	}
	if t.ID == "" || len(t.ID) > maxTokenID {
		return fmt.Errorf("join token: its ID must have 1 to %d bytes", maxTokenID)
	}
	if t.Uses < 1 || t.Uses > MaxTokenUses {
		return fmt.Errorf("join token: must allow 1 to %d uses, not %d", MaxTokenUses, t.Uses)
	}
	if _, err := meshnet.ParseFingerprint(t.CA); err != nil {
		return fmt.Errorf("join token: CA: %w", err)
	}
	return nil
}

// Expiry returns when the token expires.
func (t Token) Expiry() time.Time { return time.Unix(t.Expires, 0).UTC() }

// Admits reports whether the token is for a region.
func (t Token) Admits(region mesh.Region) bool {
	_, err := mesh.ParseRegion(string(region))
	return err == nil && (t.Invitation != nil || t.Region == region)
}
