package auth

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/go-jose/go-jose/v4"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/token"
)

const (
	providerTimeout = 5 * time.Second
	// askAgainAfter is the least time between two requests for the same document, so that forged tokens cannot flood the provider.
	askAgainAfter = 2 * time.Second
)

// OIDCConfig names an OpenID Connect provider, whose ID tokens then stand for users.
type OIDCConfig struct {
	// Issuer is the provider's URL, exactly as its tokens have it. Empty: there is none.
	Issuer string
	// ClientID is the audience of the tokens. The page signs in as this client, with PKCE.
	ClientID string
	// UserClaim is the claim that has the user's ID. Default "sub". "email" counts only if the provider has verified it.
	UserClaim string
	// ClientSecret is for a provider that gives no tokens without one. Nodes then ask for them, so that it reaches no browser.
	ClientSecret string
}

func (c *OIDCConfig) validate(section string) error {
	if c.Issuer == "" && c.ClientID == "" && c.ClientSecret == "" {
		return nil
	}
	var errs []error
	u, err := url.Parse(c.Issuer)
	if err != nil || !isSecure(u) {
		errs = append(errs, fmt.Errorf("%s.issuer: %q is not the https URL of a provider, such as https://accounts.example.org", section, c.Issuer))
	}
	if c.ClientID == "" {
		errs = append(errs, fmt.Errorf("%s.client_id: name the client that the provider has for this mesh", section))
	}
	return errors.Join(errs...)
}

// isSecure reports whether a URL has https, or leads to this machine.
func isSecure(u *url.URL) bool {
	addr, err := netip.ParseAddr(u.Hostname())
	return u.Host != "" && u.Scheme == "https" || u.Scheme == "http" && (u.Hostname() == "localhost" || err == nil && addr.IsLoopback())
}

type provider struct {
	project   mesh.Project
	cfg       OIDCConfig
	client    *http.Client
	exchanges chan struct{} // has an element for each in progress

	mu      sync.Mutex // held while the provider is discovered
	found   *discovery
	problem error
	triedAt time.Time
}

// discovery is what a provider says about itself (OpenID Connect Discovery 1.0 §3).
type discovery struct {
	KeysURL     string                    `json:"jwks_uri"`
	Algorithms  []jose.SignatureAlgorithm `json:"id_token_signing_alg_values_supported"`
	TokenURL    string                    `json:"token_endpoint"`
	AuthMethods []string                  `json:"token_endpoint_auth_methods_supported"`

	keys *keySet
}

func newProvider(id mesh.Project, cfg OIDCConfig) *provider {
	return &provider{project: id, cfg: cfg, client: &http.Client{Timeout: providerTimeout}, exchanges: make(chan struct{}, maxExchanges)}
}

func (p *provider) discovered(ctx context.Context) (*discovery, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.found == nil && time.Since(p.triedAt) > askAgainAfter {
		var err error
		p.found, err = p.discover(context.WithoutCancel(ctx))
		if p.triedAt, p.problem = time.Now(), nil; err != nil {
			p.problem = fmt.Errorf("%w: %.300s", ErrUnavailable, err.Error())
		}
	}
	return p.found, p.problem
}

func (p *provider) discover(ctx context.Context) (*discovery, error) {
	document, err := oidc.NewProvider(oidc.ClientContext(ctx, p.client), p.cfg.Issuer)
	if err != nil {
		return nil, err
	}
	d := new(discovery)
	if err := document.Claims(d); err != nil {
		return nil, err
	}
	if len(d.Algorithms) == 0 {
		d.Algorithms = []jose.SignatureAlgorithm{jose.RS256}
	}
	d.keys = newKeySet(d.KeysURL, p.client)
	return d, nil
}

// verifiedPayload is the oidc.KeySet for one token, whose signature has been checked. The library's own keeps a key for ever.
type verifiedPayload []byte

// VerifySignature implements oidc.KeySet.
func (v verifiedPayload) VerifySignature(context.Context, string) ([]byte, error) { return v, nil }

// verify checks a token's signature, issuer, audience and time.
func (p *provider) verify(ctx context.Context, raw string) (*oidc.IDToken, error) {
	found, err := p.discovered(ctx)
	if err != nil {
		return nil, err
	}
	signed, err := jose.ParseSignedCompact(raw, found.Algorithms)
	if err != nil {
		return nil, fmt.Errorf("invalid token: %.300s", err.Error())
	}
	payload, err := found.keys.verify(ctx, signed)
	if err != nil {
		return nil, err
	}
	rules := &oidc.Config{ClientID: p.cfg.ClientID, SupportedSigningAlgs: []string{signed.Signatures[0].Header.Algorithm}}
	t, err := oidc.NewVerifier(p.cfg.Issuer, verifiedPayload(payload), rules).Verify(ctx, raw)
	if _, expired := errors.AsType[*oidc.TokenExpiredError](err); expired {
		return nil, token.ErrExpired
	} else if err != nil {
		return nil, fmt.Errorf("invalid token: %.300s", err.Error())
	}
	return t, nil
}

func (p *provider) identify(ctx context.Context, raw string) (Identity, error) {
	t, err := p.verify(ctx, raw)
	if err != nil {
		return Identity{}, err
	}
	var claims map[string]any
	if err := t.Claims(&claims); err != nil {
		return Identity{}, fmt.Errorf("invalid token: %w", err)
	}
	claim := cmp.Or(p.cfg.UserClaim, "sub")
	id := Identity{Project: p.project, Expires: t.Expiry, Issued: t.IssuedAt}
	id.Name, _ = claims["name"].(string)
	if id.User, _ = claims[claim].(string); id.User == "" {
		return Identity{}, fmt.Errorf("the token has no claim %q, which %s.user_claim names", claim, sectionOf(p.project))
	}
	if claim == "email" && !vouchesForAddress(claims) {
		return Identity{}, fmt.Errorf("the provider has not verified the user's e-mail address (email_verified, or xms_edov of Microsoft Entra): sub or oid as %s.user_claim needs no such claim", sectionOf(p.project))
	}
	return id, nil
}

// vouchesForAddress reports whether the provider has verified the claim email. Microsoft Entra has no email_verified. Its optional xms_edov says
// that the owner of the address's domain has been verified.
func vouchesForAddress(claims map[string]any) bool {
	claim, stated := claims["email_verified"]
	if !stated {
		claim = claims["xms_edov"]
	}
	text := fmt.Sprint(claim) // some providers write a string
	return strings.EqualFold(text, "true") || text == "1"
}
