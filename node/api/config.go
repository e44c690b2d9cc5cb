package api

import (
	"errors"
	"fmt"
	"net/netip"
	"time"

	"github.com/meridian-sfu/meridian/tenant/token"
)

// TokenPolicy determines who gets an access token from POST /v1/edge.
type TokenPolicy string

// The token policies.
const (
	// TokensClosed requires an access token for the room, signed by one of Config.Keys. The new token has the same grants for the same
	// participant.
	TokensClosed TokenPolicy = "closed"
	// TokensOpen issues a token for any room to anyone. For development.
	TokensOpen TokenPolicy = "open"
)

// Config configures an API.
type Config struct {
	// Keys are the API keys and secrets that sign and verify access tokens. Required.
	Keys token.Keys
	// AllowShortSecrets accepts secrets of fewer than 32 bytes in Keys.
	AllowShortSecrets bool
	// SigningKey is the ID of the key that signs new tokens. Default: the alphabetically first of Keys.
	SigningKey string
	// TokenTTL is the validity of tokens from POST /v1/edge. Default: 6 h.
	TokenTTL time.Duration
	// TokenPolicy determines who gets such tokens. Default: closed.
	TokenPolicy TokenPolicy
	// TrustedProxies are the proxies whose X-Forwarded-For header is trusted. Default: none.
	TrustedProxies []netip.Prefix
	// BehindProxy says that clients reach the node through a proxy, which need not be trusted or send any header.
	BehindProxy bool
	// AllowFakeAddress lets clients choose the address by which they are located: client_ip= or X-Meridian-Client-IP. For development.
	AllowFakeAddress bool
	// OpenStatus serves /v1/status, /v1/mesh and /debug to anyone, and together with TokensOpen also the sessions of the default project. For development.
	OpenStatus bool
	// AdminToken is required for /v1/status, /v1/mesh, /debug, /v1/sessions, /v1/projects, /v1/examine and /v1/drain. Empty: they are disabled,
	// except those that OpenStatus opens.
	AdminToken string
	// AnyoneRecords lets every participant of the default project use /v1/recordings for its room, without the grant roomRecord.
	AnyoneRecords bool
	// ServeMetrics serves /metrics.
	ServeMetrics bool
	// RequestTimeout limits how long a request may take. Default: 10 s.
	RequestTimeout time.Duration
}

// DefaultConfig returns the defaults. Required fields are left empty.
func DefaultConfig() Config {
	return Config{
		TokenTTL: token.DefaultTTL, TokenPolicy: TokensClosed, ServeMetrics: true, RequestTimeout: 10 * time.Second,
	}
}

// MinAdminToken is the minimum length of Config.AdminToken in bytes.
const MinAdminToken = 16

// Validate returns all problems of the configuration, joined.
func (c Config) Validate() error {
	var errs []error
	if err := c.Keys.Check(c.AllowShortSecrets); err != nil {
		errs = append(errs, err)
	}
	if _, ok := c.Keys[c.SigningKey]; c.SigningKey != "" && !ok {
		errs = append(errs, fmt.Errorf("api: signing key %q is not one of the keys", c.SigningKey))
	}
	if c.TokenTTL <= 0 {
		errs = append(errs, fmt.Errorf("api: token TTL %v must be positive", c.TokenTTL))
	}
	if c.TokenPolicy != TokensClosed && c.TokenPolicy != TokensOpen {
		errs = append(errs, fmt.Errorf("api: token policy %q must be %q or %q", c.TokenPolicy, TokensClosed, TokensOpen))
	}
	for _, p := range c.TrustedProxies {
		if !p.IsValid() {
			errs = append(errs, errors.New("api: a trusted proxy is not a valid address range such as 10.0.0.0/8"))
		}
	}
	if c.AdminToken != "" && len(c.AdminToken) < MinAdminToken {
		errs = append(errs, fmt.Errorf("api: the admin token has %d bytes, at least %d are needed", len(c.AdminToken), MinAdminToken))
	}
	if c.RequestTimeout <= 0 {
		errs = append(errs, fmt.Errorf("api: request timeout %v must be positive", c.RequestTimeout))
	}
	return errors.Join(errs...)
}
