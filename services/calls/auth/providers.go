package auth

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/project"
)

// This file finds the identity provider of a project, and the project of a provider's token.

var errAmbiguous = errors.New("invalid token: it is for several clients, and its claim azp names none of them")

// providers has the provider of each project that has one. It is replaced, never changed.
type providers struct {
	byProject map[mesh.Project]*provider
	byClient  map[issuedFor]*provider
}

type issuedFor struct{ issuer, client string }

// CheckOIDC returns all problems of a project's provider, each with its key.
func CheckOIDC(settings project.OIDC) error { return new(configOf(settings)).validate("settings.oidc") }

// sectionOf returns where the operator sets the provider of a project.
func sectionOf(id mesh.Project) string {
	if id == mesh.DefaultProject {
		return "auth.oidc"
	}
	return "settings.oidc"
}

func configOf(s project.OIDC) OIDCConfig {
	return OIDCConfig{Issuer: s.Issuer, ClientID: s.ClientID, UserClaim: s.UserClaim, ClientSecret: s.ClientSecret}
}

// follow takes the providers of a set of projects. One whose settings are the same keeps its keys. The default project comes first, so no other
// can take its client.
func (a *Authenticator) follow(configured OIDCConfig, set *project.Set) {
	former, next := a.providers.Load(), &providers{map[mesh.Project]*provider{}, map[issuedFor]*provider{}}
	for _, p := range set.All() {
		cfg := configOf(p.Settings.OIDC)
		if p.ID == mesh.DefaultProject {
			cfg = configured
		}
		key := issuedFor{cfg.Issuer, cfg.ClientID}
		if cfg.Issuer == "" || p.State.Gone() || next.byClient[key] != nil {
			continue
		}
		kept := former.byProject[p.ID]
		if kept == nil || kept.cfg != cfg {
			kept = newProvider(p.ID, cfg)
		}
		next.byProject[p.ID], next.byClient[key] = kept, kept
	}
	a.providers.Store(next)
}

// Provider returns the identity provider of a project. Its Issuer is empty if there is none.
func (a *Authenticator) Provider(id mesh.Project) OIDCConfig {
	if p := a.providers.Load().byProject[id]; p != nil {
		return p.cfg
	}
	return OIDCConfig{}
}

// of returns the provider that has to verify a token, by the issuer and the audience that the token claims. If none fits, it is that of the default
// project, which says what is wrong, or nil.
func (all *providers) of(raw string) (*provider, error) {
	var claims struct {
		Issuer   string       `json:"iss"`
		Audience jwt.Audience `json:"aud"`
		Party    string       `json:"azp"`
	}
	if parts := strings.SplitN(raw, ".", 3); len(parts) == 3 {
		payload, _ := base64.RawURLEncoding.DecodeString(parts[1])
		_ = json.Unmarshal(payload, &claims) // A malformed token fits no provider.
	}
	if claims.Issuer == "accounts.google.com" { // Google also writes it without the scheme.
		claims.Issuer = "https://" + claims.Issuer
	}
	var fitting []*provider
	for _, client := range claims.Audience {
		switch p := all.byClient[issuedFor{claims.Issuer, client}]; {
		case p == nil || slices.Contains(fitting, p):
		case client == claims.Party:
			return p, nil
		default:
			fitting = append(fitting, p)
		}
	}
	switch len(fitting) {
	case 0:
		return all.byProject[mesh.DefaultProject], nil
	case 1:
		return fitting[0], nil
	}
	return nil, errAmbiguous
}
