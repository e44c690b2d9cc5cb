package config

import (
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/services/calls/auth"
)

type consoleSection struct {
	// The console's page, such as `https://ops.example.org/console`. Operators' passkeys belong to its host name. Default: `/console` below
	// `auth.passkeys.url`.
	URL  string `yaml:"url"`
	OIDC struct {
		// The URL of an OpenID Connect provider at which operators sign in. It gives nobody a role.
		Issuer string `yaml:"issuer"`
		// The client that the provider has for the console, and for nothing else.
		ClientID string `yaml:"client_id"`
		// The claim of an ID token that is the operator's ID. Default: `sub`.
		UserClaim string `yaml:"user_claim"`
		// The client's secret, for a provider that wants one. It stays on the nodes.
		ClientSecret string `yaml:"client_secret"`
	} `yaml:"oidc"`
}

func (s *consoleSection) to(c *node.ConsoleConfig) { c.URL, c.OIDC = s.URL, auth.OIDCConfig(s.OIDC) }
